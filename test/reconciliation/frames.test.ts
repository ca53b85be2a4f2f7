/** Session frames on the wire. */
import { describe, expect, test as plain } from "vitest";
import { fromHex } from "../../src/core/hex.ts";
import { limits } from "../../src/core/limits.ts";
import { rootHashOf } from "../../src/reconciliation/digests.ts";
import {
  decodeFrame,
  encodeFrame,
  type Frame,
  negentropyBytesMax,
} from "../../src/reconciliation/frames.ts";
import { syncLimits } from "../../src/reconciliation/limits.ts";
import { BundleAssembler, bundlesToFrames } from "../../src/reconciliation/transfer.ts";
import { codedError } from "../support/coded-error.ts";
import { bytes, frames } from "./arbitraries.ts";
import { fc, test } from "./property.ts";
import { sampleFrames } from "./sample-frames.ts";
import { scaled } from "../../harness/suite.ts";
import vectors from "./vectors.json" with { type: "json" };

describe("fixed bytes", () => {
  plain.each(Object.entries(sampleFrames))("%s", (name, frame) => {
    const hex = (vectors.frames as Record<string, string>)[name];
    expect(encodeFrame(frame).toHex()).toBe(hex);
    expect(decodeFrame(fromHex(hex ?? ""))).toEqual(frame);
  });

  plain("root of digests", () => {
    const { hello } = sampleFrames;
    expect(rootHashOf(hello?.kind === "hello" ? hello.digests : []).toHex()).toBe(vectors.root);
  });

  plain.each(vectors.badFrames)("refused: $name", async ({ hex }) => {
    await codedError(() => decodeFrame(fromHex(hex)), "BAD_FORMAT");
  });
});

test([frames], "every frame is read as it was written", { numRuns: scaled(500) }, (frame) => {
  expect(decodeFrame(encodeFrame(frame))).toEqual(frame);
});

test(
  [
    fc.oneof(
      fc.uint8Array(),
      fc
        .tuple(fc.integer({ min: 1, max: 12 }), fc.uint8Array())
        .map(([kind, rest]) => Uint8Array.of(kind, ...rest)),
    ),
  ],
  "any bytes are read or refused as badly formed, and what is read is written the same",
  { numRuns: scaled(3_000) },
  (input) => {
    let frame: Frame;
    try {
      frame = decodeFrame(input);
    } catch (error) {
      expect(error).toMatchObject({ name: "CoterieError", code: "BAD_FORMAT" });
      return;
    }
    expect(encodeFrame(frame)).toEqual(input);
  },
);

test(
  [frames, fc.nat(), fc.nat({ max: 255 })],
  "a frame with one byte changed is read or refused",
  { numRuns: scaled(1_000) },
  (frame, at, byte) => {
    const input = encodeFrame(frame);
    input[at % input.length] = byte;
    try {
      expect(encodeFrame(decodeFrame(input))).toEqual(input);
    } catch (error) {
      expect(error).toMatchObject({ name: "CoterieError", code: "BAD_FORMAT" });
    }
  },
);

plain("the largest of each frame fits", () => {
  const shard = "n".repeat(limits.namespaceBytesMax);
  const fingerprint = new Uint8Array(16);
  const full: Frame[] = [
    {
      kind: "hello",
      wallMs: 2 ** 48 - 1,
      digests: Array.from({ length: syncLimits.syncShardsMax }, (_, index) => ({
        shard: `${"n".repeat(limits.namespaceBytesMax - 3)}${100 + index}`,
        count: Number.MAX_SAFE_INTEGER,
        fingerprint,
      })),
      heard: Array.from({ length: limits.heardMembersMax }, (_, index) => ({
        key: new Uint8Array(32).fill(index),
        ageSeconds: 2 ** 32 - 1,
      })),
      recency: {
        equalMs: 2 ** 48 - 1,
        outdated: true,
        horizon: 2n ** 64n - 1n,
        versions: Array.from({ length: syncLimits.syncVersionsMax }, (_, index) => ({
          writer: new Uint8Array(40).with(0, index >> 8).with(1, index & 0xff),
          stamp: 2n ** 64n - 1n,
        })),
      },
      refusals: Array.from({ length: syncLimits.syncRefusalsMax }, () => {
        return { author: new Uint8Array(32), deletions: true };
      }),
    },
    { kind: "neg", shard, hold: true, message: new Uint8Array(negentropyBytesMax) },
    {
      kind: "want",
      shard,
      indexes: Array.from({ length: syncLimits.syncIdsPerFrameMax }, (_, index) => index),
    },
  ];
  for (const frame of full) {
    const encoded = encodeFrame(frame);
    expect(encoded.length).toBeLessThanOrEqual(limits.syncFrameBytesMax);
    expect(decodeFrame(encoded)).toEqual(frame);
  }
});

const sizes = fc.array(
  fc.oneof(fc.integer({ min: 1, max: 400 }), fc.integer({ min: 1, max: 300_000 })),
  { maxLength: 90 },
);

test(
  [sizes],
  "bundles of any size arrive whole and in order, in frames within their limits",
  { numRuns: scaled(40) },
  (lengths) => {
    const bundles = lengths.map((length, index) => new Uint8Array(length).fill(index));
    const unpacker = new BundleAssembler();
    const arrived = bundlesToFrames(bundles).flatMap((frame) => {
      const encoded = encodeFrame(frame);
      expect(encoded.length).toBeLessThanOrEqual(limits.syncFrameBytesMax);
      const decoded = decodeFrame(encoded);
      return decoded.kind === "data" ? unpacker.add(decoded) : [];
    });
    expect(unpacker.idle).toBe(true);
    expect(arrived.length).toBe(bundles.length);
    for (const [index, bundle] of arrived.entries()) {
      expect(bundle.length === lengths[index] && bundle.every((byte) => byte === index % 256)).toBe(
        true,
      );
    }
  },
);

test([bytes(16)], "small bundles share frames", { numRuns: scaled(5) }, (bundle) => {
  const frame = bundlesToFrames(Array.from({ length: 130 }, () => bundle));
  expect(frame.map(({ parts }) => parts.length)).toEqual([64, 64, 2]);
});
