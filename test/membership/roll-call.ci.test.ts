/** The bounds on a roll call's work. `sim --network` checks what it achieves. */
import { expect, test } from "vitest";
import { membershipLimits } from "../../src/membership/limits.ts";
import { nodeAmong } from "./lone-detector.ts";
import { Cluster, identityOf, sees } from "./memory-cluster.ts";

const rollCalls = (cluster: Cluster) =>
  cluster.all.map(({ counts }) => counts.get("membership.roll_calls") ?? 0);

test("one crash calls no roll, and two in a full mesh are noticed as quickly", () => {
  const cluster = new Cluster(6);
  for (const [victims, calls] of [
    [[5], 0],
    [[3, 4], 1],
  ] as const) {
    cluster.run(30_000);
    for (const victim of victims) cluster.kill(cluster.at(victim));
    const tookMs = cluster.until(
      (node) => victims.every((each) => sees(node, cluster.at(each)) === "failed"),
      10_000,
    );
    expect(tookMs).toBeLessThan(3_500);
    expect(rollCalls(cluster).slice(0, 3)).toEqual([calls, calls, calls]);
  }
});

test.each([
  ["lost calls a", false, 1, 1],
  ["lost by a starved node calls no", false, 2, 0],
  ["closed by agreement calls no", true, 1, 0],
])("after a suspicion, another member's link that is %s roll", (_, isAgreed, load, calls) => {
  const { seen, peers, feed, run, tell } = nodeAmong(30, load);
  tell(10, 1, true);
  run(4_000);
  feed({ kind: "peer", peer: peers[7]!, up: false, isAgreed });
  expect(seen.calls).toBe(calls);
});

test.each([
  ["its neighbours answer", false, 1],
  ["nobody answers", true, 2],
])("a roll call holds suspicions for a bounded time if %s", (_, isCutOff, holds) => {
  const { seen, run, tell, facts } = nodeAmong(30);
  facts.isSilent = () => isCutOff;
  for (const victim of [10, 11]) tell(victim, 1, true);
  run(holds * membershipLimits.rollCallRegroupMs - 500);
  expect(seen.failed.size).toBe(0);
  run(1_500);
  expect(seen.failed).toContain(identityOf("m10").peer);
});

test("a member that accuses others all the time gets one roll call at a time, with few updates", () => {
  const { seen, run, tell, updates } = nodeAmong(30);
  for (let round = 1; round < 300; round++) {
    for (const victim of [10, 11]) {
      tell(victim, round, true);
      tell(victim, round + 1, false);
    }
    run(100);
  }
  expect(seen.calls).toBe(3);
  expect(seen.failed.size).toBe(0);
  // The third record is this node's own, which goes with its hellos.
  const counts = [...Map.groupBy(updates(), ({ record }) => record.peer).values()].map(
    ({ length }) => length,
  );
  const inRollCalls = 3 * membershipLimits.rollCallUpdatesMax;
  const routineNotices = 30_000 / membershipLimits.suspectNotifyMs;
  expect(Math.max(...counts)).toBeGreaterThanOrEqual(inRollCalls);
  expect(Math.max(...counts)).toBeLessThanOrEqual(inRollCalls + routineNotices);
});

test("when 500 of 1,000 members vanish, a node dials few, and stays far below its neighbours' rate limits", () => {
  const { seen, run, tell, updates } = nodeAmong(1_000);
  for (let victim = 400; victim < 900; victim++) {
    tell(victim, 1, true);
    if (victim % 10 === 0) run(50);
  }
  run(8_000);
  expect(seen.failed.size).toBe(500);
  expect(updates().length).toBeGreaterThanOrEqual(500);
  expect(seen.keptMax).toBeGreaterThan(10);
  expect(seen.keptMax).toBeLessThan(membershipLimits.canvassTargetsMax + 10);
  expect(seen.frames[7]!.length).toBeLessThan(membershipLimits.probeFramesBurst / 2);
});

test("a neighbour that is accused again is told, although this node does not believe it", () => {
  const { seen, run, tell, updates } = nodeAmong(30);
  tell(7, 1, true);
  tell(7, 2, false);
  tell(7, 2, true);
  expect(updates()).toContainEqual({
    record: expect.objectContaining({ incarnation: 2 }),
    suspected: true,
  });
  run(10_000);
  expect(seen.failed.size).toBe(0);
});

test.each([
  [500, 2_000],
  [6_000, 14_500],
  [30_000, 2_000],
])(
  "a member that refuted twice, %i ms apart, has %i ms for the next suspicion",
  (apartMs, waitMs) => {
    const { seen, run, tell } = nodeAmong(30);
    tell(10, 2, false);
    run(apartMs);
    tell(10, 3, false);
    tell(10, 3, true);
    run(waitMs);
    expect(seen.failed.size).toBe(0);
    run(1_000);
    expect(seen.failed.size).toBe(1);
  },
);
