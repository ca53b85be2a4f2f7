import { expect, test, vi } from "vitest";
import { MemberRing } from "../../../src/net/neighbours/member-ring.ts";
import { UserRetries } from "../../../src/net/paths/user-retries.ts";
import { manualClock } from "../fixture.ts";

function setUp() {
  const deps = {
    clock: manualClock(),
    members: new MemberRing(),
    peers: {
      hasTcpPath: (peer: string) => peer === "direct",
      isUp: (peer: string) => peer === "direct" || peer === "relayed",
    },
    routes: { peers: () => ["removed", "absent-99"] },
    search: { prioritize: vi.fn<(peer: string) => void>() },
    calls: { demand: vi.fn<(peer: string) => void>() },
    paths: { searchNow: vi.fn<(peer: string) => void>() },
    neighbours: { connect: vi.fn<(peer: string) => Promise<void>>(async () => undefined) },
    isBlocked: (peer: string) => peer === "banned",
  };
  return { ...deps, retries: new UserRetries(deps as never) };
}

test("a command retries the paths that a member lacks", () => {
  const { calls, paths, retries, search } = setUp();
  for (const peer of ["direct", "relayed", "lost", "banned"]) retries.retryPaths(peer);
  expect(calls.demand.mock.calls.map(([peer]) => peer)).toEqual(["relayed", "lost"]);
  expect(paths.searchNow.mock.calls).toEqual([["relayed"]]);
  expect(search.prioritize.mock.calls).toEqual([["lost"]]);
});

test("commands in a loop meet a rate limit, also with many absent members", () => {
  const { clock, members, neighbours, retries } = setUp();
  for (let index = 0; index < 100; index++) members.set(`absent-${index}`, "absent");
  for (let second = 0; second < 65; second++) {
    retries.retryPaths("lost");
    retries.retryAbsent();
    clock.pass(1_000);
  }
  const dials = Map.groupBy(neighbours.connect.mock.calls, ([peer]) => peer);
  expect(dials.get("lost")).toHaveLength(3 + 6);
  expect(dials.get("absent-99")).toHaveLength(3 + 2);
  expect(dials.has("removed")).toBe(false);
  expect(dials.size).toBe(1 + 16);
});
