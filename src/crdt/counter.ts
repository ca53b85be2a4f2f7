/**
 * Type `counter` (class `perWriter`): a PN-counter (Shapiro et al., "A comprehensive study of Convergent and Commutative
 * Replicated Data Types", 2011, section 3.1.3). Each writer keeps the sums of what it added and subtracted; the value is
 * the total over all writers of the live epoch, in which a restored count is taken once (counter-sources.ts). Body: added u64, subtracted u64.
 */
import { encodeUtf8, BinaryReader, BinaryWriter } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import { authorBytes, peerIdOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import { mergeClasses, decodeEntry, type Entry } from "../state/format/entry.ts";
import { listKeys, type Page, type PageOptions } from "../state/storage/list-keys.ts";
import type { ReadEntry } from "../state/storage/live-entries.ts";
import { isLater } from "../state/merge.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import {
  anyBody,
  type DeferredWrite,
  entryOverheadBytesMax,
  epochField,
  epochOf,
} from "../state/write.ts";
import { RestoredCounts } from "./counter-sources.ts";

export const counterType = "counter";

/** `author` and `stamp` are those of the latest change. */
export type CounterRecord = {
  readonly key: string;
  readonly value: bigint;
  readonly author: PeerId;
  readonly stamp: bigint;
};

type CounterSums = { readonly added: bigint; readonly taken: bigint };

export const sumMax = 2n ** 64n - 1n;
const bodyBytes = 16;

export function counterKeyRef(namespace: string, key: string): KeyRef {
  return { namespace, class: mergeClasses.perWriter, type: counterType, key };
}

export function encodeCounterSums({ added, taken }: CounterSums): Uint8Array {
  return new BinaryWriter().u64(added).u64(taken).finish();
}

/** Returns undefined for a malformed body, which is ignored. */
export function decodeCounterSums(body: Uint8Array | undefined): CounterSums | undefined {
  if (body?.length !== bodyBytes) return undefined;
  const reader = new BinaryReader(body);
  return { added: reader.u64(), taken: reader.u64() };
}

/** Adds to the counter; a negative number subtracts. Refused with `OVERFLOW` if the sum of this writer would exceed 64 bits. */
export function counterAdd(key: string, by: bigint): DeferredWrite {
  // The new entry keeps the marks, restored sources and declared losses of the one that it replaces.
  const make: DeferredWrite["make"] = (live, { writer }) => {
    let sums: CounterSums = { added: 0n, taken: 0n };
    let extensions: Uint8Array | undefined;
    for (const { encoded } of live.select({ rows: "items", writer })) {
      const own = decodeEntry(encoded);
      sums = decodeCounterSums(own.body) ?? sums;
      ({ extensions } = own);
    }
    const body = encodeCounterSums(addSums(sums, sumsOf(by)));
    const epoch = epochField(epochOf(live));
    return { class: mergeClasses.perWriter, type: counterType, key, body, epoch, extensions };
  };
  return counterWrite(key, make);
}

/** @internal As `counterAdd`, but those of one batch share an entry, so that they need not wait for each other. */
export function sharedCounterAdd(key: string, by: bigint): DeferredWrite {
  const amend = (entry: Entry): Entry => {
    const sums = addSums(decodeCounterSums(entry.body)!, sumsOf(by));
    return { ...entry, body: encodeCounterSums(sums) };
  };
  return { ...counterAdd(key, by), amend };
}

export function sumsOf(amount: bigint): CounterSums {
  return amount < 0n ? { added: 0n, taken: -amount } : { added: amount, taken: 0n };
}

/** Opens an epoch without sums, so concurrent additions are deleted too. */
export function counterDelete(key: string): DeferredWrite {
  return counterWrite(key, (live, { stamp }) => {
    if (!anyBody(live)) return undefined;
    return { class: mergeClasses.perWriter, type: counterType, key, epoch: stamp };
  });
}

export function getCounter(
  state: State,
  namespace: string,
  key: string,
): CounterRecord | undefined {
  return readCounter(key, state.live(counterKeyRef(namespace, key)));
}

export function listCounters(
  state: State,
  namespace: string,
  options: PageOptions,
): Page<CounterRecord> {
  const space = { namespace, class: mergeClasses.perWriter, type: counterType };
  return listKeys(state, space, options, readCounter);
}

export function readCounter(key: string, live: Iterable<ReadEntry>): CounterRecord | undefined {
  let value = 0n;
  let latest: ReadEntry | undefined;
  const restored = new RestoredCounts();
  for (const row of live) {
    const entry = decodeEntry(row.encoded);
    const sums = decodeCounterSums(entry.body);
    if (sums === undefined) continue;
    restored.add(entry);
    value += sums.added - sums.taken;
    if (latest === undefined || isLater(row, latest)) latest = row;
  }
  if (latest === undefined) return undefined;
  const { writer, stamp } = latest;
  const author = peerIdOf(writer.subarray(0, authorBytes));
  return { key, value: value - restored.repeated, author, stamp };
}

function counterWrite(key: string, make: DeferredWrite["make"]): DeferredWrite {
  const bytes = bodyBytes + encodeUtf8(key).length + entryOverheadBytesMax;
  return { class: mergeClasses.perWriter, type: counterType, key, bytes, make };
}

function addSums(sums: CounterSums, by: CounterSums): CounterSums {
  const next = { added: sums.added + by.added, taken: sums.taken + by.taken };
  if (next.added <= sumMax && next.taken <= sumMax) return next;
  throw new CoterieError("OVERFLOW", "this node's total for the counter would exceed 2^64 - 1", {
    hint: "delete the counter to start again at 0",
  });
}
