/** A daemon whose store is damaged or fails says so, ends, and has everything again after the remedy that it names. */
import { closeSync, openSync, readFileSync, statSync, truncateSync, writeSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { storeFiles } from "../../src/host/store/store-folder.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { launchPair } from "../../harness/daemon-pair.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { fromSource, type DaemonProcess, root, until } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const up = ["up", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"];

/** A daemon and another member, which both have the key `a`. */
async function pairWithKey(): Promise<{ one: DaemonProcess; other: DaemonProcess }> {
  const { one, other } = await launchPair(temporaryFolder());
  onTestFinished(() => one.kill());
  onTestFinished(() => other.kill());
  expect(await coterie(["kv", "put", "a", value], other.info)).toMatchObject({ code: 0 });
  await until("the key arrives", () => hasKey(one.info.dataDir));
  return { one, other };
}

const mark = "a value that occurs nowhere else";
/** On pages of its own, which are not cached until it is read. */
const value = mark.repeat(500);

async function hasKey(dataDir: string): Promise<boolean> {
  return (await coterie(["kv", "get", "a"], { dataDir })).out.trim() === value;
}

/** Changes a byte of the value, wherever the file has it. */
function changeValue(dataDir: string): void {
  const path = storeFiles(join(dataDir, "store")).find((each) =>
    readFileSync(each).includes(mark),
  )!;
  const bytes = readFileSync(path);
  const file = openSync(path, "r+");
  let at = bytes.indexOf(mark);
  expect(at).toBeGreaterThan(0);
  for (; at > 0; at = bytes.indexOf(mark, at + 1)) writeSync(file, "A", at);
  closeSync(file);
}

/** The next daemon in this folder runs a file of test/support. */
async function setPlugins(dataDir: string, name: string): Promise<void> {
  const words = ["config", "set", "plugins", join(root, "test/support", name)];
  expect(await coterie(words, { dataDir })).toMatchObject({ code: 0 });
}

test("a truncated store is repaired by a command, which up and doctor name, and by the other members", async () => {
  const { other } = await pairWithKey();
  const { dataDir } = other.info;
  await other.kill();
  const file = join(dataDir, "store", "data.db");
  truncateSync(file, Math.floor(statSync(file).size / 2));
  const started = await coterie(up, { dataDir });
  expect(started.code).toBe(1);
  expect(started.err).toContain("the end of data.db is missing");
  const doctor = await coterie(["doctor"], { dataDir });
  for (const { err, out } of [started, doctor]) expect(err + out).toMatch(/ repair$/m);

  const repaired = await coterie(["repair"], { dataDir });
  expect(repaired).toMatchObject({ code: 0, out: expect.stringContaining("could not be read") });
  await daemonOfTest({ dataDir });
  await until("the key is back", () => hasKey(dataDir));
  expect((await coterie(["doctor"], { dataDir })).out).toContain(
    "the store was damaged, and has been repaired",
  );
});

test("a byte that changed while the daemon was down is found at its start, and the others restore the value", async () => {
  const { other } = await pairWithKey();
  const { dataDir } = other.info;
  await other.kill();
  changeValue(dataDir);
  const again = await daemonOfTest({ dataDir });
  expect(again.log().map(({ message }) => message)).toContain("repairing the store");
  await until("the value is back", () => hasKey(dataDir));
});

test("a byte that changes while the daemon runs is found when it is read, and the daemon repairs its store", async () => {
  const { other: first } = await pairWithKey();
  const { dataDir } = first.info;
  await coterie(["down"], { dataDir });
  await setPlugins(dataDir, "read-store.ts");
  const other = await daemonOfTest({ build: fromSource, dataDir });
  changeValue(dataDir);
  const read = await coterie(["kv", "get", "a"], { dataDir });
  expect(read).toMatchObject({ code: 1, out: "" });
  expect(read.err).toContain("the store is damaged");
  await until("the value is back", () => hasKey(dataDir));
  expect(other.log().map(({ message }) => message)).toContain("repairing the store");
});

test("after a failed flush the daemon ends with code 1, and can be started again", async () => {
  const dataDir = temporaryFolder();
  const first = await daemonOfTest({ dataDir });
  expect(await coterie(["kv", "put", "a", "1"], { dataDir })).toMatchObject({ code: 0 });
  await first.kill();
  await setPlugins(dataDir, "break-store.ts");
  const failing = await daemonOfTest({ dataDir });
  const put = await coterie(["kv", "put", "a", "2"], { dataDir });
  expect(put.code).not.toBe(0);
  expect(await failing.ended).toEqual({ code: 1, signal: null });
  expect(failing.log().find(({ message }) => message === "the store has failed")).toMatchObject({
    fields: { code: "STORE_FAILED", hint: expect.stringContaining("start the daemon again") },
  });
  expect(await coterie(["config", "set", "plugins", ""], { dataDir })).toMatchObject({ code: 0 });
  await daemonOfTest({ dataDir });
  // the second put was written, but never acknowledged
  expect((await coterie(["kv", "get", "a"], { dataDir })).out.trim()).toMatch(/^[12]$/);
});
