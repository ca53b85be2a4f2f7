import { expect, test } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import { MemberRing } from "../../../src/net/neighbours/member-ring.ts";
import { FailureLog } from "../../../src/net/paths/failure-log.ts";
import { manualClock } from "../fixture.ts";

test("a member is reported only while it is live, needed, and without a path for some time", () => {
  const clock = manualClock();
  const members = new MemberRing();
  const log = new FailureLog({
    clock,
    members,
    peers: { isAnswering: (peer) => peer === "relayed", hasTcpPath: () => false },
    isKept: (peer) => peer !== "asked" && peer !== "unwanted",
  });
  const all = ["kept", "asked", "unwanted", "relayed", "failed"];
  const errors = new Map([["/ip4/192.0.2.1/tcp/1", new CoterieError("TIMEOUT", "late")]]);
  const reported = () => log.unreachable().map(({ peer }) => peer);
  log.markNeeded("asked");
  for (const peer of all) members.set(peer, peer === "failed" ? "absent" : "live");
  for (const peer of all) log.record(peer, errors);
  clock.pass(10_000);
  expect(reported()).toEqual([]);
  for (const peer of all) log.record(peer, errors);
  expect(reported()).toEqual(["kept", "asked"]);
  clock.pass(60_000);
  expect(log.failedPaths("kept")).toMatchObject([{ ageMs: 60_000 }]);
  expect(reported()).toEqual(["kept"]);
  log.forget("kept");
  expect(reported()).toEqual([]);
});

test("hole punching that fails after a dial has succeeded is not reported", () => {
  const log = new FailureLog({
    clock: manualClock(),
    members: new MemberRing(),
    peers: { isAnswering: () => true, hasTcpPath: (peer) => peer === "direct" },
    isKept: () => true,
  });
  for (const peer of ["direct", "relayed"])
    log.recordPunch(peer, new CoterieError("TIMEOUT", "late"));
  expect(log.failedPaths("direct")).toEqual([]);
  expect(log.failedPaths("relayed")).toMatchObject([{ path: "punched" }]);
});
