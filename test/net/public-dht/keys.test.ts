import { expect, test } from "vitest";
import type { Identity } from "../../../src/core/identity.ts";
import { dhtPartners, nearestMembers } from "../../../src/daemon/dht-partners.ts";
import { openNote, sealNote } from "../../../src/net/public-dht/notes.ts";
import { PairKeys } from "../../../src/net/public-dht/pair-keys.ts";
import { Roster } from "../../../src/trust/roster.ts";
import { ranks, signGrant, signInvitation, signRemoval } from "../../../src/trust/statement.ts";
import { grantTo, keyOf, network, nowMs, root } from "../../../harness/trust.ts";

const dayMs = 86_400_000;
const ann = keyOf("ann");
const bob = keyOf("bob");
const eve = keyOf("eve");
const guest = keyOf("guest");
const invitation = keyOf("invitation");
const owner = { identity: ann, proof: grantTo("ann", ranks.owner, root) };
const terms = {
  rank: ranks.member,
  tags: {},
  uses: 1,
  signedAtMs: nowMs,
  expiresAtMs: nowMs + 1_000,
};

function newRoster(): Roster {
  const roster = new Roster(network);
  roster.add([
    owner.proof,
    grantTo("bob", ranks.member, owner),
    grantTo("eve", ranks.member, owner),
    signInvitation(owner, { ...terms, subject: invitation.publicKey }),
  ]);
  return roster;
}

function keysOf(identity: Identity, roster = newRoster(), wallMs = nowMs): PairKeys {
  const clock = { wallMs: () => wallMs };
  const ticket =
    identity === guest ? { secret: invitation.seed, peers: [ann.peer, bob.peer] } : undefined;
  const partners = dhtPartners({ identity, roster, clock, ticket: () => ticket });
  return new PairKeys({ identity, clock, partners, network: { secret: new Uint8Array(32) } });
}

function finds(caller: Identity, listener: Identity, keys: PairKeys): boolean {
  return keysOf(caller)
    .forCalling(listener.peer)
    .some((key) => keys.offered().includes(key));
}

function remove(roster: Roster, { publicKey: subject }: Identity): void {
  roster.add([signRemoval(owner, { subject, signedAtMs: nowMs, keeps: [] })]);
}

test("a pair key differs by pair, direction and day", () => {
  const keys = [
    keysOf(bob).forCalling(ann.peer),
    keysOf(eve).forCalling(ann.peer),
    keysOf(ann).forCalling(bob.peer),
    keysOf(bob, newRoster(), nowMs + dayMs).forCalling(ann.peer),
  ].flat();
  expect(new Set(keys).size).toBe(4);
  expect(keys[0]).toMatchInlineSnapshot(
    `"c18e4c89b9515f93bedb539080cf301d4fa855e8c9b8c9715079bb687d771574"`,
  );
});

test("members meet on adjacent days, and no further apart", () => {
  const meet = (days: number): boolean =>
    finds(bob, ann, keysOf(ann, newRoster(), nowMs + days * dayMs));
  expect([-2, -1, 0, 1, 2].map(meet)).toEqual([false, true, true, true, false]);
});

test("a removed member loses its keys", () => {
  const roster = newRoster();
  const keys = keysOf(ann, roster);
  expect(finds(eve, ann, keys)).toBe(true);
  remove(roster, eve);
  expect(finds(eve, ann, keys)).toBe(false);
  expect(keys.forCalling(eve.peer)).toEqual([]);
});

test("a ticket locates only its issuer, until it expires or is revoked", () => {
  const roster = newRoster();
  expect(finds(guest, ann, keysOf(ann))).toBe(true);
  expect(finds(guest, bob, keysOf(bob))).toBe(false);
  expect(finds(guest, ann, keysOf(ann, roster, terms.expiresAtMs + 1))).toBe(false);
  remove(roster, invitation);
  expect(finds(guest, ann, keysOf(ann, roster))).toBe(false);
});

test("a used ticket locates nobody, but its user can complete an interrupted join", () => {
  const afterJoinOf = ({ publicKey: subject }: Identity): PairKeys => {
    const roster = newRoster();
    roster.add([signGrant(owner, { ...terms, subject, invitation: invitation.publicKey })]);
    return keysOf(ann, roster);
  };
  expect(finds(guest, ann, afterJoinOf(keyOf("somebody else")))).toBe(false);
  expect(finds(guest, ann, afterJoinOf(guest))).toBe(true);
});

test("a member whose key is no usable point is left out", () => {
  const roster = newRoster();
  roster.add([signGrant(owner, { ...terms, subject: new Uint8Array(32) })]);
  expect(keysOf(ann, roster).offered()).toEqual(keysOf(ann).offered());
});

test.each([2, 33, 34, 100])("partners are mutual and bounded among %i members", (length) => {
  const all = Array.from({ length }, (_, index) => `peer ${index}`);
  const chosen = new Map(all.map((peer) => [peer, nearestMembers(peer, all)]));
  for (const [peer, partners] of chosen) {
    expect(partners).toHaveLength(Math.min(length - 1, 32));
    expect(partners.filter((other) => !chosen.get(other)!.includes(peer))).toEqual([]);
  }
});

test("a note opens only whole, unchanged and with its key", () => {
  const note = { listeningKey: Buffer.alloc(32, 7), isSymmetric: true };
  const sealed = sealNote("aa", note);
  expect(openNote("aa", sealed)).toEqual(note);
  expect(openNote("ab", sealed)).toBeUndefined();
  expect(openNote("aa", Buffer.concat([sealed, sealed]))).toBeUndefined();
  for (const [index, byte] of sealed.entries()) {
    expect(openNote("aa", sealed.subarray(0, index))).toBeUndefined();
    expect(openNote("aa", Buffer.from(sealed.with(index, byte ^ 1)))).toBeUndefined();
  }
});
