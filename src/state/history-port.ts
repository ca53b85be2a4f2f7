/**
 * All that the state tells the history, which lies above it (src/history). Every method but `onSweep` runs inside the transaction of the
 * change, so what the history keeps is committed with that change. A deletion on a full disk is not reported to it.
 */
import type { StoreWriter } from "../core/ports.ts";
import type { VerifiedBundle } from "./format/bundle.ts";
import type { Entry } from "./format/entry.ts";
import type { VersionedEntry } from "./merge.ts";
import type { ApplyResult, Arrival } from "./storage/live-entries-writer.ts";
import type { LiveEntry } from "./storage/live-entries.ts";
import type { Sweep } from "./storage/sweep-rows.ts";
import type { KeyRef } from "./storage/tables.ts";
import type { WriterStamp } from "./write.ts";

export type HistoryPort = {
  /** Adds to a local entry what it replaces, before it is signed. `live` are the key's entries, if the caller has read them. */
  annotate(
    tx: StoreWriter,
    namespace: string,
    entry: Entry,
    at: WriterStamp,
    live?: readonly LiveEntry[],
  ): Entry;
  /** An entry has become live. The entries that it supersedes can still be read. */
  onArrival(tx: StoreWriter, arrival: Arrival): void;
  /** A peer's bundle was applied. `fetchedMs` is the time now, for a bundle that may be old. */
  onReceived(
    tx: StoreWriter,
    bundle: VerifiedBundle,
    result: ApplyResult,
    fetchedMs?: number,
  ): void;
  /** A deletion was collected; see storage/deletions.ts. */
  onCollected(tx: StoreWriter, deletion: VersionedEntry & { readonly keyRef: KeyRef }): void;
  /** This node's timestamps after `after` have moved; see author/unshared-writes.ts. */
  onMoved(tx: StoreWriter, keyRef: KeyRef, after: bigint, move: (stamp: bigint) => bigint): void;
  /** A sweep begins or resumes; see deletions/sweeper.ts. */
  onSweep(sweep: Sweep): SweepKeeper;
};

/** Keeps the entries that one sweep removes. */
export type SweepKeeper = {
  /** Runs before the first removal, and yields after each slice. */
  plan(slices: Iterable<readonly LiveEntry[]>): Generator<void>;
  keep(tx: StoreWriter, removed: readonly LiveEntry[]): void;
  complete(tx: StoreWriter): void;
};
