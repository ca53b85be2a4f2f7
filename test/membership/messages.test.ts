import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { CoterieError } from "../../src/core/errors.ts";
import { limits } from "../../src/core/limits.ts";
import { membershipLimits } from "../../src/membership/limits.ts";
import {
  bucketCount,
  decodeMemberUpdate,
  decodeProbeFrame,
  encodeMemberUpdate,
  encodeProbeFrame,
  type MemberUpdate,
  type ProbeFrame,
  signRecord,
  verifyRecord,
} from "../../src/membership/messages.ts";
import { identityOf, network } from "./memory-cluster.ts";

const signer = identityOf("a signer");

const updates: fc.Arbitrary<MemberUpdate> = fc
  .tuple(fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }), fc.boolean(), fc.boolean())
  .map(([incarnation, offline, suspected]) => ({
    record: signRecord({ incarnation, offline }, signer, network),
    suspected: suspected && !offline,
  }));
const number = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const key = fc.uint8Array({ minLength: 32, maxLength: 32 });
const digest = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const digests = fc
  .uniqueArray(fc.tuple(fc.nat(bucketCount - 1), digest), { selector: ([bucket]) => bucket })
  .map((all) => all.toSorted(([a], [b]) => a - b));
const frame: fc.Arbitrary<ProbeFrame> = fc.oneof(
  fc.record({ kind: fc.constant("hello" as const), digest }),
  fc.record({ kind: fc.constant("digests" as const), digests }),
  fc.record({
    kind: fc.constantFrom("ping" as const, "mutualPing" as const, "ack" as const, "nack" as const),
    number,
  }),
  fc.record({ kind: fc.constant("indirectPing" as const), number, target: key }),
  fc.record({
    kind: fc.constant("pushPull" as const),
    updates: fc.array(updates, { maxLength: 4 }),
  }),
);

/** The bytes either encode to themselves again or are refused with `BAD_FORMAT`. */
function expectStableOrRefused(bytes: Uint8Array, again: (bytes: Uint8Array) => Uint8Array): void {
  try {
    expect(again(bytes)).toEqual(bytes);
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    expect(error.code).toBe("BAD_FORMAT");
  }
}

const reencodeUpdate = (bytes: Uint8Array): Uint8Array =>
  encodeMemberUpdate(decodeMemberUpdate(bytes));
const reencodeFrame = (bytes: Uint8Array): Uint8Array => encodeProbeFrame(decodeProbeFrame(bytes));

describe("member updates and probe frames", () => {
  test("survive encoding and decoding, with a signature that is valid in their network only", async () => {
    await fc.assert(
      fc.property(updates, (one) => {
        const decoded = decodeMemberUpdate(encodeMemberUpdate(one));
        expect(decoded).toEqual(one);
        expect(verifyRecord(decoded.record, network)).toBe(true);
        expect(verifyRecord(decoded.record, new Uint8Array(32))).toBe(false);
      }),
      { numRuns: 50 },
    );
    await fc.assert(
      fc.property(frame, (one) => {
        expect(decodeProbeFrame(encodeProbeFrame(one))).toEqual(one);
      }),
      { numRuns: 100 },
    );
  });

  test("are refused with BAD_FORMAT for any other bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
        expectStableOrRefused(bytes, reencodeUpdate);
        expectStableOrRefused(bytes, reencodeFrame);
      }),
      { numRuns: 1_000 },
    );
    const bent = fc.tuple(frame, fc.nat(), fc.integer({ min: 1, max: 255 }));
    await fc.assert(
      fc.property(bent, ([one, at, by]) => {
        const bytes = encodeProbeFrame(one);
        bytes[at % bytes.length]! ^= by;
        expectStableOrRefused(bytes, reencodeFrame);
        expectStableOrRefused(bytes.subarray(0, at % bytes.length), reencodeFrame);
      }),
      { numRuns: 500 },
    );
  });

  test("do not verify if a field was changed", () => {
    const record = signRecord({ incarnation: 3, offline: false }, signer, network);
    expect(verifyRecord({ ...record, offline: true }, network)).toBe(false);
    expect(verifyRecord({ ...record, incarnation: 4 }, network)).toBe(false);
  });

  test("the digests of all buckets fit in a frame; repeated and unknown buckets are refused", () => {
    const encoded = (buckets: readonly number[]): Uint8Array =>
      encodeProbeFrame({ kind: "digests", digests: buckets.map((bucket) => [bucket, 1n]) });
    const all = Array.from({ length: bucketCount }, (_, bucket) => bucket);
    expect(encoded(all).length).toBeLessThanOrEqual(limits.syncFrameBytesMax);
    expect(() => decodeProbeFrame(encoded([0, 0]))).toThrow("out of order");
    expect(() => decodeProbeFrame(encoded([bucketCount]))).toThrow("unknown bucket");
  });

  test("the largest push/pull frame fits, and one with another update is refused", () => {
    const record = signRecord(
      { incarnation: Number.MAX_SAFE_INTEGER, offline: false },
      signer,
      network,
    );
    const item = { record, suspected: false };
    const full = {
      kind: "pushPull",
      updates: Array.from({ length: membershipLimits.memberUpdatesPerFrameMax }, () => item),
    } as const;
    expect(encodeProbeFrame(full).length).toBeLessThanOrEqual(limits.syncFrameBytesMax);
    const over = encodeProbeFrame({ ...full, updates: [...full.updates, item] });
    expect(() => decodeProbeFrame(over)).toThrow("too many updates");
  });

  test("a push/pull frame has no flags", () => {
    expect(encodeProbeFrame({ kind: "pushPull", updates: [] })).toEqual(Uint8Array.of(5, 0));
    expect(() => decodeProbeFrame(Uint8Array.of(5, 1))).toThrow("unknown flags");
  });
});
