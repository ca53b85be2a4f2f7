/**
 * Writes that depend on the live entries of a key, such as the causal context of a multi-value or the sums of a counter. They
 * are queued as functions, which create the entry inside the transaction that commits it, so that nothing can change between
 * reading and writing.
 */
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { systemNamespaces } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { StoreReader } from "../core/ports.ts";
import {
  decodeEntry,
  encodeEntry,
  type Entry,
  entryBytesUpperBound,
  mergeClasses,
  recordType,
} from "./format/entry.ts";
import { hasNewItems } from "./format/extensions.ts";
import { type EntryFilter, liveEntries, type LiveEntry } from "./storage/live-entries.ts";
import type { Budget } from "./quota.ts";
import { redactionMs } from "./hybrid-clock.ts";
import { readRestarts } from "./author/restarts.ts";
import { type KeyRef, keyRefOf } from "./storage/tables.ts";

/** The writer (40 bytes) and timestamp of the new entry. */
export type WriterStamp = { readonly writer: Uint8Array; readonly stamp: bigint };

/** The live entries of a key. `select` reads only some of them, see `liveEntries`. */
export type KeyEntries = Iterable<LiveEntry> & {
  select(filter: EntryFilter): Iterable<LiveEntry>;
  /** @internal Returns the timestamps after which this node's own entries may be missing, see restarts.ts. */
  restarts?(): readonly bigint[];
};

export type DeferredWrite = Omit<KeyRef, "namespace"> & {
  /** Estimated maximum size of the encoded entry, which limits the number of writes per batch. */
  readonly bytes: number;
  /** Class `appendOnly`: the batch must have no other entry of the same key. */
  readonly alone?: true;
  /** @internal The run's writer signs it (run-writer.ts). */
  readonly usesRunWriter?: true;
  /** @internal The spare writer with this number signs it (run-writer.ts). */
  readonly spareWriter?: number;
  /** @internal It is a redaction of the entry with this writer and timestamp (redactions.ts). */
  readonly redacts?: WriterStamp;
  /** @internal No batch gets the timestamp right before its own, which every checkpoint needs: see `hasNewItems`. */
  readonly reservesStamp?: true;
  /** It only removes content, so it is allowed at the quota. */
  readonly onlyRemoves?: boolean;
  /**
   * Creates the entry from the live ones of the key, which can be iterated repeatedly. Returns undefined if there is nothing
   * to write. Throws a `CoterieError` to refuse. Runs inside the transaction, so it must be fast: a key can have very many
   * entries. `earlier` is the last entry of the key that the same batch has made, which is not live yet.
   */
  readonly make: (live: KeyEntries, at: WriterStamp, earlier?: Entry) => Entry | undefined;
  /**
   * @internal Writes of one key that have this share an entry: the first in a batch makes it, and the others amend it instead. The entry
   * must keep its size. Throws a `CoterieError` to refuse only this write.
   */
  readonly amend?: (entry: Entry) => Entry;
  /** Runs inside the transaction if the entry is written, so that rows of a feature are committed together with it. */
  readonly onAccepted?: () => void;
};

export type Write = Entry | DeferredWrite;

export function isDeferred(write: Write): write is DeferredWrite {
  return "make" in write;
}

/** @internal True if a batch can have several such writes of one key. */
export function allowsDuplicates(write: Write): boolean {
  if (isDeferred(write) && write.amend !== undefined) return true;
  return write.class === mergeClasses.appendOnly && !(isDeferred(write) && write.alone === true);
}

/** @internal */
export function keyIdOf(write: Write): string {
  return `${write.class} ${write.type} ${write.key}`;
}

/** @internal */
export function reservesStamp(write: Write): boolean {
  return isDeferred(write) && write.reservesStamp === true;
}

/** @internal */
export function redactedBy(write: Write | undefined): WriterStamp | undefined {
  return write !== undefined && isDeferred(write) ? write.redacts : undefined;
}

/** @internal Writes share a batch only with their like, since they may get another writer: run-writer.ts and start-writer.ts. */
export type WriterKind = "lasting" | "run" | "start" | number | `redaction ${string}`;

/** @internal */
export function writerKindOf(write: Write): WriterKind {
  const redacted = redactedBy(write);
  if (redacted) return `redaction ${redacted.writer.toHex()} ${redactionMs(redacted.stamp)}`;
  if (isDeferred(write) && write.usesRunWriter === true) return "run";
  if (isDeferred(write) && write.spareWriter !== undefined) return write.spareWriter;
  return write.class === mergeClasses.perWriter ? "start" : "lasting";
}

/** Writes to one namespace that get one signature. */
export type WriteBatch = {
  readonly namespace: string;
  readonly entries: readonly Write[];
  /** True to write all entries or none. */
  readonly atomic?: boolean;
};

/** Without a `budget`, no quota applies. */
export type WriteConditions = WriterStamp & { readonly budget: Budget | undefined };

export type ResolvedWrites = {
  readonly entries: readonly Entry[];
  /** Errors of refused writes, by index in the batch. */
  readonly refused: ReadonlyMap<number, CoterieError>;
  /** @internal The live entries of the registers, multi-values and records whose writes have read them. */
  readonly read: ReadonlyMap<Entry, readonly LiveEntry[]>;
};

/** Creates the entries of a batch. A `CoterieError` refuses only that write; other errors are rethrown. */
export function resolveWrites(
  store: StoreReader,
  { namespace, entries: writes, atomic = false }: WriteBatch,
  at: WriteConditions,
): ResolvedWrites {
  const budget = systemNamespaces.includes(namespace) ? undefined : at.budget;
  const entries: Entry[] = [];
  const accepted: DeferredWrite[] = [];
  const refused = new Map<number, CoterieError>();
  const read = new Map<Entry, readonly LiveEntry[]>();
  /** For each key that can occur again, the place of its last entry. */
  const places = new Map<string, number>();
  let bytes = 0;
  for (const [index, write] of writes.entries()) {
    try {
      const keyId = isDeferred(write) && allowsDuplicates(write) ? keyIdOf(write) : undefined;
      const place = keyId === undefined ? undefined : places.get(keyId);
      const earlier = place === undefined ? undefined : entries[place];
      if (isDeferred(write) && write.amend !== undefined && earlier !== undefined) {
        entries[place!] = write.amend(earlier);
        accepted.push(write);
        continue;
      }
      const entry = isDeferred(write)
        ? makeEntry(store, namespace, write, { at, earlier, read })
        : write;
      if (entry === undefined) continue;
      // The quota exempts checkpoints, as they normally replace more than they add.
      const charged = hasNewItems(entry, at.stamp) ? { ...entry, range: undefined } : entry;
      budget?.(charged, () => removesContent(store, namespace, write, entry));
      if (isDeferred(write)) bytes += encodeEntry(entry).length;
      if (bytes > deferredBytesMax && entries.length > 0) throw contentionError();
      if (keyId !== undefined) places.set(keyId, entries.length);
      entries.push(entry);
      if (isDeferred(write)) accepted.push(write);
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      refused.set(index, toCoterieError(error));
    }
  }
  if (atomic && refused.size > 0) return { entries: [], refused, read };
  for (const write of accepted) write.onAccepted?.();
  return { entries, refused, read };
}

/** The budget of a full disk. Like a quota, it does not apply to the system namespaces. */
export function onlyRemovals(quota: Budget, refusal: CoterieError): Budget {
  return (entry, isRemoval) => {
    if (!isRemoval()) throw refusal;
    quota(entry, isRemoval);
  };
}

/** A deletion of a key without a value only takes space. */
function removesContent(
  store: StoreReader,
  namespace: string,
  write: Write,
  entry: Entry,
): boolean {
  if (isDeferred(write) && write.onlyRemoves === true) return true;
  return entry.body === undefined && anyBody(liveEntries(store, keyRefOf(namespace, entry)));
}

/** Causal contexts can grow after a write was queued with an estimated size. This keeps the batch within its limit. */
const deferredBytesMax = limits.batchBytesMax / 2;

type BatchSoFar = {
  readonly at: WriterStamp;
  readonly earlier: Entry | undefined;
  readonly read: Map<Entry, readonly LiveEntry[]>;
};

function makeEntry(
  store: StoreReader,
  namespace: string,
  write: DeferredWrite,
  { at, earlier, read }: BatchSoFar,
): Entry | undefined {
  const keyRef = keyRefOf(namespace, write);
  // Writes of the other types need only the first of what may be very many entries.
  const readsAll = write.class <= mergeClasses.multiValue || write.type === recordType;
  let all: readonly LiveEntry[] | undefined;
  const live: KeyEntries = {
    [Symbol.iterator]: () =>
      readsAll ? (all ??= [...liveEntries(store, keyRef)]).values() : liveEntries(store, keyRef),
    select: (filter) => (all?.length === 0 ? [] : liveEntries(store, keyRef, filter)),
    restarts: () => readRestarts(store),
  };
  const entry = write.make(live, at, earlier);
  if (entry !== undefined && all !== undefined) read.set(entry, all);
  return entry;
}

/** Size of class, type, epoch, and the numbers and lengths of all fields, for `DeferredWrite.bytes`. */
export const entryOverheadBytesMax = 80;

/** Returns false for an entry that only deletes. */
export function hasBody({ isDeletion }: LiveEntry): boolean {
  return !isDeletion;
}

/** Returns true if a live entry has a body, so that the key is not deleted. */
export function anyBody(live: Iterable<LiveEntry>): boolean {
  for (const row of live) if (hasBody(row)) return true;
  return false;
}

/** Writes an entry unless its key has a value by then, for example from another member. */
export function writeIfAbsent(entry: Entry): DeferredWrite {
  const { class: entryClass, type, key } = entry;
  const make: DeferredWrite["make"] = (live) => (anyBody(live) ? undefined : entry);
  return { class: entryClass, type, key, bytes: entryBytesUpperBound(entry), make };
}

/** Returns the epoch of a key, which all its live entries have; 0 if there are none. */
export function epochOf(live: Iterable<LiveEntry>): bigint {
  for (const { encoded } of live) return decodeEntry(encoded).epoch ?? 0n;
  return 0n;
}

/** Returns the epoch for an entry, where 0 is absent. */
export function epochField(epoch: bigint): bigint | undefined {
  return epoch === 0n ? undefined : epoch;
}

function contentionError(): CoterieError {
  return new CoterieError("OVERLOADED", "too many concurrent writes to the same keys", {
    hint: "try again",
  });
}
