/** The registers of a policy that are not rules. */
import { expect, test } from "vitest";
import { foundingGrant, network, nodeIdentity } from "../../sim/trust.ts";
import { Policy } from "../../src/private-namespaces/policy.ts";
import { Roster } from "../../src/trust/roster.ts";

/** Only the first two are members. */
const [owner, bob, creator, formerAdmin] = [0, 4, 7, 8].map((node) => nodeIdentity(node).peer);
const roster = new Roster(network);
roster.add([0, 4].map(foundingGrant));

type Register = [author: string | undefined, name: string, fields: Record<string, unknown>];

function policyOf(...given: Register[]): Policy {
  const registers = given.map(([author = "", name, fields], index) => {
    return { author, name, fields, scope: "", position: BigInt(index) };
  });
  const genesis = { name: "pay", creator: creator!, nonce: "" };
  const everAdmins = new Set([owner!, formerAdmin!]);
  return new Policy("", genesis, registers, { roster, everAdmins });
}

test.for([
  [{ on: true, keep: true }, { keepsCopy: true }],
  [{ on: true }, { keepsCopy: false }],
  [{ on: false, keep: true }, undefined],
] as const)("a member says for itself whether it keeps a copy: %j", ([fields, joined]) => {
  expect(policyOf([bob, "joined", fields]).joined.get(bob!)).toEqual(joined);
});

test("a setting of a later version gives no access", () => {
  expect(policyOf([owner, "later/all", { access: "write" }]).accessOf(bob!)).toBe("none");
});

test("a former manager's setting does not undo that of a manager", () => {
  const policy = policyOf([owner, "copies", { count: 3 }], [formerAdmin, "copies", { count: 1 }]);
  expect(policy.sharding?.copies).toBe(3);
});

test("only a former creator's number of copies is remembered", () => {
  expect(policyOf([creator, "copies", { count: 2 }]).lapsedSharding?.copies).toBe(2);
  expect(policyOf([formerAdmin, "copies", { count: 2 }]).lapsedSharding).toBeUndefined();
});

test("a manager's removal is not among those that can be overruled", () => {
  const { lapsedRemovals } = policyOf([owner, "removed", {}], [formerAdmin, "removed", {}]);
  expect(lapsedRemovals.map(({ author }) => author)).toEqual([formerAdmin]);
});

const sealed = { keepsMs: 7, removedAt: 0 };
test.each([
  ["a keeper", owner, bob, { on: true }, sealed, true],
  ["a keeper whose setting has lapsed", formerAdmin, bob, { on: true }, sealed, true],
  ["a member that is no keeper", owner, bob, { on: false }, sealed, false],
  ["a keeper that is no member", owner, creator, { on: true }, sealed, false],
  ["a discarded copy", owner, bob, { on: true, removedAt: 1 }, sealed, false],
  ["a copy without its number", owner, bob, { on: true }, { keepsMs: 7 }, false],
  ["a period that is text", owner, bob, { on: true }, { ...sealed, keepsMs: "7" }, false],
  ["a negative period", owner, bob, { on: true }, { ...sealed, keepsMs: -1 }, false],
  ["a period beyond any date", owner, bob, { on: true }, { ...sealed, keepsMs: 2 ** 60 }, false],
])("whether a sealed copy outlasts a removal: %s", (_, manager, keeper, setting, said, counts) => {
  const policy = policyOf([manager, `keepers/${keeper}`, setting], [keeper, "sealed", said]);
  expect(policy.retainedSeals().map((seal) => seal.keeper)).toEqual(counts ? [keeper] : []);
});

test("a keeper's days begin only at a valid time, and for the removal that is in force", () => {
  const sinceOf = (removal: string, sinceMs: unknown): number | undefined =>
    policyOf([owner, "removed", {}], [bob, "sealed", { removal, sinceMs }]).sealedSinceMs(bob!);
  const [current, other] = ["0".repeat(16), "1".repeat(16)];
  expect([sinceOf(current, 5), sinceOf(other, 5), sinceOf(current, "5")]).toEqual([
    5,
    undefined,
    undefined,
  ]);
});
