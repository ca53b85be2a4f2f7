import { expect, test } from "vitest";
import { Patience } from "../../src/membership/patience.ts";
import { nodeAmong } from "./lone-detector.ts";
import { identityOf } from "./memory-cluster.ts";

function suspicionMs(load: number, score = 0): number {
  const patience = new Patience(
    () => load,
    () => load,
  );
  while (patience.score < score) patience.degrade();
  return patience.msUntil(patience.deadline());
}

test.each([
  [1, 0, 2_600],
  [2, 0, 5_200],
  [3, 0, 11_700],
  [6, 0, 46_800],
  [1, 4, 5_200],
  [2, 4, 5_200],
])("at a load of %i and a score of %i, a suspicion lasts %i ms", (load, score, lengthMs) => {
  expect(suspicionMs(load, score)).toBe(lengthMs);
});

test("timers that are 1 ms later never lengthen a suspicion by 4%", () => {
  for (let lateMs = 30; lateMs < 180; lateMs++)
    expect(suspicionMs((lateMs + 1) / 30) / suspicionMs(lateMs / 30)).toBeLessThan(1.04);
});

test("a pause counts towards neither a suspicion, its least length nor a hold", () => {
  const patience = new Patience();
  const deadlines = [patience.deadline(), patience.deadline(15_000)];
  const leftAfterPause = (nowMs: number) => {
    patience.advance(nowMs, 60_000);
    while (patience.score > 0) patience.improve();
    return deadlines.map((each) => patience.msUntil(each));
  };
  expect(leftAfterPause(61_000)).toEqual([1_600, 14_000]);
  patience.hold(6_500);
  patience.hold(2_000);
  expect(leftAfterPause(122_000)).toEqual([5_500, 13_000]);
});

test.each([
  [400, 1],
  [1_500, 3],
])("a pause of %i ms adds %i to the score", (pausedMs, score) => {
  const patience = new Patience();
  patience.advance(pausedMs, pausedMs);
  expect(patience.score).toBe(score);
});

test.each([
  ["load that lasts prolongs a suspicion", 3, [3, 3], 11_700],
  ["load that has only just begun does not", 1, [6, 6], 2_600],
  ["load that passes prolongs only the part before", 4, [4, 1], 2_000 + 2_350],
])("%s", (_, lasting, [first, later], lengthMs) => {
  const { facts, seen, run, tell } = nodeAmong(30, lasting);
  facts.slowdown = first!;
  tell(10, 1, true);
  run(2_000);
  facts.slowdown = later!;
  run(lengthMs - 2_100);
  expect(seen.failed.size).toBe(0);
  run(250);
  expect(seen.failed.size).toBe(1);
});

test.each(["has no record of it", "has just woken"])(
  "a suspect has 15 s if this node %s",
  (why) => {
    const { feed, seen, run, tell } = nodeAmong(30);
    if (why === "has just woken") {
      tell(10, 1, true);
      feed({ kind: "interrupted" });
    } else feed({ kind: "members", peers: [identityOf("newcomer").peer] });
    run(14_900);
    expect(seen.failed.size).toBe(0);
    run(200);
    expect(seen.failed.size).toBe(1);
  },
);
