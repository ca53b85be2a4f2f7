import { expect, test } from "vitest";
import { durabilityLimits } from "../../../../src/durability/limits.ts";
import { because } from "../../../../src/durability/reasons.ts";
import type { ExchangeStatus } from "../../../../src/features/files/keepers/holder/exchange-status.ts";
import { activityOf } from "../../../../src/features/files/keepers/status-text.ts";
import { Group } from "../../../durability/group.ts";

const MiB = 2 ** 20;
const round = { forMs: 5_000, movedBytes: 0 };

test.each<[string, Partial<ExchangeStatus>, string | undefined]>([
  ["a poll", { round: { ...round, forMs: 20 } }, undefined],
  ["a long read", { round }, "reading the copy"],
  ["a long checkpoint", { round, phase: "checkpoint" }, "compacting the copy"],
  ["a retry that moves nothing", { round, isRetrying: true }, undefined],
  [
    "a retry after the rules have arrived",
    { round, isRetrying: true, failure: because("rulesDiffer") },
    "reading the copy",
  ],
  [
    "a retry that moves data",
    { phase: "sending", isRetrying: true, round: { ...round, movedBytes: 3 * MiB } },
    "uploading, 3.0 MiB so far",
  ],
  ["a folder's download", { phase: "settled", isFetching: true }, "downloading"],
  ["a pause", { phase: "waiting" }, undefined],
])("the activity of %s", (_, status, expected) => {
  expect(activityOf({ phase: "reading", ...status } as ExchangeStatus)).toBe(expected);
});

test("sync waits as long as the work for a member lasts, and then gives up", async () => {
  const { members, time } = new Group(2);
  const ann = members[0]!;
  const { stalledMs } = durabilityLimits;
  const endMs = time.nowMs + 4 * stalledMs;
  ann.put("never sent");
  ann.data.activityOf = () => (time.nowMs < endMs ? "uploading" : undefined);
  expect(await ann.sync({ timeoutMs: undefined })).toMatchObject({ outcome: "timeout" });
  expect((time.nowMs - endMs) / stalledMs).toBeCloseTo(1, 1);
});
