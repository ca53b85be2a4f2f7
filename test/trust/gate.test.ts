import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { BinaryWriter, encodeUtf8 } from "../../src/core/codec.ts";
import { type Identity, sha256 } from "../../src/core/identity.ts";
import { GateSession, type GateResult } from "../../src/trust/gate.ts";
import { encodeJoinRequest, signJoinRequest } from "../../src/trust/invitation.ts";
import { Roster } from "../../src/trust/roster.ts";
import {
  type Invitation,
  type Issuer,
  ranks,
  signGrant,
  signInvitation,
  signRemoval,
  type Statement,
} from "../../src/trust/statement.ts";
import { takeViolations } from "../support/violations.ts";
import { grantTo, holder, keyOf, network, nowMs, root } from "../../harness/trust.ts";

type Side = {
  readonly identity: Identity;
  readonly roster: Roster;
  /** Secret key of an invitation. */
  readonly secret?: Uint8Array;
};

function side(name: string, statements: readonly Statement[], secret?: Uint8Array): Side {
  const roster = new Roster(network);
  roster.add(statements);
  return { identity: keyOf(name), roster, ...(secret !== undefined && { secret }) };
}

function open({ identity, roster, secret }: Side, peer: Identity, atMs = nowMs): GateSession {
  const request = secret && signJoinRequest(secret, network, identity);
  const issuer = roster.issuer(identity);
  const deps = { roster, self: identity.publicKey, request, issuer, nowMs: atMs };
  return new GateSession(deps, peer.publicKey);
}

/** Lets two nodes meet; each adds what it learned if the other was admitted. */
function meet(one: Side, two: Side, atMs = nowMs): { results: GateResult[]; rounds: number } {
  const sides = [open(one, two.identity, atMs), open(two, one.identity, atMs)] as const;
  let frames = [sides[0].start(), sides[1].start()];
  for (let rounds = 1; ; rounds++) {
    const steps = [sides[0].receive(frames[1]!), sides[1].receive(frames[0]!)];
    const results = steps.flatMap((step) => ("result" in step ? [step.result] : []));
    if (results.length === 1) throw new Error("only one side has finished");
    if (results.length === 2) {
      for (const [index, { roster }] of [one, two].entries()) {
        const result = results[index]!;
        if (result.admitted) roster.add(result.statements);
      }
      return { results, rounds };
    }
    frames = steps.map((step) => ("send" in step ? step.send : new Uint8Array()));
  }
}

const ann = holder("ann", ranks.owner, root);
const ben = holder("ben", ranks.admin, ann);
const founding = [ann.proof, ben.proof];

function remove(name: string, issuer: Issuer, keeps: readonly Statement[] = []): Statement {
  const subject = keyOf(name).publicKey;
  return signRemoval(issuer, { subject, signedAtMs: nowMs, keeps: keeps.map(({ hash }) => hash) });
}

const secret = sha256(encodeUtf8("secret of an invitation"));

function invite(issuer: Issuer, terms: Partial<Invitation> = {}): Invitation {
  const subject = signJoinRequest(secret, network, keyOf("x")).invitation;
  const defaults = { rank: ranks.member, tags: {}, uses: 1, expiresAtMs: nowMs + 1_000 };
  return signInvitation(issuer, { ...defaults, ...terms, subject, signedAtMs: nowMs });
}

const [none, accepted, refused] = [0, 1, 2];

function frameOf(
  verdict: number,
  statements: readonly Statement[] = [],
  request: Uint8Array = new Uint8Array(),
): Uint8Array {
  const out = new BinaryWriter().u8(verdict).prefixed(request);
  for (const { encoded } of statements) out.prefixed(encoded);
  return out.finish();
}

/** Sends frames from `dan` to `ann`, and returns her last step. */
function play(known: readonly Statement[], ...frames: Uint8Array[]) {
  const session = open(side("ann", [...founding, ...known]), keyOf("dan"));
  session.start();
  return frames.map((frame) => session.receive(frame)).at(-1)!;
}

const requestOf = (name: string): Uint8Array =>
  encodeJoinRequest(signJoinRequest(secret, network, keyOf(name)));

describe("members", () => {
  test("admit each other in two rounds", () => {
    const { results, rounds } = meet(side("ann", founding), side("ben", founding));
    expect(results).toEqual([
      { admitted: true, statements: [] },
      { admitted: true, statements: [] },
    ]);
    expect(rounds).toBe(2);
  });

  test("send their rosters only in a dispute, which either of them may start", () => {
    const dan = grantTo("dan", ranks.member, ann);
    const hello = frameOf(none, [dan]);
    const removal = remove("dan", ben);
    expect(play([], hello)).toEqual({ send: frameOf(accepted) });
    expect(play([], hello, frameOf(refused, [remove("eva", ann)]))).toEqual({
      send: frameOf(accepted, [ben.proof]),
    });
    expect(play([removal], hello, frameOf(accepted, [remove("ben", ann)]))).toEqual({
      send: frameOf(accepted),
    });
  });

  test("are charged only for the statements that must be verified", () => {
    const dan = grantTo("dan", ranks.member, ben);
    const { roster, identity } = side("ann", [...founding, dan]);
    const charge = vi.fn();
    const deps = { roster, self: identity.publicKey, request: undefined, issuer: undefined, nowMs };
    const session = new GateSession({ ...deps, charge }, dan.subject);
    session.receive(frameOf(none, [dan]));
    session.receive(frameOf(accepted, [ben.proof, remove("eva", ben)]));
    expect(charge.mock.calls).toEqual([[0], [1]]);
  });

  test("admit one that joined elsewhere, by its grant", () => {
    const dan = grantTo("dan", ranks.member, ben);
    const [one, two] = [side("ann", founding), side("dan", [...founding, dan])];
    expect(meet(one, two).rounds).toBe(2);
    expect(one.roster.isMember(keyOf("dan").peer)).toBe(true);
  });

  test("agree when one has not heard that the remover was removed itself", () => {
    const dan = grantTo("dan", ranks.member, ann);
    const theft = remove("dan", ben);
    const one = side("eva", [...founding, grantTo("eva", ranks.member, ann), dan, theft]);
    const two = side("dan", [...founding, dan, remove("ben", ann)]);
    const { results } = meet(one, two);
    expect(results.map(({ admitted }) => admitted)).toEqual([true, true]);
    expect(one.roster.isMember(keyOf("ben").peer)).toBe(false);
  });
});

describe("refuses", () => {
  test("a stranger, who learns nothing", () => {
    const { results } = meet(side("ann", founding), side("stranger", []));
    expect(results[0]).toMatchObject({ admitted: false, by: "self", reason: "stranger" });
    const session = open(side("ann", founding), keyOf("stranger"));
    session.start();
    const verdict = session.receive(open(side("stranger", []), keyOf("ann")).start());
    expect("send" in verdict && verdict.send.length).toBe(2);
  });

  test("another newcomer with a verdict, although neither has a statement to show", () => {
    const { results } = meet(side("dan", [], secret), side("eva", [], secret));
    for (const result of results) expect(result).toMatchObject({ by: "self", reason: "unknown" });
  });

  test("a removed member, which learns who removed it", () => {
    const dan = grantTo("dan", ranks.member, ben);
    const removal = remove("dan", ben);
    const two = side("dan", [...founding, dan]);
    const { results } = meet(side("ann", [...founding, dan, removal]), two);
    expect(results[0]).toMatchObject({ admitted: false, by: "self", reason: "removed" });
    expect(results[1]).toMatchObject({
      admitted: false,
      by: "peer",
      reason: "removed",
      standing: { kind: "removed", removal: { issuer: keyOf("ben").publicKey } },
    });
  });

  test("a thief with an old copy of the disk of a removed admin", () => {
    const accomplice = signGrant(ben, {
      subject: keyOf("accomplice").publicKey,
      rank: ranks.member,
      signedAtMs: nowMs + 5,
    });
    const honest = side("ann", [...founding, remove("ben", ann)]);
    const { results } = meet(honest, side("accomplice", [...founding, accomplice]));
    expect(results[0]).toMatchObject({ admitted: false, reason: "waiting" });
    expect(honest.roster.has(accomplice.hash)).toBe(false);
  });

  test("the grant of another", () => {
    const impostor = open(side("ann", founding), keyOf("impostor"));
    impostor.start();
    const frame = open(side("ben", founding), keyOf("ann")).start();
    expect(() => impostor.receive(frame)).toThrow(/grant of another/);
  });

  const dan = grantTo("dan", ranks.member, ben);
  const hello = frameOf(none, [dan]);

  test.for<[string, Statement[], Uint8Array[], RegExp]>([
    ["a verdict in the first round", [], [frameOf(accepted, [dan])], /wrong time/],
    ["a second round without one", [], [hello, hello], /wrong time/],
    ["a long proof", [], [frameOf(none, [{ ...dan, encoded: new Uint8Array(4_096) }])], /limit/],
    ["two proofs", [], [frameOf(none, [dan, dan])], /one grant/],
    [
      "a known removal as proof",
      [remove("dan", ben)],
      [frameOf(none, [remove("dan", ben)])],
      /not a grant/,
    ],
    ["a stranger's statements", [], [frameOf(none), frameOf(accepted, [dan])], /of a stranger/],
    [
      "another key's request",
      [invite(ann)],
      [frameOf(none, [], requestOf("eva"))],
      /wrong signature/,
    ],
  ])("%s", ([, known, frames, message]) => {
    expect(() => play(known, ...frames)).toThrow(message);
  });

  test("a request to join after the first round", () => {
    const frames = [frameOf(none), frameOf(accepted, [], requestOf("dan"))];
    const wanted = { result: { admitted: false, reason: "stranger" } };
    expect(play([invite(ann)], ...frames)).toMatchObject(wanted);
    const disputed = [hello, frameOf(accepted, [], requestOf("dan")), frameOf(accepted)];
    const waiting = { result: { admitted: false, reason: "waiting" } };
    expect(play([invite(ann), remove("ben", ann)], ...disputed)).toMatchObject(waiting);
  });

  test("a member that keeps refusing with news, after five rounds", () => {
    const news = ["a", "b", "c", "d", "e"].map((name) => frameOf(refused, [remove(name, ben)]));
    expect(play([], hello, ...news.slice(1))).toHaveProperty("send");
    expect(play([], hello, ...news)).toMatchObject({ result: { admitted: false, by: "peer" } });
  });

  test("a peer without a grant, even if the roster takes it for a member", () => {
    const admin = side("ann", founding);
    const standing = admin.roster.standingOf(keyOf("ben").peer);
    vi.spyOn(admin.roster, "standingWith").mockReturnValue(standing);
    expect(() => meet(admin, side("dan", []))).toThrow("an invariant");
    expect(takeViolations()).toEqual(["an admitted peer has a grant for its own key"]);
  });

  test("frames of any bytes, with a coded error", async () => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 64 }), { maxLength: 4 }), (frames) => {
        const session = open(side("ann", founding), keyOf("dan"));
        session.start();
        try {
          for (const frame of frames) if ("result" in session.receive(frame)) break;
        } catch (error) {
          expect(error).toMatchObject({ code: "BAD_FORMAT" });
        }
      }),
    );
  });
});

describe("a newcomer with an invitation", () => {
  test("is admitted by an admin at once", () => {
    const invitation = invite(ann, { tags: { team: "red" } });
    const [admin, dan] = [side("ben", [...founding, invitation]), side("dan", [], secret)];
    const { results, rounds } = meet(admin, dan);
    expect(results.map(({ admitted }) => admitted)).toEqual([true, true]);
    expect(rounds).toBe(2);
    for (const { roster } of [admin, dan]) {
      expect(roster.tagsOf(keyOf("dan").peer)).toEqual({ team: "red" });
    }
  });

  test("is asked to wait by a member, which passes the request on", () => {
    const eva = grantTo("eva", ranks.member, ben);
    const member = side("eva", [...founding, eva, invite(ann)]);
    const { results } = meet(member, side("dan", [], secret));
    expect(results[0]).toMatchObject({
      admitted: false,
      reason: "asked",
      asked: expect.anything(),
    });
    expect(results[1]).toMatchObject({ admitted: false, by: "peer", reason: "asked" });
  });

  test("needs an owner to become an admin", () => {
    const known = [...founding, invite(ann, { rank: ranks.admin })];
    const dan = side("dan", [], secret);
    expect(meet(side("ben", known), dan).results[1]).toMatchObject({ reason: "asked" });
    expect(meet(side("ann", known), dan).results[1]).toMatchObject({ admitted: true });
  });

  test.each<[string, Statement[], number, string]>([
    ["that nobody knows", [], nowMs, "unknown"],
    [
      "that was revoked",
      [
        invite(ben),
        signRemoval(ann, { subject: invite(ben).subject, signedAtMs: nowMs, keeps: [] }),
      ],
      nowMs,
      "revoked",
    ],
    ["that expired", [invite(ben)], nowMs + 1_001, "expired"],
  ])("is refused with one %s", (_, statements, atMs, reason) => {
    const admin = side("ann", [...founding, ...statements]);
    expect(meet(admin, side("dan", [], secret), atMs).results[1]).toMatchObject({
      admitted: false,
      reason,
    });
  });

  test("is refused when others used the ticket up, and admitted again with its own key", () => {
    const admin = side("ann", [...founding, invite(ben)]);
    expect(meet(admin, side("dan", [], secret)).results[1]).toMatchObject({ admitted: true });
    expect(meet(admin, side("eva", [], secret)).results[1]).toMatchObject({ reason: "usedUp" });
    expect(meet(admin, side("dan", [], secret)).results[1]).toMatchObject({ admitted: true });
  });

  test("gets no grant beyond the ticket's uses, even if the roster has miscounted them", () => {
    const admin = side("ann", [...founding, invite(ben)]);
    meet(admin, side("dan", [], secret));
    vi.spyOn(admin.roster, "invitedWith").mockReturnValue(new Set());
    expect(() => meet(admin, side("eva", [], secret))).toThrow("an invariant");
    expect(takeViolations()).toEqual(["an invitation admits no more keys than it allows"]);
  });

  test("is never admitted with a key that was removed", () => {
    const known = [...founding, grantTo("dan", ranks.member, ben), remove("dan", ben), invite(ben)];
    const { results } = meet(side("ann", known), side("dan", [], secret));
    expect(results[1]).toMatchObject({ admitted: false, reason: "removed" });
  });
});
