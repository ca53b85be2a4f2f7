/**
 * Keeps what a node knows about how current its state is, and gives each session what it needs to judge old entries (verdict.ts).
 *
 * A node remembers when it was last in sync. After half a grace period it is *outdated*, and only then does it drop entries on a peer's
 * word. Outdated nodes that are in sync only with each other stay so for a sixth of a grace period: then they are the network.
 */
import type { SlicedWork } from "../core/concurrency.ts";
import { type CoterieError, toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { PeerId, SyncItem } from "../core/ports.ts";
import type { Sieve } from "../state/acceptance.ts";
import { lastBatchNumber } from "../state/storage/batch-log.ts";
import { type Confirmation, noteConfirmation } from "../state/deletions/confirmations.ts";
import type { DeletionCollector } from "../state/deletions/deletion-collector.ts";
import { readHorizon } from "../state/storage/deletions.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import { VersionVector } from "../state/deletions/version-vector.ts";
import type { WriterStamp } from "../state/write.ts";
import {
  decodeLastSync,
  encodeLastSync,
  isStaleAt,
  type LastSync,
  laterSync,
  readRecency,
  type SavedRecency,
  saveRecency,
} from "./last-sync.ts";
import { type ObsoleteDeps, ObsoleteEntries } from "./obsolete-entries.ts";
import { mayHaveMissed } from "./verdict.ts";
import { VersionExchange } from "./version-exchange.ts";

/** What a node says about its state in the hello of a session. */
export type StateRecency = {
  /** When the state was last equal to that of the network: a `LastSync`, as it is sent. */
  readonly equalMs: number;
  /** Always sent as false. A hello with it is refused, since a sender on 0.4.0 would erase whatever the version vector covers. */
  readonly outdated: boolean;
  /** Deletions before this timestamp were collected. */
  readonly horizon: bigint;
  /** A part of the version vector, ascending by writer. */
  readonly versions: readonly WriterStamp[];
};

/** If `isWhole`, the peer has sent its whole version vector, which follows the hello's part in `versions`. */
export type PeerRecency = StateRecency & { readonly isWhole: boolean };

export const unknownRecency: StateRecency = {
  equalMs: encodeLastSync("never"),
  outdated: false,
  horizon: 0n,
  versions: [],
};

/** Lets the side that opened a session hold back its entries that the peer has deleted, and then drop them. */
export type CatchUp = {
  find(shard: string, items: readonly SyncItem[]): SlicedWork<SyncItem[]>;
  drop(shard: string, items: readonly SyncItem[]): void;
};

/** What a session asks about old entries. Scopes answer in their own way, see private-namespaces/scope-deletions.ts. */
export type SessionRecency = Omit<Recency, "stop" | "isOutdated" | "outdatedSince" | "sieveOfOld">;

type RecencyDeps = ObsoleteDeps & {
  readonly collector: Pick<DeletionCollector, "follow">;
  readonly gracePeriodMs: () => number;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

/** An idle node saves its last sync when that has changed by this part of the grace period. */
const savedPerGracePeriod = 1_000;

export class Recency {
  readonly #deps: RecencyDeps;
  readonly #versions: VersionVector;
  readonly #exchange: VersionExchange;
  readonly #obsolete: ObsoleteEntries;
  #own: SavedRecency;

  constructor(deps: RecencyDeps) {
    this.#deps = deps;
    this.#versions = new VersionVector(deps.store, () => deps.state.author.writer);
    this.#exchange = new VersionExchange(this.#versions, deps.gracePeriodMs);
    this.#obsolete = new ObsoleteEntries(deps);
    this.#own = readRecency(deps.store);
  }

  stop(): void {
    this.#obsolete.stop();
  }

  isOutdated(wallMs: number): boolean {
    return this.#isOld(this.#own.lastSync, wallMs);
  }

  /** When this node was last in sync with anybody, if that is long ago or unknown; otherwise undefined. */
  outdatedSince(wallMs: number): LastSync | undefined {
    const last = laterSync(this.#own.lastSync, this.#own.aloneSinceMs ?? "never");
    return this.#isOld(last, wallMs) ? last : undefined;
  }

  /** A peer's time is judged by this node's clock, since the peer's may have stood still. */
  #isOld(lastSync: LastSync, wallMs: number): boolean {
    return isStaleAt(lastSync, wallMs - this.#deps.gracePeriodMs() / 2);
  }

  /** Call this with each hello of a peer, before the states are compared. */
  onHello(_peer: PeerId, { equalMs, horizon }: StateRecency, wallMs: number): void {
    const lastSync = decodeLastSync(equalMs);
    this.#tryWrite(() => {
      this.#deps.collector.follow(horizon, wallMs);
      // What a new node gets from an outdated one is as old.
      if (this.#own.lastSync === "never" && this.#isOld(lastSync, wallMs)) this.#save({ lastSync });
    });
  }

  /** What to say in a hello. `answered` is the hello that this one answers. */
  describe(
    _peer: PeerId,
    wallMs: number,
    answered?: StateRecency,
  ): StateRecency & { readonly wantsVector: boolean } {
    const { lastSync } = this.#own;
    const isRecent = (last: LastSync): boolean => last !== "never" && !this.#isOld(last, wallMs);
    const needs = {
      own: !isRecent(lastSync),
      peer: !!answered && !isRecent(decodeLastSync(answered.equalMs)),
    };
    const { versions, wantsVector } = this.#exchange.forHello(wallMs, needs);
    return {
      equalMs: encodeLastSync(lastSync),
      outdated: false,
      horizon: readHorizon(this.#deps.store),
      versions,
      wantsVector,
    };
  }

  /** The whole version vector, for a peer that has asked for it. */
  versionPages(): WriterStamp[][] {
    return this.#exchange.pages();
  }

  /** True if this node has to open the session itself, since only that side can hold back entries. It is never true on both sides. */
  mustOpen(theirs: StateRecency, wallMs: number): boolean {
    const isOlder = encodeLastSync(this.#own.lastSync) < theirs.equalMs;
    return isOlder && this.#isBehind(theirs, wallMs);
  }

  #isBehind({ horizon }: StateRecency, wallMs: number): boolean {
    return this.isOutdated(wallMs) && mayHaveMissed(this.#own.lastSync, horizon);
  }

  /** Returns undefined unless this node may have missed deletions that the peer has collected. */
  catchUp(peer: PeerId, theirs: PeerRecency, wallMs: number): CatchUp | undefined {
    if (!this.#isBehind(theirs, wallMs)) return undefined;
    const { lastSync } = this.#own;
    return {
      find: (shard, items) => this.#obsolete.find(shard, items, theirs, lastSync),
      drop: (shard, items) => this.#obsolete.drop(shard, items, peer),
    };
  }

  /** See `ObsoleteEntries.sieve`. */
  sieve(peer: PeerId, theirs: StateRecency): Sieve {
    return this.#obsolete.sieve(peer, decodeLastSync(theirs.equalMs));
  }

  /** As `sieve`, for entries of unknown age. A new node that takes those in may have missed their deletions too. */
  sieveOfOld(peer: PeerId): Sieve {
    if (this.#own.lastSync === "never") this.#save({ lastSync: "unknown" });
    return this.#obsolete.sieve(peer, "unknown");
  }

  /** Read this before the states are compared; `onEqual` needs it. */
  get lastBatchNumber(): number {
    return lastBatchNumber(this.#deps.store);
  }

  /** Call this when both states were equal, as far as `compared` says. */
  onEqual(peer: PeerId, theirs: PeerRecency, compared: Confirmation, wallMs: number): void {
    const { store, gracePeriodMs } = this.#deps;
    this.#deps.state.author.onEqual(peer);
    const saved = readRecency(store);
    const own = (this.#own = this.#afterEqual(theirs, compared, wallMs));
    this.#tryWrite(() => {
      this.#versions.merge(theirs.versions, compared.stamp);
      if (theirs.isWhole) this.#exchange.onWholeVector(wallMs);
      const isNews = noteConfirmation(store, peer, compared, gracePeriodMs());
      const unsavedMs = encodeLastSync(own.lastSync) - encodeLastSync(saved.lastSync);
      const isDue = unsavedMs > gracePeriodMs() / savedPerGracePeriod;
      if (isNews || isDue || own.aloneSinceMs !== saved.aloneSinceMs) this.#save(own);
    });
  }

  #afterEqual(theirs: StateRecency, compared: Confirmation, wallMs: number): SavedRecency {
    const { lastSync, aloneSinceMs = wallMs } = this.#own;
    const latest = laterSync(lastSync, decodeLastSync(theirs.equalMs));
    const hasWaited = wallMs - aloneSinceMs >= this.#deps.gracePeriodMs() / 6;
    if (this.isOutdated(wallMs) && this.#isOld(latest, wallMs) && !hasWaited)
      return { lastSync: latest, aloneSinceMs };
    // The session left out what is ahead of the slower clock.
    const comparedMs = timestampMs(compared.stamp) - limits.futureToleranceMs;
    return { lastSync: laterSync(lastSync, comparedMs) };
  }

  #save(own: SavedRecency): void {
    this.#own = own;
    saveRecency(this.#deps.store, own);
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
