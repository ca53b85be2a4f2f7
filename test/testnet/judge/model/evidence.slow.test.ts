import { expect, test } from "vitest";
import { killProcess } from "../../../../src/host/process/process-tree.ts";
import { countWrites, crashesOf, whyNoProgress } from "../../../../testnet/judge/model/evidence.ts";
import { publicSpace } from "../../../../testnet/judge/model/spaces.ts";
import { Workload } from "../../../../testnet/judge/model/workload.ts";
import { LiveTestnet } from "../../../../testnet/lab/processes/nodes.ts";
import { patient, startTestnet } from "../../../support/testnet.ts";

test("a daemon that has crashed is named, and makes no progress", patient, async ({ signal }) => {
  const started = await startTestnet(1);
  const testnet = new LiveTestnet(started.dir);
  const loads = [
    new Workload(testnet, publicSpace("load"), { random: () => 0, writesPerSecond: 1 }),
  ];
  expect(await whyNoProgress(testnet, loads, "before", { timeoutMs: 60_000, signal })).toBeNull();
  expect(countWrites(loads)).toEqual({ ok: 1, failed: 0, unknown: 0 });
  expect(crashesOf(testnet)).toEqual([]);

  await killProcess(started.processes()[0]!);
  expect(crashesOf(testnet)).toEqual([expect.stringContaining("node 0 exited by itself; its log")]);
  expect(await whyNoProgress(testnet, loads, "after", { timeoutMs: 200, signal })).toContain(
    "after the faults, node 0 acknowledged no write to public data",
  );
});
