/**
 * Keeps the public state equal to that of the neighbours. Each link has one of two runners: the whole state crosses *clear* links, and only
 * the *directory*, the part that untrusted members need, crosses *blind* ones, which have such a member at one end (trust/clearance.ts).
 *
 * It also owns what depends on the outcome of sessions: the first sync, the collection of deletions, and the handover of *leftovers*, the
 * user data that an untrusted member got under an earlier release.
 */
import type { CoterieError } from "../core/errors.ts";
import type { Identity } from "../core/identity.ts";
import { limits } from "../core/limits.ts";
import type { Net, PeerId, Store } from "../core/ports.ts";
import { DeletionCollector } from "../state/deletions/deletion-collector.ts";
import type { RecentBatches } from "../state/recent-batches.ts";
import type { State } from "../state/state.ts";
import { unlessReadOnly } from "../state/storage/metadata.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import type { Roster } from "../trust/roster.ts";
import { ranks } from "../trust/statement.ts";
import type { ClockCorrection } from "./clock-correction.ts";
import { Directory, type SessionDeps } from "./directory/directory.ts";
import { Handover } from "./directory/handover.ts";
import { leftoversOf } from "./directory/leftovers.ts";
import type { SessionReport } from "./effects.ts";
import { FirstSync } from "./first-sync.ts";
import type { LastSync } from "./last-sync.ts";
import { LocalReplica } from "./local-replica.ts";
import type { SaveDropped } from "./obsolete-entries.ts";
import { Recency } from "./recency.ts";
import { SyncRunner } from "./runner.ts";

type PublicSyncDeps = Pick<
  SessionDeps,
  "clock" | "random" | "log" | "metrics" | "verifyInPool" | "syncIntervalMs" | "penalize"
> & {
  readonly store: Store;
  readonly state: State;
  readonly net: Net;
  readonly identity: Identity;
  readonly clocks: ClockCorrection;
  readonly recentBatches: RecentBatches;
  readonly replication: Pick<Replication, "write">;
  readonly hasJoined?: boolean;
  readonly admission?: {
    readonly roster: Roster;
    readonly isAdmitted: boolean;
    readonly needsRoster: boolean;
    onRosterFetched(isWhole: boolean): void;
  };
  readonly members: {
    recentlyHeard(wallMs: number): ReturnType<SessionDeps["recentlyHeard"]>;
    recordHeard(peer: PeerId, ageMs: number, wallMs: number): void;
  };
  /** The private namespaces, which learn about clocks and the roster from these sessions. */
  readonly scopes: {
    onClockOffset(peer: PeerId, offsetMs: number): void;
    readonly remover: { onRosterFetched(): void };
  };
  readonly isClear: (peer: PeerId) => boolean;
  /** The members that a deletion waits for. */
  readonly awaitedMembers: () => readonly PeerId[];
  readonly gracePeriodMs: () => number;
  readonly saveDropped: SaveDropped;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

const inSyncPollMs = 20;
const firstRosterRetryMs = 1_000;

export class PublicSync {
  readonly firstSync: FirstSync;
  readonly handover: Handover;
  readonly #deps: PublicSyncDeps;
  readonly #whole: SyncRunner;
  readonly #directory: Directory;
  readonly #collector: DeletionCollector;
  readonly #recency: Recency;

  constructor(deps: PublicSyncDeps) {
    const { clock, clocks, members, state, store } = deps;
    this.#deps = deps;
    this.#collector = new DeletionCollector({
      ...deps,
      // An untrusted member cannot tell who has a deletion.
      mayCollect: () => !state.isUntrusted,
      isOutdated: (wallMs) => this.#recency.isOutdated(wallMs),
      onCollected: () => this.#announceSoon(),
    });
    this.#recency = new Recency({
      ...deps,
      collector: this.#collector,
      reconcile: (peer) => this.#whole.feed({ kind: "awaited", peer }),
    });
    this.firstSync = new FirstSync(deps);
    const replica = new LocalReplica(state, deps.onCommitResult, deps.recentBatches);
    const sessions = {
      ...deps,
      recentlyHeard: () => members.recentlyHeard(clock.wallMs()),
      isReady: () => clocks.isReady,
      onClockOffset: (peer, offsetMs, mayBeLate) => this.#onClockOffset(peer, offsetMs, mayBeLate),
      onRosterFetched: (peer) => this.#onRosterFetched(peer),
      onMemberHeard: (peer, ageMs) => members.recordHeard(peer, ageMs, clock.wallMs()),
    } satisfies SessionDeps;
    this.#directory = new Directory({
      ...sessions,
      whole: replica,
      isFilling: () => !this.firstSync.hasDirectory,
      onSessionEnded: (report) => this.#onDirectorySession(report),
      onHorizon: (horizon, wallMs) => this.#onDirectoryHorizon(horizon, wallMs),
    });
    this.#whole = new SyncRunner({
      ...sessions,
      net: this.#directory.clearNet,
      replica,
      recency: this.#recency,
      isFilling: () => this.firstSync.isFilling,
      onSessionEnded: (report) => this.#onSessionEnded(report),
    });
    this.handover = new Handover({
      store,
      replica,
      mayTake: () => this.#mayTakeLeftovers(),
      ingest: (bundles, from) =>
        replica.ingestAll(bundles, from, clock.wallMs(), this.#recency.sieveOfOld(from)),
      onTaken: () => {
        this.firstSync.finish();
        this.announce();
      },
    });
  }

  start(): void {
    this.#whole.start();
    this.#deps.admission?.roster.onChange(() => this.#directory.closeChangedLinks());
  }

  /** Call this once the members are known, since deletions wait for them. */
  startCollecting(): void {
    this.#collector.start();
  }

  stop(): void {
    this.#collector.stop();
    this.#recency.stop();
    this.#whole.stop();
    this.#directory.stop();
  }

  onPeer(peer: PeerId, up: boolean): void {
    if (!this.#directory.onPeer(peer, up)) this.#whole.feed({ kind: "peer", peer, up });
  }

  /** Call this after each change of the state. */
  onChange(keys: readonly KeyRef[]): void {
    this.#directory.onChange(keys);
  }

  /** Gossip from this neighbour has shown that a batch is missing here. */
  onMissedBatch(peer: PeerId): void {
    this.#whole.feed({ kind: "missedBatch", peer });
  }

  /** Tells the neighbours over clear links of a change that gossip has not spread. */
  announce(): void {
    this.#whole.feed({ kind: "changed" });
  }

  /** Opens a session with a neighbour, because somebody waits for it. */
  hurry(peer: PeerId): void {
    this.#runnerOf(peer).feed({ kind: "awaited", peer });
  }

  /** Opens sessions with some neighbours and tells all of them that the state changed. */
  reconcile(): void {
    for (const peer of this.#deps.net.connected().slice(0, 3)) {
      this.#runnerOf(peer).feed({ kind: "missedBatch", peer });
    }
    this.announce();
    this.#directory.announce();
  }

  /** Only the side that opens a session learns when the roster is complete, so a newcomer does not wait for the peer's. */
  fetchFirstRoster(peer: PeerId): void {
    const { admission, clock, net } = this.#deps;
    if (admission?.needsRoster !== true || !net.connected().includes(peer)) return;
    this.hurry(peer);
    clock.after(firstRosterRetryMs, () => this.fetchFirstRoster(peer));
  }

  /** See `Directory.exchange`. Unless it is urgent, an earlier session will do: one after each write would tell the peer when the user writes. */
  async exchangeDirectory(peer: PeerId, isUrgent: boolean, signal: AbortSignal): Promise<void> {
    if (isUrgent || this.outOfSyncForMs(peer) !== 0) await this.#directory.exchange(peer, signal);
  }

  status(): ReturnType<SyncRunner["status"]> {
    return this.#whole.status();
  }

  /** How long a neighbour has been out of sync: 0 if it is not, undefined if no session has shown it. */
  outOfSyncForMs(peer: PeerId): number | undefined {
    return this.#runnerOf(peer).outOfSyncForMs(peer);
  }

  /** See `Agreement.stuckForMs`. */
  stuckForMs(peer: PeerId): number {
    return this.#runnerOf(peer).stuckForMs(peer);
  }

  /** How long ago this node was last in sync with any neighbour; undefined if never. */
  inSyncAgoMs(): number | undefined {
    return this.#whole.inSyncAgoMs();
  }

  /** As `inSyncAgoMs`, but an equal directory counts too. That says nothing about user data. */
  inTouchAgoMs(): number | undefined {
    const times = [this.#whole, this.#directory.runner].flatMap(
      (each) => each?.inSyncAgoMs() ?? [],
    );
    return times.length === 0 ? undefined : Math.min(...times);
  }

  /** See `Recency.outdatedSince`. */
  outdatedSince(): LastSync | undefined {
    return this.#recency.outdatedSince(this.#deps.clock.wallMs());
  }

  /** See `Agreement.stalledForMs`. */
  stalledForMs(): number {
    return this.#whole.stalledForMs();
  }

  /** Resolves once the state, or only the directory, has equalled a neighbour's, or after `withinMs`. */
  async untilInSync(withinMs: number): Promise<void> {
    const { clock } = this.#deps;
    const endMs = clock.monotonicMs() + withinMs;
    while (this.inTouchAgoMs() === undefined && clock.monotonicMs() < endMs) {
      await clock.sleep(inSyncPollMs);
    }
  }

  #runnerOf(peer: PeerId): SyncRunner {
    return this.#directory.has(peer) ? this.#directory.runner! : this.#whole;
  }

  /** A session must not be fed in the turn in which it runs. */
  #announceSoon(): void {
    this.#deps.clock.after(0, () => this.announce());
  }

  #onClockOffset(peer: PeerId, offsetMs: number, mayBeLate: boolean): void {
    const { clock, clocks, scopes } = this.#deps;
    if (clocks.record(peer, offsetMs, mayBeLate))
      scopes.onClockOffset(peer, clocks.believedOffsets().get(peer)!);
    // The measurement was doubted, so another session compares the clocks again.
    else clock.after(0, () => this.#runnerOf(peer).feed({ kind: "missedBatch", peer }));
  }

  /** A node whose clock is behind quarantines the latest statements, so its roster may not be whole. */
  #onRosterFetched(peer: PeerId): void {
    const { admission, clocks, scopes } = this.#deps;
    const behindMs = clocks.offsets().get(peer);
    if (behindMs === undefined) return;
    const isWhole = behindMs <= limits.futureToleranceMs;
    admission?.onRosterFetched(isWhole);
    if (isWhole) scopes.remover.onRosterFetched();
  }

  #onSessionEnded(report: SessionReport): void {
    this.firstSync.onSessionEnded(report, this.#deps.clocks.offsets().get(report.peer) ?? 0);
  }

  #onDirectorySession(report: SessionReport): void {
    this.#onSessionEnded(report);
    if (report.received > 0) this.#announceSoon();
  }

  /**
   * Only an untrusted member follows a horizon that it hears over a blind link, so that none can make a trusted member collect a deletion.
   * It waits until its leftovers are gone, since a deletion among them may be the only record of it.
   */
  #onDirectoryHorizon(horizon: bigint, wallMs: number): void {
    const { state, store } = this.#deps;
    if (state.isUntrusted && leftoversOf(store).entries === 0)
      unlessReadOnly(() => this.#collector.follow(horizon, wallMs));
  }

  /** A node that recovers the network has nothing newer, and nobody else to ask. */
  #mayTakeLeftovers(): boolean {
    const { admission, identity } = this.#deps;
    return (
      !this.firstSync.isFilling || admission?.roster.hasRank(identity.peer, ranks.owner) === true
    );
  }
}
