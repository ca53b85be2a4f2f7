import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { acquireLock } from "../../../src/host/data-dir/lock.ts";
import { type Child, startChild } from "../../support/child-process.ts";
import { codedError } from "../../support/coded-error.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { needsUnix } from "../../support/skipping.ts";
import { slowTest } from "../../../harness/suite.ts";

async function contender(root: string): Promise<Child> {
  const child = startChild("host/data-dir/lock-child.ts", [root]);
  await child.line((line) => line === "ready");
  return child;
}

async function tried(child: Child): Promise<string> {
  child.say("go");
  return child.line(() => true);
}

async function holder(root: string): Promise<Child> {
  const child = await contender(root);
  expect(await tried(child)).toBe("held");
  return child;
}

describe("the lock of a data directory", () => {
  test("refuses a second process and names the first", async () => {
    const root = temporaryFolder();
    const first = await holder(root);
    const error = await codedError(() => acquireLock(root), "ALREADY_RUNNING");
    expect(error.message).toBe(`process ${first.pid} is already using ${root}`);
  });

  test("refuses the same process a second time", async () => {
    const root = temporaryFolder();
    const lock = await acquireLock(root);
    await codedError(() => acquireLock(root), "ALREADY_RUNNING");
    lock[Symbol.dispose]();
    (await acquireLock(root))[Symbol.dispose]();
  });

  test("is free after a release, which removes the process id", async () => {
    const root = temporaryFolder();
    const lock = await acquireLock(root);
    lock[Symbol.dispose]();
    const next = await holder(root);
    lock[Symbol.dispose]();
    await codedError(() => acquireLock(root), "ALREADY_RUNNING");
    next.say("release");
    await next.line((line) => line === "released");
    expect(existsSync(join(root, "lock.pid"))).toBe(false);
  });

  test("is free immediately after kill -9, even if the process id is reused", async () => {
    const root = temporaryFolder();
    const first = await holder(root);
    await first.kill();
    writeFileSync(join(root, "lock.pid"), `${process.pid}\n`);
    const second = await contender(root);
    expect(await tried(second)).toBe("held");
  });

  test("stays locked while its holder is suspended", async () => {
    needsUnix("signals");
    const root = temporaryFolder();
    const first = await holder(root);
    process.kill(first.pid, "SIGSTOP");
    await codedError(() => acquireLock(root), "ALREADY_RUNNING");
    process.kill(first.pid, "SIGCONT");
  });

  slowTest("goes to exactly one of twenty concurrent processes", async () => {
    const root = temporaryFolder();
    let contenders = await Promise.all(Array.from({ length: 20 }, () => contender(root)));
    for (let round = 0; round < 3; round++) {
      const outcomes = await Promise.all(contenders.map(tried));
      const [winner, ...others] = contenders.filter((_, index) => outcomes[index] === "held");
      expect(others).toEqual([]);
      const refusal = `ALREADY_RUNNING process ${winner?.pid} is already using ${root}`;
      expect(new Set(outcomes)).toEqual(new Set(["held", refusal]));
      await winner?.kill();
      contenders = contenders.filter((one) => one !== winner);
    }
  });

  test("is refused if the file is not a lock file", async () => {
    const root = temporaryFolder();
    writeFileSync(join(root, "lock"), "12345\n".repeat(200));
    const error = await codedError(() => acquireLock(root), "BAD_DATA_DIR");
    expect(error.hint).toContain(`remove ${join(root, "lock")}`);
  });

  test("is refused if the directory does not exist", async () => {
    const root = join(temporaryFolder(), "none");
    const error = await codedError(() => acquireLock(root), "BAD_DATA_DIR");
    expect(error.message).toContain(root);
  });
});
