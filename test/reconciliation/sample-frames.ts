/** One frame of each kind, as the vectors hold them. */
import type { Frame } from "../../src/reconciliation/frames.ts";
import { unknownRecency } from "../../src/reconciliation/recency.ts";

function run(length: number, from: number): Uint8Array {
  return Uint8Array.from({ length }, (_, index) => from + index);
}

const fingerprint = run(16, 0x10);
const digest = { count: 300, fingerprint };

export const sampleFrames: Readonly<Record<string, Frame>> = {
  versions: { kind: "versions", versions: [{ writer: new Uint8Array(40).fill(7), stamp: 258n }] },
  hello: {
    kind: "hello",
    wallMs: 1_800_000_000_000,
    digests: [
      { shard: "main", ...digest },
      { shard: "sys", count: 1, fingerprint: run(16, 0x30) },
    ],
    heard: [{ key: run(32, 0x40), ageSeconds: 75 }],
    recency: {
      equalMs: 1_799_999_000_000,
      outdated: true,
      horizon: 0x0102030405060000n,
      versions: [{ writer: run(40, 0x60), stamp: 0x0102030405060708n }],
    },
    refusals: [{ author: run(32, 0x90), deletions: true }],
  },
  helloOfNothing: {
    kind: "hello",
    wallMs: 0,
    digests: [],
    heard: [],
    recency: unknownRecency,
    refusals: [],
  },
  neg: { kind: "neg", shard: "main", hold: true, message: Uint8Array.of(0x61, 0, 0, 2, 0) },
  want: { kind: "want", shard: "main", indexes: [1, 2, 300] },
  stream: {
    kind: "stream",
    shard: "main",
    from: { ts: 0x0102030405060708n, id: Uint8Array.of(9, 10) },
    windowBytes: 1_048_576,
  },
  data: { kind: "data", parts: [Uint8Array.of(1, 2, 3), Uint8Array.of(4)], more: false },
  dataThatGoesOn: { kind: "data", parts: [Uint8Array.of(5)], more: true },
  endOfWant: { kind: "end", shard: "main", digest, handled: 2, next: undefined },
  endOfStream: {
    kind: "end",
    shard: "main",
    digest,
    handled: 0,
    next: { ts: 7n, id: run(32, 3) },
  },
  offer: { kind: "offer", shard: "main" },
  ack: { kind: "ack", shard: "main", hold: false, digest },
  hint: { kind: "rootChanged", asOfMs: 1_799_999_999_000, root: fingerprint },
  byeEqual: { kind: "close", reason: "equal", root: fingerprint },
  byeDifferent: { kind: "close", reason: "different", root: undefined },
  audit: {
    kind: "hashCheck",
    shard: "main",
    salt: run(16, 0x60),
    from: { ts: 7n, id: run(2, 3) },
    to: { ts: 2n ** 64n - 1n, id: run(0, 0) },
    count: 1_024,
    hash: fingerprint,
  },
  audited: { kind: "hashCheckResult", shard: "main", same: true },
  byeBusy: { kind: "close", reason: "busy", root: undefined },
};
