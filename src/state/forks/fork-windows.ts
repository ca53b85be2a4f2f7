/**
 * Remembers when a member wrote without knowing its own earlier writes, so that a user can check the keys that it changed then.
 * A store keeps each member's latest window.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter, concatBytes } from "../../core/codec.ts";
import { writerBytes } from "../../core/ids.ts";
import type { StoreReader, StoreWriter } from "../../core/ports.ts";
import { readBatchRecord } from "../storage/batch-log.ts";
import { decodeEntry, type Entry } from "../format/entry.ts";
import { authorOfWriter } from "../format/fork-proof.ts";
import { itemsWithin } from "../storage/range-index.ts";
import { shardsOf } from "../storage/shards.ts";
import { descendingTimestamp, metaKey, prefixEnd } from "../storage/tables.ts";
import type { WriterStamp } from "../write.ts";

const windowPrefix = metaKey("forks/1/");

export type ForkWindow = {
  readonly writer: Uint8Array;
  /** The timestamp of the latest write that the writer is known to have forgotten. */
  readonly after: bigint;
  /** The timestamp at which the fork was noticed. */
  readonly until: bigint;
};

/** Opens a window after a forgotten write, or narrows the one that its writer has. */
export function noteForgotten(tx: StoreWriter, { writer, stamp }: WriterStamp, now: bigint): void {
  const known = windowOfAuthor(tx, writer);
  if (known !== undefined && known.after >= stamp) return;
  const until = known !== undefined && equals(known.writer, writer) ? known.until : now;
  tx.put(windowKey(writer), new BinaryWriter().bytes(writer).u64(stamp).u64(until).finish());
}

export function hasForkWindow(store: StoreReader, writer: Uint8Array): boolean {
  const known = windowOfAuthor(store, writer);
  return known !== undefined && equals(known.writer, writer);
}

export function forkWindows(store: StoreReader): ForkWindow[] {
  const rows = store.range({ from: windowPrefix, to: prefixEnd(windowPrefix) });
  return Array.from(rows, ({ value }) => decodeWindow(value));
}

export type WindowEntry = {
  readonly namespace: string;
  readonly writer: Uint8Array;
  readonly entry: Entry;
};

/** Yields the live entries of all writers in a window, the latest of each shard first. */
export function* entriesInWindow(store: StoreReader, window: ForkWindow): Generator<WindowEntry> {
  if (window.until <= window.after) return;
  const from = { ts: descendingTimestamp(window.until), id: new Uint8Array(0) };
  const to = { ts: descendingTimestamp(window.after), id: new Uint8Array(0) };
  for (const shard of shardsOf(store)) {
    for (const { batchNumber, index } of itemsWithin(store, shard, from, to)) {
      const record = readBatchRecord(store, batchNumber);
      if (record === undefined) continue;
      const { namespace, writer } = record;
      yield { namespace, writer, entry: decodeEntry(record.entry(index)!) };
    }
  }
}

function windowKey(writer: Uint8Array): Uint8Array {
  return concatBytes(windowPrefix, authorOfWriter(writer));
}

function windowOfAuthor(store: StoreReader, writer: Uint8Array): ForkWindow | undefined {
  const row = store.get(windowKey(writer));
  return row && decodeWindow(row);
}

function decodeWindow(row: Uint8Array): ForkWindow {
  const reader = new BinaryReader(row.slice());
  return { writer: reader.bytes(writerBytes), after: reader.u64(), until: reader.u64() };
}
