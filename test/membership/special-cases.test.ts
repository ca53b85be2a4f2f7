/** Each of the detector's special cases, beside the usual case. `npm run bench -- detector` and `overload` measure what they achieve. */
import { expect, test } from "vitest";
import { peerIdOf } from "../../src/core/ids.ts";
import type { MemberUpdate } from "../../src/membership/messages.ts";
import { nodeAmong, self } from "./lone-detector.ts";
import { identityOf } from "./memory-cluster.ts";

type Node = ReturnType<typeof nodeAmong>;

function callRoll({ tell }: Node, victims = [10, 11]): void {
  for (const victim of victims) tell(victim, 1, true);
}

/** The incarnations in the updates about a member. */
function about(index: number, updates: readonly MemberUpdate[]): number[] {
  const { peer } = identityOf(index === self ? "self" : `m${index}`);
  return updates.flatMap(({ record }) => (record.peer === peer ? record.incarnation : []));
}

/** How many neighbours were asked to ping a member. */
function helpersFor({ seen }: Node, peer: string): number {
  return seen.frames.filter((frames) =>
    frames.some((frame) => frame.kind === "indirectPing" && peerIdOf(frame.target) === peer),
  ).length;
}

const targetsOf = ({ detector, peers }: Node): number[] =>
  detector.probeTargets.map((peer) => peers.indexOf(peer));

test.each([
  [2, 2],
  [3, 1],
])("at a load of %i, two roll calls in a row probe a neighbour %i times", (load, pings) => {
  const node = nodeAmong(30, load);
  callRoll(node);
  node.run(1_000);
  callRoll(node, [12, 13]);
  node.run(10_000);
  expect(node.seen.calls).toBe(2);
  const counts = node.seen.frames.map((all) => all.filter(({ kind }) => kind === "ping").length);
  expect(Math.min(...counts)).toBe(pings);
});

test("a roll call tells a suspected neighbour only of its own suspicion", () => {
  const node = nodeAmong(30);
  callRoll(node, [7, 10]);
  node.run(500);
  expect(about(7, node.updates(7))).toEqual([1]);
  expect([6, 7].map((to) => about(10, node.updates(to)))).toEqual([[1], []]);
});

test.each([
  [200, 9_700],
  [2_000, 13_000],
])("with round trips of %i ms, members have %i ms to regroup", (roundTripMs, holdMs) => {
  const node = nodeAmong(30);
  node.facts.roundTripMs = roundTripMs;
  callRoll(node);
  node.run(holdMs - 100);
  expect(node.seen.failed.size).toBe(0);
  node.run(200);
  expect(node.seen.failed.size).toBe(2);
});

test.each([
  [1, 8],
  [3, 2],
])("at a load of %i, a roll call asks %i neighbours about an unconnected target", (load, count) => {
  const node = nodeAmong(60, load);
  node.run(2_000);
  node.forget();
  callRoll(node);
  node.run(2_000);
  const uncanvassed = targetsOf(node).filter(
    (at) => at >= 8 && !node.seen.canvassed.has(node.peers[at]!),
  );
  expect(helpersFor(node, node.peers[uncanvassed[0]!]!)).toBe(count);
});

test("the gossip of a suspected neighbour is only doubted", () => {
  const { seen, peers, run, tell } = nodeAmong(30);
  tell(0, 1, true);
  tell(10, 1, true);
  run(11_000);
  expect([...seen.failed]).toEqual([peers[0]]);
});

test("a refutation goes back to the returned neighbour that brought the suspicion", () => {
  const { run, tell, push, forget, updates } = nodeAmong(30);
  tell(7, 2, false);
  push(7, 10, 1, true);
  run(200);
  forget();
  tell(10, 2, false);
  run(200);
  expect([6, 7].map((to) => about(10, updates(to)))).toEqual([[], [2]]);
});

test.each([
  ["its refutation of a stale suspicion", self, 1, true],
  ["a record from a neighbour's table", 10, 2, false],
])("a starved node sends %s in frames, and others gossip it", (_, index, ...update) => {
  const ways = [1, 2].map((slowdown) => {
    const { facts, seen, run, tell, push, updates } = nodeAmong(30);
    run(2_000);
    const before = updates(6).length;
    facts.slowdown = slowdown;
    tell(7, 2, false);
    push(7, index, ...update);
    run(700);
    return { gossip: about(index, seen.published), frames: about(index, updates(6).slice(before)) };
  });
  expect(ways).toEqual([
    { gossip: [2], frames: [] },
    { gossip: [], frames: [2] },
  ]);
});

test("a member that has returned is not probed while its dial is deferred", () => {
  const node = nodeAmong(30);
  const target = targetsOf(node).find((at) => at >= 8)!;
  node.tell(target, 1, true);
  node.run(3_000);
  const meanwhile = targetsOf(node);
  node.facts.isDialDeferred = (peer) => peer === node.peers[target];
  node.tell(target, 2, false);
  node.run(1_000);
  expect(new Set(targetsOf(node))).toEqual(new Set(meanwhile));
  node.facts.isDialDeferred = () => false;
  node.run(2_000);
  expect(targetsOf(node)).toContain(target);
});

test("three failures begin a canvass, even if they are too far apart for a roll call", () => {
  const { seen, run, tell } = nodeAmong(30);
  const hasCanvassed = [10, 11, 12].map((victim) => {
    tell(victim, 1, true);
    run(6_000);
    return seen.canvassed.size > 0;
  });
  expect([seen.calls, ...hasCanvassed]).toEqual([0, false, false, true]);
});
