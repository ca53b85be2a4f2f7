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
