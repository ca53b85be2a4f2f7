import { expect, test } from "vitest";
import { Agreement } from "../../src/reconciliation/agreement.ts";
import type { SessionReport } from "../../src/reconciliation/effects.ts";

const session: SessionReport = {
  session: 1,
  peer: "lena",
  opened: true,
  received: 0,
  sent: 0,
  sentOlder: false,
  durationMs: 5,
  equal: false,
  complete: false,
  unfinished: false,
  code: undefined,
};
const equal = { ...session, equal: true };
const broken = { ...session, code: "UNREACHABLE" } as const;

test("a neighbour is out of sync from the first session that failed, until one succeeds", () => {
  const agreement = new Agreement();
  agreement.record(broken, 1_000);
  agreement.record({ ...session, received: 9, unfinished: true }, 5_000);
  expect(agreement.outOfSyncForMs("lena", 9_000)).toBe(8_000);
  agreement.record(equal, 10_000);
  expect(agreement.outOfSyncForMs("lena", 99_000)).toBe(0);
  agreement.record(broken, 100_000);
  expect(agreement.outOfSyncForMs("lena", 100_500)).toBe(500);
});

test("a session that exchanged the latest writes brings both in sync, although more were written", () => {
  const agreement = new Agreement();
  agreement.record({ ...session, sent: 3 }, 1_000);
  expect(agreement.outOfSyncForMs("lena", 2_000)).toBe(0);
  expect(agreement.inSyncAgoMs(2_000)).toBe(1_000);
  agreement.record({ ...session, sent: 3, sentOlder: true }, 5_000);
  expect(agreement.outOfSyncForMs("lena", 6_000)).toBe(1_000);
});

test.each<[string, Partial<SessionReport>]>([
  ["that a busy neighbour refused", { code: "OVERLOADED" }],
  ["that the neighbour opened and left unequal", { opened: false, received: 5 }],
  ["that transferred nothing and found a difference", {}],
])("a session %s shows nothing", (_, given) => {
  const agreement = new Agreement();
  agreement.record({ ...session, ...given }, 1_000);
  expect(agreement.outOfSyncForMs("lena", 2_000)).toBeUndefined();
  agreement.record(equal, 3_000);
  agreement.record({ ...session, ...given }, 4_000);
  expect(agreement.outOfSyncForMs("lena", 5_000)).toBe(0);
});

test("nothing is known of a neighbour that disconnected", () => {
  const agreement = new Agreement();
  agreement.record(equal, 1_000);
  agreement.forget("lena");
  expect(agreement.outOfSyncForMs("lena", 2_000)).toBeUndefined();
  expect(agreement.inSyncAgoMs(2_000)).toBe(1_000);
});

test.each<[string, Partial<SessionReport>, number]>([
  ["refuse what they fetch", {}, 70_000],
  ["send the same old entries", { complete: true, sent: 1, sentOlder: true }, 70_000],
  ["hold back what it refuses", { complete: true, refuses: true }, 70_000],
  ["run out of time", { sent: 900, sentOlder: true, unfinished: true }, 0],
  ["leave the transfer to another session", { yielded: true }, 0],
  ["fetch only what gossip has brought meanwhile", { complete: true }, 0],
])("sessions that %s show whether a neighbour is stuck", (_, given, stuckMs) => {
  const agreement = new Agreement();
  for (const atMs of [0, 1_000, 3_000]) agreement.record({ ...session, ...given }, atMs);
  expect(agreement.stuckForMs("lena", 70_000)).toBe(stuckMs);
  agreement.record(equal, 70_000);
  expect(agreement.stuckForMs("lena", 71_000)).toBe(0);
});
