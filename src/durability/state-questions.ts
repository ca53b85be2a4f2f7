/** The two questions of an audit of a state, and their answers. Layout: docs/reference/formats/wire.md, "Audits". */
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../core/codec.ts";
import { hashBytes, writerBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Bound, StoreReader } from "../core/ports.ts";
import { isCollectable, readHorizon } from "../state/storage/deletions.ts";
import { decodeEntry, encodeEntry } from "../state/format/entry.ts";
import { rangeFingerprint } from "../state/storage/fingerprints.ts";
import { stateLimits } from "../state/limits.ts";
import { compareWithLive } from "../state/storage/live-entries.ts";
import { entryKey, keyRefOf } from "../state/storage/tables.ts";
import { type Digest, writeDigest } from "../reconciliation/digests.ts";
import { compareBounds, fingerprintBytes, fingerprintOf } from "../reconciliation/negentropy.ts";
import { durabilityLimits } from "./limits.ts";

export type Range = { readonly shard: string; readonly from: Bound; readonly to: Bound };

export type StoredEntry = {
  readonly namespace: string;
  readonly writer: Uint8Array;
  readonly stamp: bigint;
  readonly index: number;
  readonly hash: Uint8Array;
  readonly encoded: Uint8Array;
};

export type AskState = (question: Uint8Array) => Promise<Uint8Array>;

const kinds = { ranges: 1, entries: 2 } as const;

export function digestIn(store: StoreReader, { shard, from, to }: Range): Digest {
  const sum = rangeFingerprint(store, shard, from, to);
  return { count: sum.count, fingerprint: fingerprintOf({ count: sum.count, sum: sum.bytes() }) };
}

/** All that the merge rules need of an entry, which is all but its value. */
export function describeEntry(stored: StoredEntry): Uint8Array {
  const entry = decodeEntry(stored.encoded);
  const bare = { ...entry, body: entry.body?.subarray(0, 0), extensions: undefined };
  const out = new BinaryWriter().prefixedText(stored.namespace).bytes(stored.writer);
  return out
    .u64(stored.stamp)
    .u8(stored.index)
    .bytes(stored.hash)
    .prefixed(encodeEntry(bare))
    .finish();
}

/** Resolves with the member's digest of each range. */
export async function askDigests(ask: AskState, ranges: readonly Range[]): Promise<Digest[]> {
  const out = new BinaryWriter().u8(kinds.ranges);
  for (const { shard, from, to } of ranges)
    out.prefixedText(shard).u64(from.ts).prefixed(from.id).u64(to.ts).prefixed(to.id);
  const answer = new BinaryReader(await ask(out.finish()));
  return ranges.map(() => ({
    count: answer.varint(),
    fingerprint: answer.bytes(fingerprintBytes),
  }));
}

/** Resolves with true for each entry that the member has, or has overwritten. */
export async function askEntries(
  ask: AskState,
  described: readonly Uint8Array[],
): Promise<boolean[]> {
  const out = new BinaryWriter().u8(kinds.entries);
  for (const each of described) out.bytes(each);
  const answer = new BinaryReader(await ask(out.finish()));
  return described.map(() => answer.u8() === 1);
}

/** The caller flushes the store before it sends the answer. Rejects with `BAD_FORMAT`. */
export async function answerQuestion(
  store: StoreReader,
  question: Uint8Array,
  breathe: () => Promise<void>,
): Promise<Uint8Array> {
  const reader = new BinaryReader(question);
  const kind = reader.u8();
  const answers: (Digest | boolean)[] = [];
  while (reader.remaining > 0) {
    if (kind === kinds.entries) answers.push(hasEntry(store, reader));
    else if (kind !== kinds.ranges) badFormat("an unknown question");
    else if (answers.length === durabilityLimits.rangesMax) badFormat("too many ranges");
    else answers.push(digestIn(store, readRange(reader)));
    await breathe();
  }
  const out = new BinaryWriter();
  for (const answer of answers) {
    if (typeof answer === "boolean") out.u8(Number(answer));
    else writeDigest(out, answer);
  }
  return out.finish();
}

const readName = (reader: BinaryReader): string =>
  decodeUtf8(reader.prefixed(limits.namespaceBytesMax));

function readRange(reader: BinaryReader): Range {
  const readBound = (): Bound => ({ ts: reader.u64(), id: reader.prefixed(hashBytes) });
  const range = { shard: readName(reader), from: readBound(), to: readBound() };
  return compareBounds(range.from, range.to) > 0 ? badFormat("a range in reverse") : range;
}

function hasEntry(store: StoreReader, reader: BinaryReader): boolean {
  const [namespace, writer] = [readName(reader), reader.bytes(writerBytes)];
  const [stamp, index, hash] = [reader.u64(), reader.u8(), reader.bytes(hashBytes)];
  const entry = decodeEntry(reader.prefixed(stateLimits.entryBytesMax));
  const keyRef = keyRefOf(namespace, entry);
  const key = entryKey({ keyRef, writer, range: entry.range, stamp, index, hash });
  const found = compareWithLive(store, keyRef, { key, entry, writer, stamp, hash });
  const isCollected = found === "unrelated" && isCollectable(entry) && stamp < readHorizon(store);
  return found === "covered" || isCollected;
}
