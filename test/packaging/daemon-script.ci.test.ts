import { execFileSync } from "node:child_process";
import { globSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { expect, test } from "vitest";
import { daemonScript } from "../../scripts/daemon-script.ts";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { writeLateArchive } from "../../scripts/late-archive.ts";

/** A program that loads the modules that its arguments name, each of which prints `next()`. */
async function bundle(shared: string) {
  const cwd = temporaryFolder();
  const user = 'import { next } from "./shared.js"; console.log(next());';
  const files = {
    "package.json": '{ "type": "module" }',
    "main.js": `const load = { daemon: () => import("./daemon.js"), command: () => import("./command.js"),
        late: () => import("./late.js"), later: () => later() };
      for (const name of process.argv.slice(2)) await load[name]();`,
    "daemon.js": `${user} globalThis.later = () => import("./late.js");`,
    "late.js": user,
    "command.js": user,
    "shared.js": shared,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const lateFiles = new Map<string, string>();
  await build({
    cwd,
    platform: "node",
    input: [
      "main.js",
      ...["code-cache", "late-files"].map((name) => join(root, `src/host/process/${name}.ts`)),
    ],
    transform: { target: "node26" },
    plugins: [daemonScript(/daemon\.js$/, /main\.js$/, lateFiles)],
  });
  writeLateArchive(join(cwd, "dist"), lateFiles);
  return {
    run: (...names: string[]) =>
      execFileSync(process.execPath, ["dist/main.js", ...names], { cwd, encoding: "utf8" }),
    remove: (pattern: string) => rmSync(join(cwd, globSync(pattern, { cwd })[0]!)),
  };
}

const counter = "let count = 0; export const next = () => String(++count);";

test.each([
  ["small", counter],
  ["large", `${counter} globalThis.text = "${"x".repeat(600_000)}";`],
])("a %s chunk runs once, whether the daemon or a command needs it first", async (_, shared) => {
  const { run } = await bundle(shared);
  expect([run("daemon", "command"), run("command", "daemon")]).toEqual(["1\n2\n", "1\n2\n"]);
});

test.each([
  ["daemon", "dist/shared-*.js"],
  ["command", "dist/*.script.js"],
])("the %s does not load %s", async (name, pattern) => {
  const { run, remove } = await bundle(counter);
  remove(pattern);
  expect(run(name)).toBe("1\n");
});

test("a late chunk needs no file, and runs once even if a command imports it too", async () => {
  const { run, remove } = await bundle(counter);
  expect([run("daemon", "later", "late"), run("late", "daemon", "later")]).toEqual([
    "1\n2\n",
    "1\n2\n",
  ]);
  remove("dist/late-????????.js");
  expect(run("daemon", "later")).toBe("1\n2\n");
});

test("an export that may be assigned later fails the build", async () => {
  await expect(bundle("export let next = () => (next = () => 2);")).rejects.toThrow(
    "exports the variable next",
  );
});
