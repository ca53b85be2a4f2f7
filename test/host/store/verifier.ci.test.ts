/** Only a child process that ends normally, with a whole filter and without an interruption, has verified the store. */
import childProcess from "node:child_process";
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { keyFilterBytes } from "../../../src/host/store/key-filter.ts";
import {
  fileStamp,
  isRecent,
  readStopRecord,
  stopRecordBytesMin,
} from "../../../src/host/store/clean-stop.ts";
import { Verifier } from "../../../src/host/store/verifier.ts";
import { systemClock } from "../../../src/host/system.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

type Ending = (error: Error | null, output: Buffer) => void;

async function runningVerifier() {
  const file = join(temporaryFolder(), "data.db");
  writeFileSync(file, "");
  truncateSync(file, stopRecordBytesMin);
  const endings: Ending[] = [];
  replaceBuiltins(childProcess, {
    execFile: (...given) => {
      endings.push(given.at(-1));
      return { kill: () => true };
    },
  });
  const outcomes: string[] = [];
  const verifier = new Verifier({
    file,
    verifiedAt: 0,
    pollMs: 1,
    log: { ...silentLog, warn: () => void outcomes.push("postponed") },
    onWhole: () => void outcomes.push("whole"),
    onDamage: () => void outcomes.push("damaged"),
  });
  onTestFinished(() => verifier.stop());
  verifier.start();
  await expect.poll(() => endings, { interval: 1 }).toHaveLength(1);
  return { file, verifier, end: endings[0]!, outcomes };
}

const killed = new Error("killed");

test.for<[string, Error | null, number]>([
  ["whole", null, keyFilterBytes],
  ["damaged", null, 0],
  ["postponed", null, keyFilterBytes - 1],
  ["postponed", killed, 0],
  ["postponed", killed, keyFilterBytes],
])("the outcome is %s after the error %s and %i bytes", async ([outcome, error, bytes]) => {
  const { verifier, end, outcomes } = await runningVerifier();
  end(error, Buffer.alloc(bytes));
  expect([outcomes, verifier.verifiedAt > 0]).toEqual([[outcome], outcome === "whole"]);
});

test("a result that arrives after a checkpoint has begun is ignored", async () => {
  const { verifier, end, outcomes } = await runningVerifier();
  using _ = verifier.pause();
  end(null, Buffer.alloc(keyFilterBytes));
  expect([outcomes, verifier.verifiedAt]).toEqual([[], 0]);
});

test("the store's own writes leave a verification valid, even if a stop interrupts them", async () => {
  const { file, verifier, end } = await runningVerifier();
  end(null, Buffer.alloc(keyFilterBytes));
  using _ = verifier.pause();
  truncateSync(file, 2 * stopRecordBytesMin);
  verifier.stop();
  expect(verifier.verifiedAt).toBeGreaterThan(0);
});

test("an unknown time of verification is not recent on a clock that starts in 1970", () => {
  using _ = vi.spyOn(systemClock, "wallMs").mockReturnValue(1_000);
  expect([isRecent(0, 2_000), isRecent(1, 2_000)]).toEqual([false, true]);
});

test("an empty log, which SQLite creates for each reader, counts as a missing one", () => {
  const path = join(temporaryFolder(), "data.db-wal");
  writeFileSync(path, "");
  expect(fileStamp(path)).toBeUndefined();
});

test("a seal that cannot be read is void", () => {
  expect(readStopRecord(temporaryFolder(), 1)).toBeUndefined();
});
