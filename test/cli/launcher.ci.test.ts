import { spawn } from "node:child_process";
import { cpSync, globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { outcomeOf, temporaryFolder } from "../support/cli-process.ts";
import { root } from "../../harness/daemon-process.ts";

/** A module that gives whatever runs it this version. */
const posingAs = (version: string): string =>
  `data:text/javascript,Object.defineProperty(process,'versions',{value:{...process.versions,node:'${version}'}})`;

function checkout(folder: string, main: string | undefined): void {
  cpSync(join(root, "bin"), join(folder, "bin"), { recursive: true });
  cpSync(join(root, "package.json"), join(folder, "package.json"));
  if (main === undefined) return;
  mkdirSync(join(folder, "dist"));
  writeFileSync(join(folder, "dist/cli.js"), main);
  writeFileSync(join(folder, "dist/features.js"), "export const commands = 'commands';");
}

function launch(folder: string, flags: readonly string[], words: readonly string[] = []) {
  return spawn(process.execPath, [...flags, join(folder, "bin/coterie.js"), ...words], {
    env: { HOME: folder },
  });
}

const echo = `export async function main(words, commands) {
  console.log(JSON.stringify([commands, ...words]));
  return 5;
}`;

test("the launcher passes words, commands and the exit code", async () => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  const { code, out } = await outcomeOf(launch(folder.path, [], ["kv", "get", "a b"]));
  expect(code).toBe(5);
  expect(JSON.parse(out)).toEqual(["commands", "kv", "get", "a b"]);
});

test("code is cached in the user's home if the installation is not writable", async () => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  writeFileSync(join(folder.path, "dist/compiled"), ""); // A file stops root too.
  await outcomeOf(launch(folder.path, []));
  expect(globSync(".cache/coterie/*/*", { cwd: folder.path })).not.toEqual([]);
});

test("an unbuilt checkout says how to build it", async () => {
  using folder = temporaryFolder();
  checkout(folder.path, undefined);
  expect(await outcomeOf(launch(folder.path, []))).toMatchObject({
    code: 1,
    err: "coterie: this checkout is not built; run: npm run build\n",
  });
});

test.each([
  ["24.24.0", true],
  ["26.9.0", true],
  ["26.14.9", true],
  ["26.15.0", false],
  ["26.100.0", false],
  ["27.0.0", false],
  ["100.0.0", false],
])("Node %s is refused in one line: %s", async (version, isOld) => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  const { code, err } = await outcomeOf(launch(folder.path, ["--import", posingAs(version)]));
  const refusal = `coterie: Node.js 26.15 or newer is needed, and this is ${version}\n`;
  expect([code, err]).toEqual(isOld ? [1, refusal] : [5, ""]);
});

test("a command exits while a compiler thread needs memory", async () => {
  const preload = new URL("busy-compiler.ts", import.meta.url).href;
  const child = launch(root, ["--import", preload], ["version"]);
  onTestFinished(() => void child.kill("SIGKILL"));
  expect(await outcomeOf(child)).toMatchObject({ code: 0, err: "" });
});
