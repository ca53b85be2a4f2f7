/** A daemon outlives the directory in which it was started. */
import { execFileSync } from "node:child_process";
import { mkdirSync, rmdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { identify, killProcess } from "../../src/host/process/process-tree.ts";
import { testedBuild } from "../../harness/releases/build.ts";
import { plainEnvironment, programIn } from "../../harness/daemon-process.ts";
import { needsUnix } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const patient = { timeout: 120_000 };

/** The data directory and the passphrase are given by relative paths. */
function startInFolder(build: string, nodeFlags: readonly string[] = []) {
  needsUnix("deleting open files");
  const folder = temporaryFolder();
  const start = join(folder, "start");
  const installed = join(folder, "installed");
  mkdirSync(start);
  symlinkSync(build, installed);
  const passphrase = "correct horse battery staple\n";
  writeFileSync(join(folder, "passphrase"), passphrase);
  writeFileSync(join(folder, "empty.cjs"), "");
  const run = (line: string, input = ""): string =>
    execFileSync(process.execPath, [programIn(installed), "--data-dir=node", ...line.split(" ")], {
      cwd: folder,
      env: plainEnvironment(),
      encoding: "utf8",
      input,
    });
  run("init");
  run("passphrase set", passphrase);
  const up = "up -d --json --no-mdns --listen 127.0.0.1:0 --data-dir ../node".split(" ");
  const env = { ...plainEnvironment(), COTERIE_PASSPHRASE_FILE: "../passphrase" };
  const ready = execFileSync(process.execPath, [...nodeFlags, programIn(installed), ...up], {
    cwd: start,
    env,
    encoding: "utf8",
  });
  const daemon = identify((JSON.parse(ready) as { pid: number }).pid)!;
  onTestFinished(async () => void (await killProcess(daemon)));
  const useThreads = (name: string): void => {
    writeFileSync(join(folder, name), name);
    run(`doc edit ${name} ${name}`);
    run(`share add ${name}`);
    expect(run("share ls")).toContain(name);
  };
  return { start, installed, run, useThreads };
}

test("documents, shares and restarts work after it is deleted", patient, () => {
  const { start, run, useThreads } = startInFolder(testedBuild());
  rmdirSync(start);
  useThreads("before");
  run("restart");
  useThreads("after");
});

test("a plugin keeps its relative paths, and the directory can still be deleted", patient, () => {
  const { start, run, useThreads } = startInFolder(testedBuild());
  const plugin = `import { existsSync } from "node:fs";
    export const feature = { name: "probe", start: () => ({ status: () => ({ finds: existsSync("../passphrase") }) }) };`;
  writeFileSync(join(start, "../probe.mjs"), plugin);
  run("config set plugins ../probe.mjs");
  run("restart");
  expect(JSON.parse(run("status --json"))).toMatchObject({ probe: { finds: true } });
  rmdirSync(start);
  useThreads("afterwards");
});

test.for(["--require", "--env-file"])("Node's %s keeps its relative path", patient, (flag) => {
  const { run, useThreads } = startInFolder(testedBuild(), [`${flag}=../empty.cjs`]);
  run("restart");
  useThreads("restarted");
});
