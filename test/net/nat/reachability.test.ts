import { expect, test } from "vitest";
import { netLimits } from "../../../src/net/limits.ts";
import {
  Reachability,
  type ReachQuestion,
  type Sighting,
} from "../../../src/net/nat/reachability.ts";

const firstOf = { float: () => 0, bytes: (length: number) => new Uint8Array(length) };

const dualStack = ["0.0.0.0", "::"];

function seenAt(rows: readonly (readonly [string, string, Sighting["over"]?])[]) {
  return new Map(rows.map(([peer, ip, over = "outbound"]) => [peer, { ip, over }]));
}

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
    seenAt([
      ["lan1", "10.0.0.2"],
      ["lan2", "10.0.0.2"],
    ]),
    dualStack,
  );
  expect(reachability.isReachable).toBeUndefined();
  expect(askAll(reachability, 0, () => true)).toEqual(["dialBack lan1"]);
  expect(reachability.isReachable).toBe(true);
  reachability.update(
    seenAt([
      ["lan1", "10.0.0.2"],
      ["far", "198.51.100.7"],
    ]),
    dualStack,
  );
  expect(reachability.isReachable).toBeUndefined();
  const asked = askAll(reachability, 0, ({ kind }) => kind === "canRelay");
  expect(asked).toEqual(["dialBack far", "canRelay lan1", "canRelay far"]);
  expect(reachability.isReachable).toBe(false);
  expect(reachability.relays).toEqual(["lan1", "far"]);
});

test("on loopback nobody is asked, and a node that does not listen cannot be reached", () => {
  const reachability = new Reachability(firstOf);
  reachability.update(seenAt([["a", "127.0.0.1"]]), dualStack);
  expect(askAll(reachability, 0, () => true)).toEqual([]);
  expect(reachability.isReachable).toBe(true);
  reachability.update(seenAt([["a", "127.0.0.1"]]), []);
  expect(reachability.isReachable).toBe(false);
});

test("a relay is asked again, and replaced when it refuses or is gone", () => {
  const reachability = new Reachability(firstOf);
  const neighbours = ["a", "b", "c"].map((peer) => [peer, "127.0.0.1"] as const);
  reachability.update(seenAt(neighbours), []);
  expect(askAll(reachability, 0, () => true)).toEqual(["canRelay a", "canRelay b"]);
  expect(askAll(reachability, netLimits.relayCheckMs - 1, () => true)).toEqual([]);
  const later = askAll(reachability, netLimits.relayCheckMs, ({ peer }) => peer !== "a");
  expect(later).toEqual(["canRelay a", "canRelay b", "canRelay c"]);
  expect(reachability.relays).toEqual(["b", "c"]);
  reachability.update(seenAt(neighbours.slice(0, 2)), []);
  expect(reachability.relays).toEqual(["b"]);
});

test("after a no the question is repeated, less and less often", () => {
  const reachability = new Reachability(firstOf);
  reachability.update(seenAt([["a", "198.51.100.7"]]), dualStack);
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

test("a server that listens on IPv4 stays reachable after dialling a member over IPv6", () => {
  const reachability = new Reachability(firstOf);
  reachability.update(
    seenAt([
      ["four", "1.2.3.4"],
      ["six", "2a00::1"],
    ]),
    ["0.0.0.0"],
  );
  expect(askAll(reachability, 0, ({ peer }) => peer === "four")).toEqual(["dialBack four"]);
  expect(reachability.isReachable).toBe(true);
});

test.each([
  ["1.2.3.4", true],
  ["192.168.1.2", false],
])("after one failed dial-back, a node that is open at %s is a good relay: %s", (ip, isGood) => {
  const reachability = new Reachability(firstOf);
  reachability.update(
    seenAt([
      ["four", ip],
      ["six", "2a00::1"],
    ]),
    dualStack,
  );
  askAll(reachability, 0, ({ peer }) => peer === "four");
  expect(reachability.isGoodRelay).toBe(isGood);
});

test("behind a tunnel, the server is reachable and its laptops are not, without a dial-back", () => {
  const server = new Reachability(firstOf);
  server.update(seenAt([["laptop", "1.2.3.4", "inbound"]]), dualStack);
  expect(askAll(server, 0, () => false)).toEqual([]);
  expect(server.isReachable).toBe(true);
  const laptop = new Reachability(firstOf);
  laptop.update(
    seenAt([
      ["desk", "10.0.0.2", "inbound"],
      ["server", "127.0.0.1", "proxy"],
    ]),
    dualStack,
  );
  expect(askAll(laptop, 0, () => true)).toEqual(["canRelay server", "canRelay desk"]);
});
