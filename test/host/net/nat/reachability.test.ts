import { expect, test } from "vitest";
import { netLimits } from "../../../../src/host/net/limits.ts";
import { Reachability, type ReachQuestion } from "../../../../src/host/net/nat/reachability.ts";

const firstOf = { float: () => 0, bytes: (length: number) => new Uint8Array(length) };

/** Answers all questions at this time, and returns them. */
function askAll(
  reachability: Reachability,
  nowMs: number,
  answer: (question: ReachQuestion) => boolean,
): string[] {
  const asked: string[] = [];
  for (let count = 0; count < 100; count++) {
    const question = reachability.next(nowMs);
    if (question === undefined) return asked;
    asked.push(`${question.kind} ${question.peer}`);
    reachability.answered(question, answer(question), nowMs);
  }
  throw new Error("there is no end of questions");
}

test("one member for each address is asked, and one no is enough", () => {
  const reachability = new Reachability(firstOf);
  reachability.update(
    new Map([
      ["lan1", "10.0.0.2"],
      ["lan2", "10.0.0.2"],
    ]),
    true,
  );
  expect(reachability.isReachable).toBeUndefined();
  expect(askAll(reachability, 0, () => true)).toEqual(["dialBack lan1"]);
  expect(reachability.isReachable).toBe(true);
  reachability.update(
    new Map([
      ["lan1", "10.0.0.2"],
      ["far", "198.51.100.7"],
    ]),
    true,
  );
  expect(reachability.isReachable).toBeUndefined();
  const asked = askAll(reachability, 0, ({ kind }) => kind === "canRelay");
  expect(asked).toEqual(["dialBack far", "canRelay lan1", "canRelay far"]);
  expect(reachability.isReachable).toBe(false);
  expect(reachability.relays).toEqual(["lan1", "far"]);
});

test("on loopback nobody is asked, and a node that does not listen cannot be reached", () => {
  const reachability = new Reachability(firstOf);
  reachability.update(new Map([["a", "127.0.0.1"]]), true);
  expect(askAll(reachability, 0, () => true)).toEqual([]);
  expect(reachability.isReachable).toBe(true);
  reachability.update(new Map([["a", "127.0.0.1"]]), false);
  expect(reachability.isReachable).toBe(false);
});

test("a relay is asked again, and replaced when it refuses or is gone", () => {
  const reachability = new Reachability(firstOf);
  const neighbours = ["a", "b", "c"].map((peer) => [peer, "127.0.0.1"] as const);
  reachability.update(new Map(neighbours), false);
  expect(askAll(reachability, 0, () => true)).toEqual(["canRelay a", "canRelay b"]);
  expect(askAll(reachability, netLimits.relayCheckMs - 1, () => true)).toEqual([]);
  const later = askAll(reachability, netLimits.relayCheckMs, ({ peer }) => peer !== "a");
  expect(later).toEqual(["canRelay a", "canRelay b", "canRelay c"]);
  expect(reachability.relays).toEqual(["b", "c"]);
  reachability.update(new Map(neighbours.slice(0, 2)), false);
  expect(reachability.relays).toEqual(["b"]);
});

test("after a no the question is repeated, less and less often", () => {
  const reachability = new Reachability(firstOf);
  reachability.update(new Map([["a", "198.51.100.7"]]), true);
  let count = 0;
  for (let nowMs = 0; nowMs < 3_600_000; nowMs += 1_000) {
    count += askAll(reachability, nowMs, () => false).filter((text) =>
      text.startsWith("dialBack"),
    ).length;
  }
  expect(count).toBeGreaterThan(10);
  expect(count).toBeLessThan(25);
  expect(reachability.isReachable).toBe(false);
});
