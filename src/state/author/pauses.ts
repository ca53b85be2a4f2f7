/**
 * A *long pause* between two runs is how an old snapshot looks from the inside, so a store that starts after one takes a new writer id.
 * Under the old id, its second change to a file would claim to know all that id's versions up to the first, and replace forgotten ones.
 *
 * Each writer id takes room in counters and causal contexts for good, so each renewal lengthens the pause that counts as long. A laptop
 * that is off for 2.5 days every weekend renews after the first weekend (over 1 day) and the second (over 2), and then no more.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { writerBytes } from "../../core/ids.ts";
import type { Store, StoreReader } from "../../core/ports.ts";
import type { SignedHeader } from "../format/bundle.ts";
import { timestampMs } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";
import { unlessReadOnly } from "../storage/metadata.ts";
import { metaKey } from "../storage/tables.ts";

const runningKey = metaKey("running/1");
/** The current writer, the one that it replaced after a pause, and the store's latest timestamp then. */
const replacedKey = metaKey("running/1/replaced");
const notesPerLongPause = 4;

type WriterOwner = { readonly writer: Uint8Array; renewWriter(): void };
type Running = { readonly atMs: number; readonly renewals: number };

/** Call this at a start, before the first write. */
export function renewWriterAfterPause(
  store: Store,
  author: WriterOwner,
  lastStamp: bigint,
  wallMs: number,
): void {
  const { atMs, renewals } = readRunning(store);
  const lastMs = Math.max(atMs, timestampMs(lastStamp));
  if (lastMs === 0 || wallMs - lastMs <= (renewals + 1) * stateLimits.longPauseMs) return;
  unlessReadOnly(() => {
    const replaced = author.writer;
    author.renewWriter();
    const row = new BinaryWriter().bytes(author.writer).bytes(replaced).u64(lastStamp);
    store.transaction((tx) => tx.put(replacedKey, row.finish()));
    saveRunning(store, { atMs: wallMs, renewals: renewals + 1 });
  });
}

/** Call this now and then, so that an idle time is not taken for a pause. It seldom writes, and throws errors of the store. */
export function noteRunning(store: Store, wallMs: number): void {
  const { atMs, renewals } = readRunning(store);
  if (Math.abs(wallMs - atMs) > stateLimits.longPauseMs / notesPerLongPause)
    saveRunning(store, { atMs: wallMs, renewals });
}

/** True if the header was signed during the pause before the `current` writer, which proves that the pause was a rollback. */
export function isSignedDuringPause(
  store: StoreReader,
  current: Uint8Array,
  { header, writer }: SignedHeader,
): boolean {
  const row = store.get(replacedKey);
  if (row === undefined) return false;
  const reader = new BinaryReader(row);
  const successor = reader.bytes(writerBytes);
  const replaced = reader.bytes(writerBytes);
  return equals(successor, current) && equals(replaced, writer) && header.stamp > reader.u64();
}

function readRunning(store: StoreReader): Running {
  const row = store.get(runningKey);
  if (row === undefined) return { atMs: 0, renewals: 0 };
  const reader = new BinaryReader(row);
  return { atMs: reader.u48(), renewals: reader.u16() };
}

function saveRunning(store: Store, { atMs, renewals }: Running): void {
  const row = new BinaryWriter().u48(Math.floor(atMs)).u16(renewals).finish();
  store.transaction((tx) => tx.put(runningKey, row));
}
