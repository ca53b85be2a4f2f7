/**
 * Negentropy messages, version 1 (github.com/hoytech/negentropy, docs/negentropy-protocol-v1.md), and positions in the order in
 * which entries are reconciled.
 *
 * Entries of a shard are ordered by (ts, id), where ts = 2^64 - 2 - timestamp. So the newest entry comes first, and a range
 * that starts at a bound leaves out everything newer.
 *
 * A message is a version byte and adjacent ranges from the first position on; what follows the last range is skipped.
 *
 *     Message := 0x61 Range*              Bound := timestamp (Varint) idLength (Varint) id
 *     Range   := Bound mode (Varint) payload
 *     payload := nothing (Skip, 0) | 16 bytes (Fingerprint, 1) | count (Varint) and ids of 32 bytes (IdList, 2)
 *
 * A range ends before its bound. A bound's timestamp is 0 for the end of the order, otherwise 1 + the difference to the
 * previous one. Varints are base 128, most significant digit first, in the shortest form. The reader is stricter than the
 * reference implementation: bounds must ascend, nothing may follow the end, and only version 1 is accepted, since sessions
 * agree on a version before.
 */
import { badFormat, compareBytes, BinaryReader, BinaryWriter } from "../core/codec.ts";
import { sha256 } from "../core/identity.ts";
import { hashBytes } from "../core/ids.ts";
import type { Bound, SyncItem } from "../core/ports.ts";
import { endBound, startBound } from "../state/storage/tables.ts";
import { syncLimits } from "./limits.ts";

const noId = new Uint8Array(0);
const newestTimestamp = 2n ** 64n - 2n;

/** Compares by timestamp, then id; an id prefix sorts before all ids that start with it. Items are bounds too. */
export function compareBounds(a: Bound, b: Bound): number {
  if (a.ts !== b.ts) return a.ts < b.ts ? -1 : 1;
  return compareBytes(a.id, b.id);
}

export function laterBound(a: Bound, b: Bound): Bound {
  return compareBounds(a, b) < 0 ? b : a;
}

/** Where entries with timestamps up to this wall clock time begin. */
export function boundOfTime(wallMs: number): Bound {
  const stamp = (BigInt(Math.max(0, Math.floor(wallMs))) << 16n) | 0xffffn;
  return { ts: stamp < newestTimestamp ? newestTimestamp - stamp : 0n, id: noId };
}

/** The shortest bound after `previous` and not after `next`, for two adjacent items. */
export function minimalBound(previous: SyncItem, next: SyncItem): Bound {
  if (previous.ts !== next.ts) return { ts: next.ts, id: noId };
  let shared = 0;
  while (shared < next.id.length && previous.id[shared] === next.id[shared]) shared++;
  return { ts: next.ts, id: next.id.subarray(0, shared + 1) };
}

/** Index of the first item at or after `bound` in sorted items. */
export function findLowerBound(items: readonly SyncItem[], bound: Bound): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBounds(items[middle]!, bound) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The id as a map key. */
export function idKey(id: Uint8Array): string {
  return Buffer.from(id.buffer, id.byteOffset, id.byteLength).toString("latin1");
}

const protocolVersion = 0x61;
const rangeModes = { skip: 0, fingerprint: 1, ids: 2 } as const;
const varintBytesMax = 10;
export const fingerprintBytes = 16;

/** Number of entries in a range and the sum of their hashes as little-endian integers mod 2^256 (32 bytes). */
export type Summary = { readonly count: number; readonly sum: Uint8Array };

export type Payload =
  | { readonly mode: "skip" }
  | { readonly mode: "fingerprint"; readonly fingerprint: Uint8Array }
  | { readonly mode: "ids"; readonly ids: readonly Uint8Array[] };

export type NegentropyRange = Payload & { readonly from: Bound; readonly to: Bound };

/** First 16 bytes of SHA-256(sum, count as varint). */
export function fingerprintOf(summary: Summary): Uint8Array {
  const out = new BinaryWriter();
  out.bytes(summary.sum);
  writeVarint(out, summary.count);
  return sha256(out.view()).subarray(0, fingerprintBytes);
}

/** Throws `BAD_FORMAT`. Ids and fingerprints are views into the message. */
export function decodeMessage(bytes: Uint8Array): NegentropyRange[] {
  const reader = new BinaryReader(bytes);
  if (reader.u8() !== protocolVersion) badFormat("not a Negentropy message of version 1");
  const ranges: NegentropyRange[] = [];
  let from = startBound;
  while (reader.remaining > 0) {
    const to = readBound(reader, from);
    if (ranges.length === syncLimits.syncRangesMax) badFormat("too many ranges");
    ranges.push({ from, to, ...readPayload(reader) });
    from = to;
  }
  return ranges;
}

function readBound(reader: BinaryReader, previous: Bound): Bound {
  const encoded = readVarint(reader);
  const ts = encoded === 0n ? endBound.ts : previous.ts + encoded - 1n;
  if (encoded !== 0n && ts >= endBound.ts) badFormat("timestamp too large");
  const id = reader.bytes(readCount(reader, hashBytes, "id prefix"));
  const bound = { ts, id };
  if (encoded === 0n && id.length > 0) badFormat("an id in the end bound");
  if (compareBounds(previous, bound) >= 0) badFormat("bounds out of order");
  return bound;
}

function readPayload(reader: BinaryReader): Payload {
  switch (Number(readVarint(reader))) {
    case rangeModes.skip:
      return { mode: "skip" };
    case rangeModes.fingerprint:
      return { mode: "fingerprint", fingerprint: reader.bytes(fingerprintBytes) };
    case rangeModes.ids: {
      const count = readCount(reader, Math.floor(reader.remaining / hashBytes), "list of ids");
      return { mode: "ids", ids: Array.from({ length: count }, () => reader.bytes(hashBytes)) };
    }
    default:
      return badFormat("unknown range mode");
  }
}

function readCount(reader: BinaryReader, max: number, what: string): number {
  const count = readVarint(reader);
  if (count > BigInt(max)) badFormat(`${what} too long`);
  return Number(count);
}

function readVarint(reader: BinaryReader): bigint {
  let value = 0n;
  for (let index = 0; index < varintBytesMax; index++) {
    const byte = reader.u8();
    if (index === 0 && byte === 0x80) badFormat("number not in its shortest form");
    value = (value << 7n) | BigInt(byte & 0x7f);
    if (byte < 0x80) return value <= endBound.ts ? value : badFormat("number too large");
  }
  return badFormat("number too long");
}

function writeVarint(out: BinaryWriter, value: bigint | number): void {
  let rest = BigInt(value);
  const digits = [Number(rest & 0x7fn)];
  while ((rest >>= 7n) > 0n) digits.push(Number(rest & 0x7fn) | 0x80);
  for (const digit of digits.toReversed()) out.u8(digit);
}

/** Writes ranges in ascending order; gaps become Skip ranges. */
export class MessageWriter {
  readonly #out = new BinaryWriter();
  #at = startBound;

  constructor() {
    this.#out.u8(protocolVersion);
  }

  get length(): number {
    return this.#out.length;
  }

  /** True if the message has no ranges: nothing differs. */
  get empty(): boolean {
    return this.length === 1;
  }

  fingerprint(from: Bound, to: Bound, fingerprint: Uint8Array): void {
    this.#range(from, to, rangeModes.fingerprint);
    this.#out.bytes(fingerprint);
  }

  ids(from: Bound, to: Bound, ids: readonly Uint8Array[]): void {
    this.#range(from, to, rangeModes.ids);
    writeVarint(this.#out, ids.length);
    for (const id of ids) this.#out.bytes(id);
  }

  skip(from: Bound, to: Bound): void {
    this.#range(from, to, rangeModes.skip);
  }

  #range(from: Bound, to: Bound, mode: number): void {
    if (compareBounds(this.#at, from) < 0) this.skip(this.#at, from);
    const end = to.ts === endBound.ts;
    writeVarint(this.#out, end ? 0n : to.ts - this.#at.ts + 1n);
    writeVarint(this.#out, to.id.length);
    this.#out.bytes(to.id);
    writeVarint(this.#out, mode);
    this.#at = to;
  }

  finish(): Uint8Array {
    return this.#out.finish();
  }
}
