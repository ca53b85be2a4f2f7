import { deepStrictEqual } from "node:assert";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { bytesKey } from "../../src/core/codec.ts";
import { sha256 } from "../../src/core/identity.ts";
import { peerIdOf } from "../../src/core/ids.ts";
import { Roster } from "../../src/trust/roster.ts";
import { evaluate, type Standing } from "../../src/trust/standing.ts";
import {
  type Grant,
  type Issuer,
  type Rank,
  ranks,
  type Removal,
  signGrant,
  signInvitation,
  signRemoval,
  type Statement,
  withIssuers,
} from "../../src/trust/statement.ts";
import { grantTo, holder, keyOf, network, nowMs, root } from "../../harness/trust.ts";
import { bySuite, scaled } from "../../harness/suite.ts";

function standingOf(name: string, statements: readonly Statement[]): Standing | undefined {
  return evaluate(statements).byKey.get(bytesKey(keyOf(name).publicKey));
}

function remove(name: string, issuer: Issuer, keeps: readonly Statement[] = []): Removal {
  const subject = keyOf(name).publicKey;
  return signRemoval(issuer, { subject, signedAtMs: nowMs, keeps: keeps.map(({ hash }) => hash) });
}

const ann = holder("ann", ranks.owner, root);
const ben = holder("ben", ranks.admin, ann);
const cat = holder("cat", ranks.admin, ann);
const founding = [ann.proof, ben.proof, cat.proof];

describe("a removal", () => {
  test("takes a member out, whoever admitted it", () => {
    const dan = grantTo("dan", ranks.member, ben);
    const all = [...founding, dan];
    expect(standingOf("dan", all)).toMatchObject({ kind: "member", rank: ranks.member });
    const removal = remove("dan", cat);
    expect(standingOf("dan", [...all, removal])).toEqual({ kind: "removed", removal });
  });

  test("does nothing to equals and higher ranks", () => {
    const all = [...founding, remove("cat", ben), remove("ann", ben), remove("ann", ann)];
    expect(standingOf("cat", all)).toMatchObject({ kind: "member", rank: ranks.admin });
    expect(standingOf("ann", all)).toMatchObject({ kind: "member", rank: ranks.owner });
  });

  test("of an admin voids what it signed, except for what the removal keeps", () => {
    const [dan, eva] = [grantTo("dan", ranks.member, ben), grantTo("eva", ranks.member, ben)];
    const all = [...founding, dan, eva, remove("ben", ann, [dan])];
    expect(standingOf("dan", all)).toMatchObject({ kind: "member" });
    expect(standingOf("eva", all)).toMatchObject({ kind: "waiting" });
    expect(standingOf("eva", [...all, grantTo("eva", ranks.member, cat)])).toMatchObject({
      kind: "member",
    });
  });

  test("of an admin also voids the grants of others for its invitations, unless it keeps them", () => {
    const subject = keyOf("ticket").publicKey;
    const terms = { rank: ranks.member, tags: {}, uses: 1, expiresAtMs: nowMs + 1 };
    const invitation = signInvitation(ben, { subject, ...terms, signedAtMs: nowMs });
    const member = { subject: keyOf("dan").publicKey, rank: ranks.member, signedAtMs: nowMs };
    const dan = signGrant(ann, { ...member, invitation: subject });
    const all = [...founding, invitation, dan];
    expect(standingOf("dan", all)).toMatchObject({ kind: "member" });
    expect(standingOf("dan", [...all, remove("ben", ann)])).toMatchObject({ kind: "waiting" });
    const plain = remove("ben", ann, [dan]);
    expect(standingOf("dan", [...all, plain])).toMatchObject({ kind: "member" });
    expect(evaluate([...all, plain]).invitations.size).toBe(0);
  });

  test("that voids everything wins over one that does not", () => {
    const dan = grantTo("dan", ranks.member, ben);
    const subject = keyOf("ben").publicKey;
    const plain = remove("ben", ann, [dan]);
    const later = signRemoval(ann, { subject, signedAtMs: nowMs + 1, keeps: [] });
    expect(standingOf("dan", [...founding, dan, plain])).toMatchObject({ kind: "member" });
    expect(standingOf("dan", [...founding, dan, plain, later])).toMatchObject({ kind: "waiting" });
  });

  test("of an admin who admitted thousands can keep them all", () => {
    const dan = grantTo("dan", ranks.member, ben);
    const admitted = Array.from({ length: 4_000 }, (_, index): Grant => {
      const subject = sha256(Buffer.from(`member ${index}`));
      return { ...dan, subject, hash: sha256(subject) };
    });
    const parts = [0, 1_000, 2_000, 3_000].map((from) =>
      remove("ben", ann, admitted.slice(from, from + 1_000)),
    );
    const { byKey } = evaluate([...founding, ...admitted, ...parts]);
    expect(byKey.get(bytesKey(admitted.at(-1)!.subject))).toMatchObject({ kind: "member" });
  });

  test("by a thief is void once the thief is removed", () => {
    const dan = grantTo("dan", ranks.member, cat);
    const theft = [...founding, dan, remove("dan", ben)];
    expect(standingOf("dan", theft)).toMatchObject({ kind: "removed" });
    expect(standingOf("dan", [...theft, remove("ben", ann)])).toMatchObject({ kind: "member" });
  });

  test("stays in force when its issuer is removed and the removal is kept", () => {
    const dan = grantTo("dan", ranks.member, cat);
    const removal = remove("dan", ben);
    const all = [...founding, dan, removal, remove("ben", ann, [removal])];
    expect(standingOf("dan", all)).toMatchObject({ kind: "removed" });
  });

  test("is known of a member whose void grant is not", () => {
    const removal = remove("dan", cat);
    expect(standingOf("dan", [...founding, removal])).toEqual({ kind: "removed", removal });
  });

  test("stays when somebody invites the same key", () => {
    const dan = grantTo("dan", ranks.member, cat);
    const subject = keyOf("dan").publicKey;
    const terms = { rank: ranks.member, tags: {}, uses: 1, expiresAtMs: nowMs + 1 };
    const invitation = signInvitation(ben, { subject, ...terms, signedAtMs: nowMs });
    const all = [...founding, dan, remove("dan", ann), invitation, remove("ben", ann)];
    expect(standingOf("dan", all)).toMatchObject({ kind: "removed" });
  });

  test("is not undone by a concurrent grant, only by one that names it", () => {
    const dan = grantTo("dan", ranks.member, cat);
    const removal = remove("dan", ben);
    const subject = keyOf("dan").publicKey;
    const grant = (issuer: Issuer, overrides: Uint8Array[] = []): Grant =>
      signGrant(issuer, { subject, rank: ranks.member, signedAtMs: nowMs + 1, overrides });
    const all = [...founding, dan, removal];
    expect(standingOf("dan", [...all, grant(cat)])).toMatchObject({ kind: "removed" });
    // an equal cannot take it back, the issuer and a higher rank can
    expect(standingOf("dan", [...all, grant(cat, [removal.hash])])).toMatchObject({
      kind: "removed",
    });
    expect(standingOf("dan", [...all, grant(ben, [removal.hash])])).toMatchObject({
      kind: "member",
    });
    expect(standingOf("dan", [...all, grant(ann, [removal.hash])])).toMatchObject({
      kind: "member",
    });
  });
});

test("a key cannot take back its removal with a lower rank than it signed it with", () => {
  const removal = remove("dan", ann);
  const subject = keyOf("dan").publicKey;
  const asAdmin = holder("ann", ranks.admin, root);
  const fields = { subject, rank: ranks.member, signedAtMs: nowMs, overrides: [removal.hash] };
  const pardon = signGrant(asAdmin, fields);
  const all = [ann.proof, asAdmin.proof, removal, pardon];
  expect(standingOf("dan", all)).toMatchObject({ kind: "removed" });
});

test("the latest grant of the highest rank decides the tags", () => {
  const subject = keyOf("dan").publicKey;
  const grant = (rank: Rank, role: string, signedAtMs: number): Grant =>
    signGrant(ann, { subject, rank, signedAtMs, tags: { role } });
  const all = [
    ann.proof,
    grant(ranks.admin, "old", 1),
    grant(ranks.admin, "new", 2),
    grant(ranks.member, "lower", 3),
  ];
  expect(standingOf("dan", all)).toMatchObject({
    rank: ranks.admin,
    grant: { tags: { role: "new" } },
  });
});

test("an invitation ends when its rank or a higher one removes its key", () => {
  const subject = keyOf("invitation").publicKey;
  const terms = {
    rank: ranks.member,
    tags: {},
    uses: 1,
    expiresAtMs: nowMs + 1,
    signedAtMs: nowMs,
  };
  const byOwner = signInvitation(ann, { subject, ...terms });
  const isOpen = (...more: Statement[]): boolean =>
    evaluate([...founding, byOwner, ...more]).invitations.has(bytesKey(subject));
  expect(isOpen()).toBe(true);
  expect(isOpen(remove("invitation", ben))).toBe(true);
  expect(isOpen(remove("invitation", ann))).toBe(false);
});

const same = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

/** The rules as they are written down, evaluated by recursion; slow, and shares no code with `evaluate`. */
function oracle(statements: readonly Statement[]) {
  const about = <Kind extends Statement["kind"]>(key: Uint8Array, kind: Kind) =>
    statements.filter(
      (one): one is Extract<Statement, { kind: Kind }> =>
        one.kind === kind && same(one.subject, key),
    );
  const isInForce = (one: Statement): boolean =>
    one.issuerRank === ranks.root ||
    descending.some((rank) => rank >= one.issuerRank && grantsOf(one.issuer, rank).length > 0) ||
    isKept(one, removalsOf(one.issuer, one.issuerRank));
  // the removals of one issuer at one time are one removal with a long list
  const isKept = (one: Statement, removals: readonly Removal[]): boolean => {
    const keeps = (removal: Removal): boolean => removal.keeps.some((hash) => same(hash, one.hash));
    return (
      removals.length > 0 &&
      removals.every((removal) =>
        removals.some(
          (part) =>
            keeps(part) &&
            part.signedAtMs === removal.signedAtMs &&
            same(part.issuer, removal.issuer),
        ),
      )
    );
  };
  const removalsOf = (key: Uint8Array, rank: Rank): Removal[] =>
    about(key, "removal").filter(
      (one) =>
        one.issuerRank > rank &&
        isInForce(one) &&
        !about(key, "grant").some(
          (grant) =>
            grant.overrides.some((hash) => same(hash, one.hash)) &&
            (grant.issuerRank > one.issuerRank ||
              (grant.issuerRank === one.issuerRank && same(grant.issuer, one.issuer))) &&
            isInForce(grant),
        ),
    );
  const isInvited = (grant: Grant): boolean => {
    const used = grant.invitation === undefined ? [] : about(grant.invitation, "invitation");
    const counts = (one: Statement): boolean =>
      (one.issuerRank > grant.rank && isInForce(one)) ||
      isKept(grant, removalsOf(one.issuer, grant.rank));
    return used.length === 0 || used.some(counts);
  };
  const grantsOf = (key: Uint8Array, rank: Rank): Grant[] =>
    removalsOf(key, rank).length > 0
      ? []
      : about(key, "grant").filter((one) => one.rank === rank && isInForce(one) && isInvited(one));
  const latest = <One extends Statement>(some: readonly One[]): One | undefined =>
    some.toSorted((a, b) => b.signedAtMs - a.signedAtMs || Buffer.compare(a.hash, b.hash))[0];
  const standing = (key: Uint8Array): Standing | undefined => {
    const [held] = descending.flatMap((rank) => latest(grantsOf(key, rank)) ?? []);
    if (held !== undefined) return { kind: "member", rank: held.rank, grant: held };
    const [grant, removal] = [latest(about(key, "grant")), latest(removalsOf(key, ranks.member))];
    if (grant === undefined && about(key, "invitation").length > 0) return undefined;
    return removal === undefined
      ? grant && { kind: "waiting", grant }
      : { kind: "removed", removal };
  };
  const isOpen = (key: Uint8Array): boolean =>
    about(key, "invitation").some(
      (one) =>
        isInForce(one) &&
        removalsOf(key, ranks.member).every(({ issuerRank }) => issuerRank < one.issuerRank),
    );
  return { standing, isOpen };
}

const descending = [ranks.owner, ranks.admin, ranks.member] as const;
const names = ["a", "b", "c", "d", "e", "f"];
const keys = names.map((name) => keyOf(name).publicKey);

type Step = {
  readonly kind: Statement["kind"];
  /** The key that a grant gives as its invitation. */
  readonly ticket: number | undefined;
  readonly issuer: number;
  readonly subject: number;
  readonly rank: Rank;
  readonly at: number;
  readonly chosen: readonly number[];
};

const step: fc.Arbitrary<Step> = fc.record({
  kind: fc.constantFrom("grant", "grant", "removal", "invitation"),
  ticket: fc.option(fc.nat(names.length - 1), { nil: undefined, freq: 2 }),
  issuer: fc.nat(30),
  subject: fc.nat(names.length - 1),
  rank: fc.constantFrom(ranks.member, ranks.admin, ranks.owner),
  at: fc.nat(3),
  chosen: fc.array(fc.nat(30), { maxLength: 4 }),
});

/**
 * Statements of honest and hostile issuers: any key signs with any grant that it ever got. Signatures are left out, since no rule reads
 * them and they would take most of the time.
 */
function statementsOf(steps: readonly Step[]): Statement[] {
  const statements: Statement[] = [];
  const proofs: (Grant | undefined)[] = [undefined];
  for (const { kind, issuer, subject, rank, at, chosen, ticket } of steps) {
    const issuerGrant = proofs[issuer % proofs.length];
    const issuerRank = issuerGrant?.rank ?? ranks.root;
    const encoded = Uint8Array.of(statements.length);
    const base = {
      issuer: issuerGrant?.subject ?? root.identity.publicKey,
      issuerRank,
      issuerGrant,
      subject: keys[subject]!,
      signedAtMs: nowMs + at,
      encoded,
      hash: sha256(encoded),
    };
    const hashes = chosen.flatMap(
      (one) => statements[one % Math.max(1, statements.length)]?.hash ?? [],
    );
    const terms = { rank: Math.min(rank, issuerRank - 1) as Rank, tags: {} };
    if (kind === "removal") statements.push({ ...base, kind, keeps: hashes });
    else if (kind === "invitation") {
      statements.push({ ...base, ...terms, kind, uses: 1, expiresAtMs: nowMs });
    } else {
      const invitation = ticket === undefined ? undefined : keys[ticket];
      const grant = { ...base, ...terms, kind, invitation, overrides: hashes };
      statements.push(grant);
      if (grant.rank > ranks.member) proofs.push(grant);
    }
  }
  return statements;
}

describe("any statements", () => {
  test("give the standings and invitations that the rules describe", async () => {
    // A fixed seed reaches the rare rules at every commit; the long variant tries further ones.
    const options = bySuite<fc.Parameters<[Step[]]>>(
      { numRuns: 400, seed: 1 },
      { numRuns: 10_000 },
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30, size: "max" }), (steps) => {
        const statements = statementsOf(steps);
        const { byKey, invitations } = evaluate(statements);
        const { standing, isOpen } = oracle(statements);
        for (const key of keys) {
          deepStrictEqual(byKey.get(bytesKey(key)), standing(key));
          deepStrictEqual(invitations.has(bytesKey(key)), isOpen(key));
        }
      }),
      options,
    );
  });

  test("give the same standings in any order and repeated", async () => {
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 14 }),
        fc.array(fc.nat(), { maxLength: 20 }),
        (steps, at) => {
          const statements = statementsOf(steps);
          const shuffled = [...statements];
          for (const position of at) {
            const [one] = shuffled.splice(position % Math.max(1, shuffled.length), 1);
            if (one !== undefined) shuffled.push(one, one);
          }
          const plain = (given: readonly Statement[]): unknown[] =>
            names.map((name) => standingOf(name, given));
          expect(plain(shuffled)).toEqual(plain(statements));
        },
      ),
      { numRuns: scaled(200) },
    );
  });

  test("by members, or by admins about higher ranks, change nothing", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 10 }), (steps) => {
        const before = statementsOf(steps);
        const { byKey } = evaluate([...founding, ...before]);
        const thief = holder("thief", ranks.admin, ann);
        const hostile = names.map((name) => remove(name, thief));
        const after = evaluate([...founding, ...before, thief.proof, ...hostile]).byKey;
        for (const [key, standing] of byKey) {
          if (standing.kind !== "member" || standing.rank === ranks.member) continue;
          expect(after.get(key)).toMatchObject({ kind: "member", rank: standing.rank });
        }
      }),
      { numRuns: scaled(100) },
    );
  });
});

describe("a roster", () => {
  const steps = fc.array(
    fc.tuple(step, fc.nat(7)).map(([one, turn]) => ({ ...one, turn })),
    { maxLength: 20, size: "max" },
  );

  test("equals the full evaluation after every change, and reports who changed", async () => {
    await fc.assert(
      fc.property(steps, (given) => {
        const statements = statementsOf(given);
        const roster = new Roster(network);
        const reported: string[] = [];
        roster.onChange((changed) => reported.push(...changed));
        for (let turn = 0; turn <= 7; turn++) {
          const added = statements
            .filter((_, at) => given[at]!.turn === turn)
            .flatMap((one) => [...withIssuers(one)]);
          const before = keys.map((key) => roster.standingOf(peerIdOf(key)));
          const foreseen = keys.map((key) => roster.standingWith(key, added));
          roster.add(added);
          const full = evaluate(roster.statements);
          const after = keys.map((key) => full.byKey.get(bytesKey(key)));
          deepStrictEqual(roster.standings, full);
          deepStrictEqual(foreseen, after);
          const changed = keys.filter((_, at) => !isDeepStrictEqual(before[at], after[at]));
          expect(reported.splice(0).toSorted()).toEqual(changed.map(peerIdOf).toSorted());
        }
      }),
      { numRuns: scaled(200) },
    );
  });

  test("admits and removes a member without reading the grants of the others", () => {
    let reads = 0;
    const watched = new Proxy(grantTo("other", ranks.member, ben), {
      get(grant, name: keyof Grant) {
        reads++;
        return grant[name];
      },
    });
    const roster = new Roster(network);
    roster.add([watched]);
    reads = 0;
    roster.add([grantTo("new", ranks.member, ben)]);
    expect(roster.isMember(keyOf("new").peer)).toBe(true);
    roster.add([remove("new", ben)]);
    expect(roster.isMember(keyOf("new").peer)).toBe(false);
    expect(reads).toBe(0);
  });
});
