/** Who is untrusted, and which of its entries a state accepts. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Tags } from "../../src/core/tags.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { matchesRule } from "../../src/membership/access.ts";
import { statementEntry } from "../../src/state/format/statements.ts";
import { State } from "../../src/state/state.ts";
import { untrustedReason } from "../../src/state/untrusted-writes.ts";
import { answerJoinRequest } from "../../src/trust/invitation.ts";
import { Roster } from "../../src/trust/roster.ts";
import {
  type Issuer,
  type Rank,
  ranks,
  signGrant,
  signInvitation,
  signRemoval,
  type Statement,
} from "../../src/trust/statement.ts";
import { withUntrustedTag } from "../../src/trust/untrusted.ts";
import { makeBatch, register, somePeer, testWriter, wallMs } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { holder, keyOf, network, nowMs, root } from "../../harness/trust.ts";

const vps = testWriter("vps");
const { peer, publicKey: subject } = vps.identity;
const owner = holder("owner", ranks.owner, root);
const admin = holder("admin", ranks.admin, owner);
const grant = (issuer: Issuer, tags: Tags, signedAtMs = nowMs): Statement =>
  signGrant(issuer, { subject, rank: ranks.member, tags, signedAtMs });
const marked = grant(owner, withUntrustedTag({}));
const unmarked = grant(admin, { role: "server" }, nowMs + 1);
const markedAgain = grant(admin, withUntrustedTag({ role: "relay" }), nowMs + 2);
const otherMarked = signGrant(owner, {
  subject: keyOf("other").publicKey,
  rank: ranks.member,
  tags: withUntrustedTag({}),
  signedAtMs: nowMs,
});
const removalOf = (key: Uint8Array): Statement =>
  signRemoval(owner, { subject: key, signedAtMs: nowMs + 3, keeps: [] });
const adminRemoved = removalOf(admin.identity.publicKey);

function rosterOf(...statements: Statement[]): Roster {
  const roster = new Roster(network);
  for (const statement of statements) roster.add([statement]);
  return roster;
}

test.for<[string, Statement[], boolean]>([
  ["a grant with the tag", [marked], true],
  ["a tag that a user may have chosen", [grant(owner, { untrusted: "yes" })], false],
  ["new tags from an earlier release", [marked, unmarked], true],
  ["its removal", [marked, removalOf(subject)], true],
  ["the removal of a trusted one", [grant(owner, {}), otherMarked, removalOf(subject)], false],
  ["a tag from a removed admin", [grant(owner, {}), markedAgain, adminRemoved], false],
])("whether a member is untrusted, and left out of `all`, after %s", ([, statements, is]) => {
  for (const roster of [rosterOf(...statements), rosterOf(...statements.toReversed())]) {
    const context = { admission: { roster } };
    expect(roster.isUntrusted(peer)).toBe(is);
    expect(matchesRule({ kind: "all" }, peer, context)).toBe(!is);
    expect(matchesRule({ kind: "member", peer }, peer, context)).toBe(true);
  }
});

test("listeners hear of a mark that arrives after a later grant", () => {
  const roster = rosterOf(unmarked);
  const changed: string[] = [];
  roster.onChange((peers) => changed.push(...peers));
  roster.add([marked]);
  expect(changed).toContain(peer);
});

test("a ticket grants its terms, but an untrusted member whose grant is void stays untrusted", () => {
  const invitation = keyOf("ticket").publicKey;
  const answerTo = (terms: { rank: Rank; tags: Tags }, ...known: Statement[]) => {
    const limits = { uses: 1, expiresAtMs: nowMs + 9, signedAtMs: nowMs };
    const ticket = signInvitation(owner, { ...terms, ...limits, subject: invitation });
    return answerJoinRequest(rosterOf(...known, ticket), owner, { invitation }, { subject, nowMs });
  };
  const forAdmin = { rank: ranks.admin, tags: { team: "red" } };
  const forRelay = { rank: ranks.member, tags: withUntrustedTag({ role: "relay" }) };
  expect(answerTo(forAdmin)).toMatchObject(forAdmin);
  expect(answerTo(forRelay, markedAgain, adminRemoved)).toMatchObject(forRelay);
  expect(answerTo(forAdmin, markedAgain, adminRemoved)).toMatchObject({
    rank: ranks.member,
    tags: withUntrustedTag({}),
  });
});

const scope = `members/${peer}/scopes/${"a".repeat(64)}`;
const ownRecords = [`members/${peer}`, `${scope}/copy`];
const written = {
  default: ["deploy"],
  schedules: ["report"],
  shares: ["name/site"],
  sys: [...ownRecords, `${scope}/genesis`],
};
const writes = Object.entries(written).map(([namespace, keys]) =>
  makeBatch({ writer: vps, namespace, entries: keys.map((key) => register(key, "x")) }).bundle(),
);

/** The untrusted member itself passes the statement on. */
function bundleOf(statement: Statement, nonce: number): Uint8Array {
  const entries = [statementEntry(statement)];
  return makeBatch({ writer: testWriter("vps", nonce + 2), namespace: "roster", entries }).bundle();
}

function stateWith(roster: Roster): State {
  const parts = { store: memoryStore(), random: seededRandom(1), roster };
  return new StateWithHistory({
    ...parts,
    identity: testWriter("here").identity,
    network,
    origin: "here",
  });
}

test("its own records arrive without a complaint, and its other writes are not even kept for later", () => {
  const state = stateWith(rosterOf(marked));
  const entries = [register(ownRecords[0]!, "x")];
  const own = makeBatch({ writer: vps, namespace: "sys", entries }).bundle();
  expect(state.ingest(own, somePeer, wallMs).reason).toBeUndefined();
  const early = state.ingest(writes[0]!, somePeer, wallMs - 3_600_000);
  expect(early).toMatchObject({ refused: 1, quarantined: 0, reason: untrustedReason });
  expect(rosterOf().isTrustedAuthor(subject)).toBe(false);
});

/** Offers the bundles twice, as reconciliation repeats what was refused. */
function keysAccepted(bundles: readonly Uint8Array[]): string[] {
  const state = stateWith(new Roster(network));
  for (const bundle of [...bundles, ...bundles])
    expect(state.ingest(bundle, somePeer, wallMs).invalid, "the sender is blamed").toBe(false);
  return Object.entries(written).flatMap(([namespace, keys]) =>
    keys.filter((key) => getRegister(state, namespace, key) !== undefined),
  );
}

test("what is accepted from an untrusted member does not depend on the order of arrival", async () => {
  const further = [unmarked, markedAgain, adminRemoved, removalOf(subject)];
  const stories = fc.subarray(further).chain((some) => {
    const bundles = [...[marked, ...some].map(bundleOf), ...writes];
    const order = fc.shuffledSubarray(bundles, { minLength: bundles.length });
    return fc.tuple(fc.constant(some.includes(unmarked)), order);
  });
  await fc.assert(
    fc.property(stories, ([hasUnmarkedGrant, bundles]) => {
      const expected = hasUnmarkedGrant ? Object.values(written).flat() : ownRecords;
      expect(keysAccepted(bundles)).toEqual(expected);
    }),
    { numRuns: 40 },
  );
});
