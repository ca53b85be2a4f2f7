import * as fc from "fast-check";
import { expect, test } from "vitest";
import { concatBytes, BinaryWriter } from "../../../src/core/codec.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { ByteQueue } from "../../../src/net/channels/byte-queue.ts";
import { encodeFrameLength, FrameParser } from "../../../src/net/channels/frame-stream.ts";

function framed(frames: readonly Uint8Array[]): Uint8Array {
  return concatBytes(...frames.flatMap((frame) => [encodeFrameLength(frame.length), frame]));
}

function parseInPieces(bytes: Uint8Array, sizes: readonly number[], max: number): Uint8Array[] {
  const parser = new FrameParser(max);
  const frames: Uint8Array[] = [];
  let at = 0;
  for (let turn = 0; at < bytes.length; turn++) {
    const size = sizes[turn % sizes.length]!;
    parser.push(bytes.subarray(at, at + size));
    at += size;
    for (let frame = parser.next(); frame !== undefined; frame = parser.next()) {
      frames.push(frame.slice());
    }
  }
  expect(parser.pendingBytes).toBe(0);
  return frames;
}

test("frames are restored from any chunks of the stream", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 20 }),
      fc.array(fc.integer({ min: 1, max: 400 }), { minLength: 1, maxLength: 10 }),
      (frames, sizes) => {
        expect(parseInPieces(framed(frames), sizes, 300)).toEqual(frames);
      },
    ),
  );
});

test("lengths are encoded like varints of the codec", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: 2 ** 31 }), (length) => {
      expect(encodeFrameLength(length)).toEqual(new BinaryWriter().varint(length).finish());
    }),
  );
});

test("arbitrary bytes result in frames within the limit or in BAD_FORMAT", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 600 }), (bytes) => {
      const parser = new FrameParser(200);
      parser.push(bytes);
      try {
        for (let frame = parser.next(); frame !== undefined; frame = parser.next()) {
          expect(frame.length).toBeLessThanOrEqual(200);
        }
      } catch (error) {
        expect(error).toBeInstanceOf(CoterieError);
        expect(error).toHaveProperty("code", "BAD_FORMAT");
      }
    }),
  );
});

test.each([
  ["a length over the limit, before its bytes come", [0xc9, 0x01]],
  ["a length that never ends", [0xff, 0xff, 0xff]],
  ["a length in a longer form than needed", [0x80, 0x00]],
])("%s is BAD_FORMAT", (_name, bytes) => {
  const parser = new FrameParser(200);
  parser.push(Uint8Array.from(bytes));
  expect(() => parser.next()).toThrow(CoterieError);
});

test("a peer that sends single bytes costs little time", async () => {
  const frame = new Uint8Array(65_536).fill(7);
  const before = process.cpuUsage();
  const parsed = parseInPieces(framed(Array.from({ length: 5 }, () => frame)), [1], frame.length);
  expect(parsed.every((each) => Buffer.compare(each, frame) === 0)).toBe(true);
  expect(parsed).toHaveLength(5);
  expect(process.cpuUsage(before).user).toBeLessThan(5_000_000); // 8 s when each byte copied those before it

  const queue = new ByteQueue(() => undefined);
  for (let index = 0; index < 50_000; index++) queue.push(Uint8Array.of(index));
  queue.end();
  const chunks: Uint8Array[] = [];
  for await (const chunk of queue) chunks.push(chunk);
  const sent = Uint8Array.from({ length: 50_000 }, (_, index) => index);
  expect(Buffer.compare(concatBytes(...chunks), sent)).toBe(0);
  expect(chunks.length).toBeLessThan(100);
});
