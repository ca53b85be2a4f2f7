import { expect, test } from "vitest";
import { Prng } from "../../../sim/engine/prng.ts";
import { Capacity } from "../../../src/net/neighbours/capacity.ts";
import { MemberRing } from "../../../src/net/neighbours/member-ring.ts";
import {
  type Group,
  keptMembers,
  type Link,
  partRequests,
} from "../../../src/net/neighbours/selection.ts";
import { manualClock } from "../fixture.ts";

function groupOf(count: number): Group {
  const members = new MemberRing();
  for (let index = 0; index < count; index++) members.set(`${100 + index}`, "live");
  return { self: "100", members, connectionsWanted: 0, connectionsMax: 100 };
}

function linksOf(length: number, changes: Partial<Link> = {}): Link[] {
  const idle = { isKept: false, isBusy: false, isRecent: false, isReferred: false, mayAsk: true };
  return Array.from({ length }, (_, index) => ({ peer: `${101 + index}`, ...idle, ...changes }));
}

test("the newest surplus link closes, but none that is in use or leads to an older release", () => {
  const group = groupOf(40);
  expect(partRequests(group, linksOf(4))).toEqual([{ peer: "104", isReferral: false }]);
  for (const why of [{ isKept: true }, { isBusy: true }, { isRecent: true }, { mayAsk: false }]) {
    expect(partRequests(group, linksOf(30, why))).toEqual([]);
  }
});

test("a node that is nearly full also closes links that it has just used", () => {
  expect(partRequests(groupOf(120), linksOf(80, { isRecent: true }))).toEqual([]);
  expect(partRequests(groupOf(120), linksOf(81, { isRecent: true }))).not.toEqual([]);
});

test("a sparse node keeps the ring even in a small group, and closes all other links", () => {
  const group = { ...groupOf(6), connectionsWanted: 2, isSparse: true };
  expect(keptMembers(group)).toEqual(["105", "101"]);
  const links = linksOf(5).map((link) => ({ ...link, isKept: ["101", "105"].includes(link.peer) }));
  expect(partRequests(group, links).map(({ peer }) => peer)).toEqual(["104", "103", "102"]);
});

test("the ring wraps around, past absent members", () => {
  const group = { ...groupOf(20), self: "118" };
  for (const peer of ["119", "100", "101", "117"]) group.members.set(peer, "absent");
  expect(keptMembers(group)).toEqual(["116", "102", "119", "100"]);
});

test("mDNS queries are rare in a large group unless the node is alone, and end in a full mesh", () => {
  const queries = (members: number, connections: number, tcpPaths = 0): number => {
    const capacity = new Capacity({
      ...groupOf(members),
      roster: { size: () => members, isJoining: () => false },
      clock: manualClock(),
      random: new Prng(1),
      connections: () => connections,
      tcpPaths: () => tcpPaths,
      needsRelay: () => false,
      isKept: () => false,
    });
    return Array.from({ length: 1_000 }).filter(() => capacity.shouldQueryMdns(false)).length;
  };
  expect([queries(5, 4), queries(120, 0)]).toEqual([1_000, 1_000]);
  expect([queries(5, 4, 3), queries(5, 4, 4), queries(1, 0)]).toEqual([1_000, 0, 1_000]);
  expect(queries(120, 8)).toBeLessThan(10);
});
