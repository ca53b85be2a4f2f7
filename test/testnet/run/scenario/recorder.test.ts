import { appendFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { historyPath } from "../../../../testnet/lab/record/history-file.ts";
import { changeRecord } from "../../../../testnet/lab/record/testnet.ts";
import { lineTimes } from "../../../../testnet/run/scenario/operations.ts";
import { coarsen } from "../../../../testnet/run/scenario/agreement.ts";
import { Recorder, type StateSpan } from "../../../../testnet/run/scenario/recorder.ts";
import { stoppedTestnet } from "../../stopped-testnet.ts";

test("a line that was written during a fault is dated within it, however late the regular samples are", async () => {
  const dir = stoppedTestnet(2);
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const recorder = new Recorder(dir, 0);
  const partitionAt = (ms: number, partition: number[][] | null) => {
    now.mockReturnValue(ms);
    changeRecord(dir, (record) => ({ ...record, partition }));
    recorder.recordFaults();
  };
  const history = "first\nsecond\nthird\n";

  partitionAt(400, [[0], [1]]);
  appendFileSync(historyPath(dir), history);
  partitionAt(700, null);
  now.mockReturnValue(1_000);
  const { faults, historySizes } = await recorder.stop();

  expect(faults.filter(({ kind }) => kind === "partition")).toMatchObject([
    { fromMs: 400, toMs: 700 },
  ]);
  const times = lineTimes(history.trimEnd(), historySizes);
  expect(times.map((ms) => ms >= 400 && ms <= 700)).toEqual([true, true, true]);
});

test("a history that does not grow costs no memory", async () => {
  const dir = stoppedTestnet(2);
  const recorder = new Recorder(dir, performance.now());
  for (let times = 0; times < 20; times++) {
    changeRecord(dir, (record) => ({ ...record, partition: times % 2 ? null : [[0], [1]] }));
    recorder.recordFaults();
  }
  expect((await recorder.stop()).historySizes).toHaveLength(2);
});

test("a long lane is coarsened without gaps, and keeps what lasted", () => {
  const times = [...Array(5_000).keys()].filter((ms) => ms <= 2_000 || ms >= 3_000);
  const stretches = times.slice(1).map((toMs, at): StateSpan => {
    const fromMs = times[at]!;
    return {
      fromMs,
      toMs,
      state: fromMs === 2_000 ? "paused" : "answers",
      digest: null,
      entries: null,
      group: null,
    };
  });
  const kept = coarsen({ node: 0, stretches }, 100).stretches;
  expect(kept.length).toBeLessThanOrEqual(100);
  expect([0, ...kept.map(({ toMs }) => toMs)]).toEqual([
    ...kept.map(({ fromMs }) => fromMs),
    4_999,
  ]);
  expect(kept.filter(({ state }) => state === "paused")).toMatchObject([
    { fromMs: 2_000, toMs: 3_000 },
  ]);
});
