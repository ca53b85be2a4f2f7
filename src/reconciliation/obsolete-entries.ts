/**
 * Carries out the verdicts of verdict.ts. As the holder, a node drops the entries. As the witness, it leaves them out of what it
 * receives, and signs their deletions again, which also reaches the holders that do not know that they are stale.
 *
 * What is only presumed deleted is saved first. If anything fails, the entries stay where they are, and the next session finds them again.
 */
import { BackgroundTask } from "../core/background-task.ts";
import { bytesKey } from "../core/codec.ts";
import type { SlicedWork } from "../core/concurrency.ts";
import { authorBytes, peerIdOf } from "../core/ids.ts";
import { invariant } from "../core/invariant.ts";
import type { Clock, Log, PeerId, Store, SyncItem } from "../core/ports.ts";
import type { Sieve } from "../state/acceptance.ts";
import { BatchLogReader } from "../state/storage/batch-log.ts";
import type { VerifiedBundle } from "../state/format/bundle.ts";
import {
  archivedDeletion,
  joinContexts,
  lastArchivedStamp,
} from "../state/deletions/deletion-archive.ts";
import { isRecoverable } from "../state/deletions/recoverable.ts";
import { isCollectable, readHorizon } from "../state/storage/deletions.ts";
import { decodeEntry, entryBytesUpperBound } from "../state/format/entry.ts";
import { supersedesEntry } from "../state/merge.ts";
import { compareWithLive } from "../state/storage/live-entries.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import { locate } from "../state/storage/range-index.ts";
import type { State } from "../state/state.ts";
import {
  entryKey,
  type EntryLocator,
  fromDescendingTimestamp,
  keyRefOf,
} from "../state/storage/tables.ts";
import { vouchesFor, vouchingOf } from "../state/deletions/version-vector.ts";
import type { DeferredWrite, WriterStamp } from "../state/write.ts";
import type { LastSync } from "./last-sync.ts";
import { syncLimits } from "./limits.ts";
import {
  caseOf,
  deletionOf,
  type JudgedEntry,
  mayHaveMissed,
  type Verdict,
  verdicts,
  type Witness,
} from "./verdict.ts";

/** Resolves when the values are on disk, in a form that the user can restore them from. */
export type SaveDropped = (values: readonly JudgedEntry[]) => Promise<void>;

export type ObsoleteDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly store: Store;
  readonly state: State;
  readonly replication: Pick<Replication, "write">;
  readonly saveDropped: SaveDropped;
  readonly mayWrite?: () => boolean;
  /**
   * For a node that may not write: sends the peer the signed deletion of a value. If that returns false, the node takes the value in,
   * and passes it on to one that may.
   */
  readonly handBack?: (peer: PeerId, value: JudgedEntry) => boolean;
  /** Asks for a session with the peer, which may end equal now. */
  readonly reconcile: (peer: PeerId) => void;
};

type HeldEntry = JudgedEntry & { readonly locator: EntryLocator };
type ReceivedEntry = JudgedEntry & { readonly index: number };
type Refused = ReceivedEntry & { readonly verdict: Verdict; readonly from: PeerId };

/** Some milliseconds of work. */
const entriesPerSlice = 128;

export class ObsoleteEntries {
  readonly #deps: ObsoleteDeps;
  /** Entries of this store that wait to be dropped, by shard. */
  readonly #held = new Map<
    string,
    { readonly items: readonly SyncItem[]; readonly peer: PeerId }
  >();
  /** Received entries that wait for their deletions, by hash. */
  readonly #refused = new Map<string, Refused>();
  #refusedBytes = 0;
  readonly #task: BackgroundTask;

  constructor(deps: ObsoleteDeps) {
    this.#deps = deps;
    this.#task = new BackgroundTask(deps, {
      failure: "could not remove values that were deleted",
      work: () => this.#work(),
    });
  }

  stop(): void {
    void this.#task.stop();
  }

  /** As the holder: returns those of the items that are presumed deleted. The peer lacks all of them. */
  *find(
    shard: string,
    items: readonly SyncItem[],
    { horizon, versions }: { readonly horizon: bigint; readonly versions: readonly WriterStamp[] },
    holder: LastSync,
  ): SlicedWork<SyncItem[]> {
    if (items.length === 0) return [];
    const vouches = vouchingOf(versions);
    const found: SyncItem[] = [];
    for (let from = 0; from < items.length; from += entriesPerSlice) {
      if (from > 0) yield;
      const batches = new BatchLogReader(this.#deps.store);
      for (const item of items.slice(from, from + entriesPerSlice)) {
        const held = this.#read(batches, shard, item);
        if (held === undefined) continue;
        const witness = {
          horizon,
          vouches: vouches(held),
        };
        if (this.#verdictOn(held, witness, holder) !== "keep") found.push(item);
      }
    }
    return found;
  }

  /** Call this with what `find` returned, once the peer's entries have arrived. Those that they replaced are gone by then. */
  drop(shard: string, items: readonly SyncItem[], peer: PeerId): void {
    if (items.length === 0) return;
    this.#held.set(shard, { items, peer });
    this.#task.within(0);
  }

  /** As the witness: returns what lets only those entries of a peer through that are neither deleted nor collected. */
  sieve(from: PeerId, holder: LastSync): Sieve {
    const { store, state, handBack } = this.#deps;
    return (bundle) => {
      const horizon = readHorizon(store);
      if (bundle.header.stamp >= horizon) return bundle.entries;
      const mayKnow = mayHaveMissed(holder, horizon) || lastArchivedStamp(store) !== undefined;
      if (!mayKnow) return bundle.entries;
      return bundle.entries.filter(({ entry, hash, index }) => {
        const { header, writer } = bundle;
        const received = { namespace: header.namespace, stamp: header.stamp, writer };
        const judged = { ...received, entry, hash, index };
        if (isCollectable(entry)) return this.#compare(judged) === "newer";
        const verdict = this.#judge(judged, horizon, holder);
        if (verdict === "keep") return true;
        if (!this.#mayDelete(bundle)) return handBack?.(from, judged) !== true;
        // Without room, the difference lasts until the holder drops the entry or a witness can sign.
        if (state.quota.hasRoomToDeleteAgain(this.#self))
          this.#refuse({ ...judged, verdict, from });
        return false;
      });
    };
  }

  #judge(received: ReceivedEntry, horizon: bigint, holder: LastSync): Verdict {
    const { store } = this.#deps;
    // The entry's deletion is compared, since it would also remove the writer's earlier values, such as the same write with a
    // corrected timestamp. Whatever covers the entry covers that deletion too.
    const entry = deletionOf(received) ?? received.entry;
    const comparison = this.#compare({ ...received, entry });
    if (comparison === "covered") return "keep"; // and the merge ignores it
    const witness = {
      horizon,
      vouches: vouchesFor(store, received),
      archived: archivedDeletion(store, keyRefOf(received.namespace, received.entry)),
      hasOlder: comparison === "newer",
    };
    return this.#verdictOn(received, witness, holder);
  }

  #verdictOn(judged: JudgedEntry, witness: Witness, holder: LastSync): Verdict {
    const verdictCase = caseOf(judged, witness, holder);
    this.#deps.log.trace("judged an old entry", { namespace: judged.namespace, verdictCase });
    return verdicts[verdictCase];
  }

  #compare(received: ReceivedEntry): ReturnType<typeof compareWithLive> {
    const keyRef = keyRefOf(received.namespace, received.entry);
    const key = entryKey({ ...received, keyRef, range: received.entry.range });
    return compareWithLive(this.#deps.store, keyRef, { ...received, key });
  }

  /** In `sys`, only the author may delete an entry, and does so when the entry reaches it. */
  #mayDelete({ header }: VerifiedBundle): boolean {
    if (this.#deps.mayWrite?.() === false) return false;
    return header.namespace !== "sys" || peerIdOf(header.author) === peerIdOf(this.#self);
  }

  get #self(): Uint8Array {
    return this.#deps.state.author.writer.subarray(0, authorBytes);
  }

  #refuse(refused: Refused): void {
    const name = bytesKey(refused.hash);
    if (this.#refused.has(name) || this.#refusedBytes >= syncLimits.obsoleteBytesMax) return;
    this.#refused.set(name, refused);
    this.#refusedBytes += entryBytesUpperBound(refused.entry);
    this.#task.within(0);
  }

  async #work(): Promise<void> {
    const [shard] = this.#held.keys();
    if (shard === undefined && this.#refused.size === 0) return;
    void this.#task.run(); // The next run does the rest, even if this one fails.
    await (shard === undefined ? this.#deleteRefused() : this.#dropShard(shard));
  }

  async #dropShard(shard: string): Promise<void> {
    const { clock, state, reconcile } = this.#deps;
    const { items, peer } = this.#held.get(shard)!;
    this.#held.delete(shard);
    for (const part of this.#parts(shard, items)) {
      invariant(part.every(isRecoverable), "only values that the user can restore are dropped");
      await this.#save(part);
      for (let from = 0; from < part.length; from += entriesPerSlice) {
        await clock.sleep(0);
        if (this.#task.signal.aborted) return;
        const locators = part.slice(from, from + entriesPerSlice).map(({ locator }) => locator);
        state.remove(locators, true);
      }
    }
    reconcile(peer);
  }

  /** Yields the entries that are still here, in parts that are saved with one flush. */
  *#parts(shard: string, items: readonly SyncItem[]): Generator<HeldEntry[]> {
    for (let at = 0; at < items.length;) {
      const batches = new BatchLogReader(this.#deps.store);
      const part: HeldEntry[] = [];
      for (let bytes = 0; at < items.length && bytes < syncLimits.obsoletePartBytes; at++) {
        const held = this.#read(batches, shard, items[at]!);
        if (held === undefined) continue;
        part.push(held);
        bytes += entryBytesUpperBound(held.entry);
      }
      yield part;
    }
  }

  #read(batches: BatchLogReader, shard: string, item: SyncItem): HeldEntry | undefined {
    const locator = locate(this.#deps.store, shard, item);
    const batch = locator && batches.get(locator.batchNumber);
    const encoded = locator && batch?.entry(locator.index);
    if (locator === undefined || batch === undefined || encoded === undefined) return undefined;
    const { namespace, writer } = batch;
    const stamp = fromDescendingTimestamp(item.ts);
    return { namespace, writer, stamp, entry: decodeEntry(encoded), hash: item.id, locator };
  }

  async #deleteRefused(): Promise<void> {
    const all = [...this.#refused.values()];
    this.#refused.clear();
    this.#refusedBytes = 0;
    const refused = all.filter((one) => this.#compare(one) !== "covered");
    const { deleted = [], presumed = [] } = Object.groupBy(refused, ({ verdict }) => verdict);
    await this.#deleteAgain(deleted); // These need no copy, so they must not wait for room to save one.
    await this.#save(presumed);
    await this.#deleteAgain(presumed);
  }

  async #deleteAgain(refused: readonly Refused[]): Promise<void> {
    const { replication, reconcile } = this.#deps;
    for (const [namespace, entries] of Map.groupBy(refused, (one) => one.namespace))
      await replication.write(
        namespace,
        entries.map((one) => this.#deletionWrite(one)),
      );
    for (const peer of new Set(refused.map(({ from }) => from))) reconcile(peer);
  }

  /**
   * Another witness may have been first. The deletion also covers all that the archived one did, so that the holder never has a mix of
   * concurrent values that no node had before.
   */
  #deletionWrite(refused: ReceivedEntry): DeferredWrite {
    const archived = archivedDeletion(this.#deps.store, keyRefOf(refused.namespace, refused.entry));
    const context = joinContexts(refused.entry.context ?? [], archived?.entry.context ?? []);
    const deletion =
      deletionOf({ ...refused, entry: { ...refused.entry, context } }) ?? deletionOf(refused)!;
    const { class: entryClass, type, key } = deletion;
    const lastSeen = context.reduce(
      (last, { stamp }) => (stamp > last ? stamp : last),
      refused.stamp,
    );
    const make: DeferredWrite["make"] = (_, at) => {
      if (at.stamp <= lastSeen || this.#compare(refused) === "covered") return undefined;
      const nextWrite = { ...refused, stamp: lastSeen + 1n };
      invariant(
        !supersedesEntry({ ...refused, ...at, entry: deletion }, nextWrite),
        "a deletion that is signed again spares later writes",
      );
      return deletion;
    };
    const bytes = entryBytesUpperBound(deletion);
    return { class: entryClass, type, key, bytes, make, onlyRemoves: true };
  }

  async #save(values: readonly JudgedEntry[]): Promise<void> {
    if (values.length === 0) return;
    await this.#deps.saveDropped(values);
    const fields = { values: values.length };
    this.#deps.log.info("saved and dropped values that other members had deleted", fields);
  }
}
