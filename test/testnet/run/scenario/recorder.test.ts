import { appendFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { historyPath } from "../../../../testnet/lab/record/history-file.ts";
import { changeRecord } from "../../../../testnet/lab/record/testnet.ts";
import { lineTimes } from "../../../../testnet/run/scenario/operations.ts";
import { Recorder } from "../../../../testnet/run/scenario/recorder.ts";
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

  expect(faults.filter(({ kind }) => kind === "cut")).toMatchObject([{ fromMs: 400, toMs: 700 }]);
  const times = lineTimes(history.trimEnd(), historySizes);
  expect(times.map((ms) => ms >= 400 && ms <= 700)).toEqual([true, true, true]);
});
