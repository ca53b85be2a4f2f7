/**
 * Nodes that were away for so long that they may have missed deletions, which the others have collected since
 * (state/deletions.ts).
 *
 * A node remembers when its state was last equal to that of the network. After half a grace period without that, it is
 * *outdated*: the others may have collected deletions that it never received. An outdated node does not let others fetch
 * its entries. It opens the sessions itself, and for each of its entries that the other node lacks, it decides by the
 * version vector of that node:
 *
 *  1. The other node has taken in the entry before, so it was deleted there: remove it here.
 *  2. Otherwise the entry was never sent. Send it; but write an old deletion again, so that it lives for a whole grace
 *     period. That waits for the next session, which shows whether the others have written the key since.
 *
 * Only an outdated node removes entries because of what another one says, so a hostile member cannot make connected members
 * delete anything that way. Outdated nodes exchange everything among themselves until they meet a recent one. They are recent
 * again after a sixth of a grace period: then they are the network.
 */
import { equals } from "uint8arrays/equals";
import { bytesKey, compareBytes, BinaryReader, BinaryWriter } from "../core/codec.ts";
import type { SlicedWork } from "../core/concurrency.ts";
import { authorBytes, writerBytes } from "../core/ids.ts";
import { type CoterieError, toCoterieError } from "../core/errors.ts";
import type { Log, PeerId, Store, SyncItem } from "../core/ports.ts";
import { BatchLogReader } from "../state/batch-log.ts";
import { decodeEntry, type Entry, entryBytesUpperBound, mergeClasses } from "../state/entry.ts";
import {
  expiredDeletions,
  isCollectable,
  latestHorizon,
  moveHorizon,
  readHorizon,
} from "../state/deletions.ts";
import { timestampAt } from "../state/hybrid-clock.ts";
import type { Replication } from "../state/local-writes.ts";
import { metaKeys } from "../state/metadata.ts";
import { locate } from "../state/range-index.ts";
import type { State } from "../state/state.ts";
import { type EntryLocator, fromDescendingTimestamp } from "../state/tables.ts";
import { VersionVector } from "../state/version-vector.ts";
import type { DeferredWrite, WriterStamp } from "../state/write.ts";
import { syncLimits } from "./limits.ts";
import { VersionExchange } from "./version-exchange.ts";

/** What a node says about its state in the hello of a session. */
export type StateRecency = {
  /** When the state was last equal to that of the network, in Unix milliseconds; 0 if it was never compared. */
  readonly equalMs: number;
  readonly outdated: boolean;
  /** Deletions before this timestamp were collected. */
  readonly horizon: bigint;
  /** A part of the version vector, ascending by writer. */
  readonly versions: readonly WriterStamp[];
};

/** If `isWhole`, the peer has sent its whole version vector, which follows the hello's part in `versions`. */
export type PeerRecency = StateRecency & { readonly isWhole: boolean };

export const unknownRecency: StateRecency = {
  equalMs: 0,
  outdated: false,
  horizon: 0n,
  versions: [],
};

type RecencyDeps = {
  readonly log: Log;
  readonly store: Store;
  readonly state: State;
  readonly replication: Pick<Replication, "write">;
  readonly gracePeriodMs: () => number;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

/** Every so many hellos list as many writers as fit, others a few. */
const hellosPerLongList = 16;
const shortListVersions = 16;
/** A node that is seldom online learns too little from hellos, so each fetches a whole vector this often. */
const vectorsPerGracePeriod = 30;
/** `equalMs` is saved when it has changed by this part of the grace period. */
const savedPerGracePeriod = 1_000;
const takeOverSlice = 128;
const takenOver = "this node was offline for a long time; removed what other members had deleted";
/** Some milliseconds of work. Others are collected in the background. */
const collectedAtOnce = 256;

export class Recency {
  readonly #deps: RecencyDeps;
  readonly #versions: VersionVector;
  readonly #exchange: VersionExchange;
  #equalMs = 0;
  #savedMs = 0;
  /** Since when this node has met only outdated ones; 0 if it is not outdated. */
  #aloneSinceMs = 0;
  /** When this node, outdated, last met a recent one. */
  #metRecentMs = 0;
  #hellos = 0;
  /** When this node last merged the whole vector of a recent one. */
  #wholeVectorMs = 0;
  /** Since when this node, outdated, has kept back entries; see `#awaitsWholeVector`. */
  #undecidedSinceMs: number | undefined;
  /** Hashes of old deletions that were never sent, found by earlier sessions. */
  readonly #unsentDeletions = new Set<string>();

  constructor(deps: RecencyDeps) {
    this.#deps = deps;
    this.#versions = new VersionVector(deps.store, () => ({
      writer: deps.state.writer,
      hasUnshared: deps.state.unshared.exist,
    }));
    this.#exchange = new VersionExchange(this.#versions);
    const row = deps.store.get(metaKeys.recency);
    if (row === undefined) return;
    const reader = new BinaryReader(row);
    this.#equalMs = this.#savedMs = Number(reader.u64());
    this.#aloneSinceMs = Number(reader.u64());
  }

  isOutdated(wallMs: number): boolean {
    return this.#equalMs > 0 && wallMs - this.#equalMs > this.#deps.gracePeriodMs() / 2;
  }

  /** What to say in a hello. `to`: the hello that this one answers. */
  describe(
    wallMs: number,
    to?: StateRecency & { readonly peer: PeerId },
  ): StateRecency & { readonly wantsVector: boolean } {
    const { store, gracePeriodMs } = this.#deps;
    const own = { equalMs: this.#equalMs, outdated: this.isOutdated(wallMs) };
    const isTurn = this.#hellos++ % hellosPerLongList === 0;
    const isLong = isTurn || own.outdated || (to !== undefined && !isRecent(to));
    const limit = isLong ? syncLimits.syncVersionsMax : shortListVersions;
    const isDue = Math.abs(wallMs - this.#wholeVectorMs) > gracePeriodMs() / vectorsPerGracePeriod;
    return {
      ...own,
      horizon: readHorizon(store),
      versions: this.#exchange.forHello(limit, to?.peer),
      wantsVector: !isRecent(own) || (isTurn && isDue),
    };
  }

  /** See `VersionExchange.pages`. */
  versionPages(): WriterStamp[][] {
    return this.#exchange.pages();
  }

  /** See `VersionExchange.admit`. */
  admit(peer: PeerId, bundle: Uint8Array): boolean {
    return this.#exchange.admit(peer, bundle, readHorizon(this.#deps.store));
  }

  /** Collects what the peer has collected, so that both states are compared without it. */
  followHorizon({ outdated, horizon }: StateRecency, wallMs: number): void {
    const { store, state, gracePeriodMs } = this.#deps;
    const latest = latestHorizon(wallMs, gracePeriodMs());
    const isAhead = horizon > readHorizon(store) && horizon <= latest;
    if (!isAhead || outdated || this.isOutdated(wallMs)) return;
    this.#tryWrite(() => {
      moveHorizon(store, horizon, latest);
      state.remove(expiredDeletions(store, collectedAtOnce));
    });
  }

  /** Returns true if the peer is recent and this node is not, so that entries must be compared by `takeOver`. */
  isBehind(theirs: StateRecency, wallMs: number): boolean {
    // what a new node gets from an outdated one is as old; with a time ahead, this one would never be outdated
    if (this.#equalMs === 0 && theirs.outdated) {
      this.#save(Math.min(theirs.equalMs, Math.floor(wallMs)), 0);
      // and it would never be equal to that one while it refused its old deletions
      const { store } = this.#deps;
      if (theirs.horizon < readHorizon(store))
        this.#tryWrite(() => moveHorizon(store, theirs.horizon, theirs.horizon));
    }
    const isBehind = this.isOutdated(wallMs) && isRecent(theirs);
    if (isBehind) this.#metRecentMs = wallMs;
    return isBehind;
  }

  /** Outdated nodes exchange everything, unless this one can take over the state of a recent one. */
  mayMergeOutdated(wallMs: number): boolean {
    const hasMetRecent = wallMs - this.#metRecentMs < this.#deps.gracePeriodMs() / 6;
    return this.isOutdated(wallMs) && !hasMetRecent;
  }

  /** Call this when both states were equal up to the timestamp `upTo`, at the earlier of both wall clocks. */
  onEqual(theirs: PeerRecency, upTo: bigint, wallMs: number): void {
    this.#tryWrite(() => {
      this.#versions.merge(theirs.versions, upTo);
      if (theirs.isWhole && isRecent(theirs)) this.#wholeVectorMs = wallMs;
    });
    const isNetwork = !this.isOutdated(wallMs) || isRecent(theirs);
    const aloneSinceMs = this.#aloneSinceMs || wallMs;
    const gracePeriodMs = this.#deps.gracePeriodMs();
    if (!isNetwork && wallMs - aloneSinceMs < gracePeriodMs / 6) {
      if (this.#aloneSinceMs === 0) this.#save(this.#equalMs, aloneSinceMs);
      return;
    }
    this.#unsentDeletions.clear();
    this.#undecidedSinceMs = undefined;
    this.#equalMs = Math.max(this.#equalMs, wallMs);
    const isDue = this.#equalMs - this.#savedMs > gracePeriodMs / savedPerGracePeriod;
    if (isDue || this.#aloneSinceMs > 0) this.#save(this.#equalMs, 0);
  }

  /** Call this at the end of a session, in which this node received all that the peer had, with what `takeOver` found. */
  onTakenOver(unsentDeletions: ReadonlySet<string>): void {
    for (const hash of unsentDeletions) this.#unsentDeletions.add(hash);
  }

  /**
   * Decides about entries that a recent peer lacks. Returns those to send, and adds the hashes of old deletions that were
   * never sent to `found`.
   */
  *takeOver(
    shard: string,
    items: readonly SyncItem[],
    found: Set<string>,
    peer: PeerRecency,
    wallMs: number,
  ): SlicedWork<SyncItem[]> {
    if (items.length === 0) return [];
    const theirs = new Map(peer.versions.map(({ writer, stamp }) => [bytesKey(writer), stamp]));
    const undecidedBefore = this.#awaitsWholeVector(peer, wallMs) ? peer.horizon : 0n;
    const rewriteBefore = timestampAt(wallMs - this.#deps.gracePeriodMs() / 2);
    const unsent: SyncItem[] = [];
    let removed = 0;
    for (let from = 0; from < items.length; from += takeOverSlice) {
      if (from > 0) yield;
      const batches = new BatchLogReader(this.#deps.store);
      const obsolete: EntryLocator[] = [];
      for (const item of items.slice(from, from + takeOverSlice)) {
        const locator = locate(this.#deps.store, shard, item);
        const batch = locator && batches.get(locator.batchNumber);
        const encoded = locator && batch?.entry(locator.index);
        if (locator === undefined || batch === undefined || encoded === undefined) continue;
        const stamp = fromDescendingTimestamp(item.ts);
        const { namespace, writer } = batch;
        const entry = decodeEntry(encoded);
        const isOldDeletion = isCollectable(entry) && stamp < rewriteBefore;
        if (stamp < undecidedBefore && !theirs.has(bytesKey(writer))) continue;
        if (stamp <= (theirs.get(bytesKey(writer)) ?? -1n)) obsolete.push(locator);
        else if (!isOldDeletion) unsent.push(item);
        else if (namespace === "sys" && !this.#isOwn(writer)) obsolete.push(locator);
        else if (this.#unsentDeletions.has(bytesKey(item.id))) {
          void this.#rewrite(namespace, entry, { writer, stamp }, item.id, locator);
        } else found.add(bytesKey(item.id));
      }
      removed += this.#deps.state.remove(obsolete, true);
    }
    if (removed > 0) this.#deps.log.info(takenOver, { shard, removed, sent: unsent.length });
    return unsent;
  }

  /**
   * A released peer cuts off its vector, so another neighbour should decide about the other writers. If none does in time,
   * their entries are sent: a value that returns is better than one that is lost.
   */
  #awaitsWholeVector({ isWhole, versions }: PeerRecency, wallMs: number): boolean {
    if (isWhole || versions.length < syncLimits.syncVersionsMax) return false;
    this.#undecidedSinceMs ??= wallMs;
    return Math.abs(wallMs - this.#undecidedSinceMs) < syncLimits.syncUndecidedMsMax;
  }

  /** In namespace `sys`, only the author of an entry may delete it. */
  #isOwn(writer: Uint8Array): boolean {
    const own = this.#deps.state.writer.subarray(0, authorBytes);
    return equals(writer.subarray(0, authorBytes), own);
  }

  /** Writes a deletion with a new timestamp, unless it is overwritten by then. */
  async #rewrite(
    namespace: string,
    entry: Entry,
    version: WriterStamp,
    hash: Uint8Array,
    locator: EntryLocator,
  ): Promise<void> {
    const { class: entryClass, type, key } = entry;
    const make: DeferredWrite["make"] = (live) => {
      for (const row of live) if (equals(row.hash, hash)) return deletionAfter(entry, version);
      return undefined;
    };
    const bytes = entryBytesUpperBound(entry) + writerBytes + 8;
    const { replication, state, log } = this.#deps;
    try {
      await replication.write(namespace, [{ class: entryClass, type, key, bytes, make }]);
      state.remove([locator]);
    } catch (error) {
      // tried again in the next session
      log.debug("a deletion was not written again", { reason: toCoterieError(error).message });
    }
  }

  #save(equalMs: number, aloneSinceMs: number): void {
    this.#equalMs = this.#savedMs = equalMs;
    this.#aloneSinceMs = aloneSinceMs;
    this.#tryWrite(() => saveRecency(this.#deps.store, equalMs, aloneSinceMs));
  }

  /** A node whose disk is full still sends its entries, so a session goes on without these writes. */
  #tryWrite(write: () => void): void {
    try {
      write();
    } catch (error) {
      this.#deps.onCommitResult(toCoterieError(error));
    }
  }
}

/** False for a node that is outdated or new. */
export function isRecent({
  equalMs,
  outdated,
}: Pick<StateRecency, "equalMs" | "outdated">): boolean {
  return !outdated && equalMs > 0;
}

/** `equalMs`: when the state in the store was that of the network; see `Recency`. */
export function saveRecency(store: Store, equalMs: number, aloneSinceMs = 0): void {
  const row = new BinaryWriter().u64(BigInt(equalMs)).u64(BigInt(aloneSinceMs)).finish();
  store.transaction((tx) => tx.put(metaKeys.recency, row));
}

/** The same deletion, which supersedes the one before and nothing that was written since. */
function deletionAfter(entry: Entry, { writer, stamp }: WriterStamp): Entry {
  if (entry.class === mergeClasses.lastWriterWins) {
    return { ...entry, epoch: entry.epoch ?? stamp };
  }
  if (entry.class !== mergeClasses.multiValue) return entry;
  const others = (entry.context ?? []).filter((seen) => !equals(seen.writer, writer));
  const context = [...others, { writer, stamp }].toSorted((a, b) =>
    compareBytes(a.writer, b.writer),
  );
  return { ...entry, context };
}
