import { expect, test } from "vitest";
import type { CountsByKind } from "../../../../testnet/judge/model/load.ts";
import { evidenceOf } from "../../../../testnet/commands/partition-test/evidence.ts";
import { parsePartitionPlan } from "../../../../testnet/commands/partition-test/partitions.ts";

const plan = parsePartitionPlan(["0-1", "2-3"], 4);
const round = { plan, outage: "kill and pause", acknowledged: 10, unanswered: 1 } as const;
const after = (...counts: CountsByKind[]) =>
  evidenceOf(
    counts.map((whileCut) => ({ ...round, whileCut })),
    4,
  );

test("a run counts its writes, and names the faults that it did not try", () => {
  expect(after({ public: 5, sharded: 0 }, { public: 5, sharded: 1 })).toEqual({
    counts: { ok: 20, failed: 0, unknown: 2 },
    untried: ["one-way", "bridge", "link", "outage", "power", "ring", "clock"],
    inconclusive: null,
  });
});

test("writes before the partition prove nothing", () => {
  expect(after({ public: 5 }, { public: 0 }).inconclusive).toContain("round 1");
  expect(after({ public: 5, folder: 0 }).inconclusive).toContain("folder data");
});
