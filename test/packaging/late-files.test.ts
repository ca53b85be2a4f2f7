/** Finds code in the built daemon that would read its installation after the start, when an upgrade may have replaced that. */
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Script } from "node:vm";
import { expect, onTestFinished, test, vi } from "vitest";
import { nodeProgram } from "../../src/host/platform/node-program.ts";
import { keepLateFiles, keptBuild, lateFile } from "../../src/host/process/late-files.ts";
import { root } from "../../harness/daemon-process.ts";
import { needsLinux } from "../support/skipping.ts";

const dist = join(root, "dist");
const read = (pattern: string): string =>
  readFileSync(join(dist, globSync(pattern, { cwd: dist })[0]!), "utf8");
keepLateFiles({}, { url: pathToFileURL(`${dist}/`).href } as ImportMeta, vi.fn());

const script = read("daemon-*.script.js");
const archived = Object.keys(keptBuild()!.index);
const lateChunks = archived
  .map((name) => String(lateFile(name)))
  .filter((source) => source.startsWith("(function ($chunks"));
const code = [script, read("base-*.js"), read("foreground-*.js"), ...lateChunks].join("\n");

/** Daemons do not run the code of commands. */
const sources = globSync("src/**/*.ts", { cwd: root })
  .map((path) => path.replaceAll("\\", "/"))
  .filter((path) => !/^src\/cli\/|^src\/features\/.*commands?(?:\.ts$|\/)/.test(path))
  .toSorted();

function filesWith(pattern: RegExp): string[] {
  return sources.filter((path) => pattern.test(readFileSync(join(root, path), "utf8")));
}

test("each chunk that the daemon can import is in its script or its archive", () => {
  const names = Array.from(
    code.matchAll(/\$chunks\.load\?\.\("\.\/(.*?)"\)/g),
    ([, name]) => name!,
  );
  expect(names.length).toBeGreaterThan(10);
  const isKept = (name: string): boolean =>
    archived.includes(name) || script.includes(`$chunks["./${name}"] ??=`);
  expect(names.filter((name) => !isKept(name))).toEqual([]);
  for (const source of lateChunks) expect(() => new Script(source)).not.toThrow();
});

test("nothing else is imported late, even by a bundled package", () => {
  expect(code.match(/(?<!\?\? \$?)\bimport\([^()]*|\b__(?:dir|file)name\b/g)).toEqual([
    "import(pathToFileURL", // plugins, at the start
    expect.stringMatching(/^import\("\.\/daemon-/), // once, at the start
  ]);
});

test("the script of each thread and child process is in the archive, and imports no file", () => {
  const names = Array.from(code.matchAll(/entryUrl\("(.*?)"/g), ([, name]) => `${name}.js`);
  expect(names.length).toBeGreaterThan(5);
  expect(archived).toEqual(expect.arrayContaining(names));
  for (const name of names)
    expect(String(lateFile(name)), name).not.toMatch(/(?:from |import\()"\./);
});

test("only known code looks for the installation; new code must use matchingScript or lateFile", () => {
  expect(filesWith(/(?<!(?:entry: |matchingScript\()entryUrl\("[\w-]+", )import\.meta\./)).toEqual([
    "src/features/network/public-dht/install.ts", // in a command
    "src/host/platform/processes/windows-process-table.ts", // falls back on PowerShell
    "src/host/system.ts", // at the start
    "src/net/public-dht/dht-child.ts", // for a package in the data directory
    "src/pages/page-files.ts", // after lateFile
  ]);
});

test("only known code uses the path of Node; new code must use nodeProgram", () => {
  expect(filesWith(/\bexecPath\b/)).toEqual([
    "src/daemon/commands/autostart.ts",
    "src/daemon/commands/lifecycle.ts",
    "src/daemon/commands/start-again.ts",
    "src/features/status/health/version-problems.ts",
    "src/host/platform/files/privacy-advice.ts",
    "src/host/platform/node-program.ts",
    "src/host/platform/processes/replace-process.ts",
    "src/host/platform/processes/windows-spawn.ts", // Windows cannot delete a running program.
    "src/host/platform/shell.ts", // on Windows
    "src/host/process/start-directory.ts",
  ]);
});

test("a child process gets this Node after its file was deleted", (context) => {
  needsLinux(context);
  vi.stubGlobal("process", Object.create(process, { execPath: { value: "/deleted/node" } }));
  onTestFinished(() => void vi.unstubAllGlobals());
  expect(String(execFileSync(nodeProgram(), ["--version"])).trim()).toBe(process.version);
});
