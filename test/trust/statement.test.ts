import { describe, expect, test } from "vitest";
import { concatBytes } from "../../src/core/codec.ts";
import { networkIdOf } from "../../src/core/network.ts";
import { limits } from "../../src/core/limits.ts";
import {
  decodeGrant,
  decodeStatement,
  type GrantFields,
  ranks,
  signGrant,
  signInvitation,
  signRemoval,
} from "../../src/trust/statement.ts";
import { holder, keyOf, network, nowMs, origin, root } from "../../harness/trust.ts";

const ann = holder("ann", ranks.owner, root);
const ben = holder("ben", ranks.admin, ann);
const dan: GrantFields = { subject: keyOf("dan").publicKey, rank: ranks.member, signedAtMs: nowMs };

test("statements are decoded as they were signed", () => {
  const grant = signGrant(ben, {
    ...dan,
    tags: { role: "editor", team: "café" },
    overrides: [new Uint8Array(32).fill(2), new Uint8Array(32).fill(1)],
    invitation: keyOf("invitation").publicKey,
  });
  expect(grant).toMatchObject({
    kind: "grant",
    issuer: ben.identity.publicKey,
    issuerRank: ranks.admin,
    tags: { role: "editor", team: "café" },
    overrides: [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)],
  });
  const removal = signRemoval(ann, { ...dan, keeps: [grant.hash] });
  const invitation = signInvitation(ben, { ...dan, tags: {}, uses: 3, expiresAtMs: nowMs + 5 });
  for (const one of [grant, removal, invitation]) {
    expect(decodeStatement(one.encoded, network)).toEqual(one);
  }
});

test("a grant with three signatures has less than 500 bytes", () => {
  expect(signGrant(ben, dan).encoded.length).toBeLessThan(500);
});

describe("refuses", () => {
  const grant = signGrant(ben, dan);

  test("every change of a byte", () => {
    for (let at = 0; at < grant.encoded.length; at++) {
      const changed = grant.encoded.slice();
      changed[at] = changed[at]! ^ 1;
      expect(() => decodeStatement(changed, network)).toThrow(
        expect.objectContaining({ code: "BAD_FORMAT" }),
      );
    }
  });

  test("every truncation, and bytes after the end", () => {
    for (let length = 0; length < grant.encoded.length; length++) {
      const cut = grant.encoded.subarray(0, length);
      expect(() => decodeStatement(cut, network)).toThrow(
        expect.objectContaining({ code: "BAD_FORMAT" }),
      );
    }
    const longer = concatBytes(grant.encoded, Uint8Array.of(0));
    expect(() => decodeStatement(longer, network)).toThrow(/too many/);
  });

  test("a rank that is not below the issuer's", () => {
    expect(() => signGrant(ben, { ...dan, rank: ranks.admin })).toThrow(/not below its issuer/);
    expect(() => signGrant(root, { ...dan, rank: ranks.root })).toThrow(/unknown rank/);
  });

  test("a member as issuer", () => {
    const member = holder("eva", ranks.member, ben);
    expect(() => signRemoval(member, { ...dan, keeps: [] })).toThrow(/without a higher rank/);
  });

  test("an issuer who signs with the grant of another", () => {
    const thief = { identity: keyOf("thief"), proof: ben.proof };
    expect(() => signGrant(thief, dan)).toThrow(/wrong signature/);
  });

  test("statements of another network", () => {
    const other = networkIdOf({ ...origin, nonce: new Uint8Array(16) });
    expect(() => decodeStatement(grant.encoded, other)).toThrow(/another network/);
  });

  test("a grant of another network, although it was verified for its own", () => {
    const other = networkIdOf({ ...origin, nonce: new Uint8Array(16) });
    expect(decodeGrant(grant.encoded, network)).toEqual(grant);
    expect(() => decodeGrant(grant.encoded, other)).toThrow(/another network/);
  });

  test("an invitation in the place of a grant", () => {
    const terms = { ...dan, rank: ranks.admin, tags: {}, uses: 1, expiresAtMs: nowMs };
    expect(() => decodeGrant(signInvitation(ann, terms).encoded, network)).toThrow(/not a grant/);
  });

  test("a proof over the limit, before it is decoded", () => {
    expect(() => decodeGrant(new Uint8Array(4_096), network)).toThrow(/over the limit/);
  });

  test("a statement of another version, although its signature is not checked", () => {
    const later = Uint8Array.of(2, ...grant.encoded.subarray(1));
    expect(() => decodeStatement(later, network, { isVerified: true })).toThrow(/another version/);
  });

  test("more hashes than the limit", () => {
    const keeps = Array.from({ length: limits.removalKeepsMax + 1 }, (_, index) => {
      const hash = new Uint8Array(32);
      new DataView(hash.buffer).setUint32(0, index);
      return hash;
    });
    expect(() => signRemoval(ann, { ...dan, keeps })).toThrow(/too many hashes/);
  });
});
