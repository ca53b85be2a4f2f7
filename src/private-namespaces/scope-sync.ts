/** Replicates one copy of a scope: its local writes, pushes to and from connected holders, and reconciliation with them. */
import type { CoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { PenaltyReason } from "../core/peer-penalties.ts";
import type { Clock, Log, Metrics, Net, PeerId, Random } from "../core/ports.ts";
import type { LocalBatch } from "../state/author/author.ts";
import type { AsyncVerifier } from "../state/format/header.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import { LocalWrites } from "../state/writes/local-writes.ts";
import { ClockCorrection } from "../reconciliation/clock-correction.ts";
import type { SessionReport } from "../reconciliation/effects.ts";
import { LocalReplica } from "../reconciliation/local-replica.ts";
import { SyncRunner } from "../reconciliation/runner.ts";
import { encodeScopeFrame, type Greeting, type Push, tagOf } from "./frames.ts";
import type { ScopeId } from "./genesis.ts";
import { HistoryTransfer } from "./history-transfer.ts";
import { scopeLimits } from "./limits.ts";
import type { Policy } from "./policy.ts";
import type { PushSource } from "./push-queue.ts";
import { Receipts } from "./flush-receipts.ts";
import type { ScopeChannel } from "./scope-channel.ts";
import type { ScopeCopy } from "./scope-copy.ts";
import { ScopeDeletions, type ScopeDeletionsDeps } from "./scope-deletions.ts";
import type { ScopeStreams, StreamEndpoint } from "./scope-streams.ts";

export type ScopeSyncDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly net: Pick<Net, "self" | "connected" | "roundTripMs">;
  readonly streams: ScopeStreams;
  readonly verifyInPool?: AsyncVerifier;
  readonly id: ScopeId;
  readonly policy: () => Policy | undefined;
  /** The clocks of the node's neighbours minus this one. */
  readonly clockOffsets: () => ReadonlyMap<PeerId, number>;
  /** @internal As for the public state, see clock-correction.ts. */
  readonly settledMs?: () => number | undefined;
  /** Mean time between sessions that nothing has asked for. */
  readonly idleIntervalMs: () => number;
  readonly penalize: (peer: PeerId, reason: PenaltyReason) => void;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
  /** Called when `isFilled` or `hasOrphans` may have become true. It must not act in the same turn. */
  readonly onProgress: () => void;
  /** @internal */
  readonly collection: Pick<ScopeDeletionsDeps, "members" | "gracePeriodMs" | "saveDropped">;
};

/** After a session that could not cover everything. */
const retryMs = 5_000;
/** Holders that one write waits for, one after the other. */
const secondHoldersMax = 3;

/** A batch that a ready writer did not take from this reader, and how often in a row. */
type Strikes = { readonly orphan: string; readonly count: number };

export class ScopeSync implements StreamEndpoint, PushSource {
  readonly copy: ScopeCopy;
  readonly writes: LocalWrites;
  readonly clocks: ClockCorrection;
  readonly runner: SyncRunner;
  readonly receipts: Receipts;
  /** @internal */
  readonly deletions: ScopeDeletions;
  /** Undefined if this node keeps no history. */
  readonly history: HistoryTransfer | undefined;
  /** True once it has fetched all that a ready writer had. Readers do not count: they cannot pass on a former writer's entries. */
  isFilled = false;
  /** When the last session began that ended with the same entries as a ready writer. */
  equalToWriterMs = Number.NEGATIVE_INFINITY;
  /** The holders whose entries this copy has had in full since the start. */
  readonly fetchedFrom = new Set<PeerId>();
  /** Set by `leave`. */
  isLeaving = false;
  readonly #deps: ScopeSyncDeps;
  readonly #replica: LocalReplica;
  /** Connected holders with access, each with a text that changes when a session could turn out differently. */
  readonly #neighbours = new Map<PeerId, string>();
  /** Have opened a session, and are no neighbours yet: they get pushes, so that they miss nothing just after joining. */
  readonly #newcomers = new Set<PeerId>();
  readonly #strikes = new Map<PeerId, Strikes>();
  readonly #retries = new Map<PeerId, () => void>();
  /** Batches of a sharded scope that wait for the receipt of a second holder. */
  readonly #unconfirmed = new Set<Promise<unknown>>();
  #isStopped = false;
  #acceptSession!: (channel: ScopeChannel) => void;

  constructor(deps: ScopeSyncDeps, copy: ScopeCopy) {
    const { log, net, streams } = deps;
    const { state, store } = copy;
    this.#deps = deps;
    this.copy = copy;
    state.author.onStart(deps.clock.wallMs());
    const shared = {
      ...deps,
      state,
      store,
      publish: (batch: LocalBatch) => this.#publish(batch),
      onCommitResult: (error: CoterieError | undefined) => {
        if (!this.#isStopped) deps.onCommitResult(error); // or it is about a closed store
      },
    };
    const debug: Log["debug"] = (...record) => log.debug(...record);
    this.clocks = new ClockCorrection({
      ...shared,
      log: { info: debug, warn: debug }, // the node reports a wrong clock
      unshared: state.author.unshared,
      reconcile: () => this.reconcile(),
    });
    this.writes = new LocalWrites({
      ...shared,
      writeTime: () => this.clocks.writeTime(),
      rollbackPeers: () => this.deletions.rollbackPeers(),
    });
    this.#replica = new LocalReplica(state, shared.onCommitResult);
    this.deletions = new ScopeDeletions({
      ...shared,
      ...deps.collection,
      copy,
      self: net.self,
      replication: this.writes,
      onCollected: () => this.neighbours.forEach((peer) => this.syncSoon(peer)),
      reconcile: (peer) => this.syncSoon(peer, 0),
      push: (peer, bundle) => {
        const informed = [tagOf(peer)];
        streams.push(
          peer,
          encodeScopeFrame({ kind: "push", scope: deps.id, informed, bundle }),
          this,
        );
        this.syncSoon(peer);
      },
    });
    this.runner = new SyncRunner({
      ...shared,
      net: {
        self: net.self,
        openSync: (peer, signal) => streams.openSession(peer, this, signal),
        onSync: (handler) => void (this.#acceptSession = handler),
      },
      replica: this.#replica,
      recency: this.deletions,
      syncIntervalMs: deps.idleIntervalMs,
      recentlyHeard: () => [],
      onMemberHeard: () => undefined,
      isReady: () => this.clocks.isReady,
      isFrozen: () => copy.isFrozen,
      onClockOffset: (...reading) => void this.clocks.record(...reading),
      onSessionEnded: (report, channel) => this.onSessionEnded(report, channel as ScopeChannel),
    });
    this.receipts = new Receipts({
      clock: deps.clock,
      mayGive: (peer) => {
        const stays = copy.isReady && !this.isLeaving && !this.#isStopped;
        return stays && this.mayWrite(peer) && this.mayWrite(net.self);
      },
      ingest: (bundle, from) => this.#ingest(bundle, from, this.neighbours.map(tagOf)),
      syncWith: (peer) => this.syncSoon(peer, 0),
      flushed: () => store.flushed(),
    });
    if (state.history.isOn) {
      this.history = new HistoryTransfer({
        ...deps,
        copy,
        mayShare: (peer) => this.#sharesHistory(peer),
        accessSinceMs: (peer) => deps.policy()!.accessSinceMs(peer),
        ask: (peer, from) =>
          streams.askHistory(peer, { kind: "historyRequest", scope: deps.id, ...from }),
      });
    }
    this.runner.start();
    this.deletions.start();
    for (const [peer, offsetMs] of deps.clockOffsets()) this.clocks.record(peer, offsetMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.writes.stop();
    this.clocks.stop();
    this.runner.stop();
    this.deletions.stop();
    this.receipts.stop();
    this.#neighbours.clear();
    for (const cancel of this.#retries.values()) cancel();
  }

  get neighbours(): PeerId[] {
    return [...this.#neighbours.keys()];
  }

  /** True if this reader has an entry that no ready writer in reach takes. It may hide a value that the writers have. */
  get hasOrphans(): boolean {
    const writers = this.neighbours.filter((peer) => this.#deps.policy()?.isReadyWriter(peer));
    // the first session may have sent an entry that it then found overwritten
    return writers.length > 0 && writers.every((peer) => this.#strikes.get(peer)?.count === 2);
  }

  /** Call this when the policy or the connections have changed. */
  updateNeighbours(): void {
    const { net, policy } = this.#deps;
    const next = new Map<PeerId, string>();
    for (const peer of net.connected()) {
      const copy = policy()?.copies.get(peer);
      if (copy === undefined || !this.maySendTo(peer)) continue;
      next.set(peer, `${copy.isReady} ${copy.store} ${policy()!.writersHash}`);
    }
    for (const [peer, text] of this.#neighbours) if (next.get(peer) !== text) this.drop(peer);
    for (const [peer, text] of next) {
      if (this.#neighbours.has(peer)) continue;
      this.#newcomers.delete(peer);
      this.#neighbours.set(peer, text);
      this.runner.feed({ kind: "peer", peer, up: true });
      if (!this.copy.isReady) this.runner.feed({ kind: "missedBatch", peer });
    }
  }

  /** Ends the sessions with a neighbour, and forgets their back-off. */
  drop(peer: PeerId): void {
    this.#strikes.delete(peer);
    const wasKnown = this.#neighbours.delete(peer) || this.#newcomers.delete(peer);
    if (wasKnown) this.runner.feed({ kind: "peer", peer, up: false });
  }

  /** Ends all sessions, and greets as not ready from now on. */
  leave(): void {
    this.isLeaving = true;
    for (const peer of this.#deps.net.connected()) this.drop(peer);
    this.updateNeighbours();
  }

  reconcile(): void {
    for (const peer of this.neighbours) this.syncSoon(peer, 0);
  }

  maySendTo(peer: PeerId): boolean {
    const policy = this.#deps.policy();
    if (policy === undefined || this.#isStopped) return false;
    return policy.accessOf(peer) !== "none" && policy.accessOf(this.#deps.net.self) !== "none";
  }

  mayWrite(peer: PeerId): boolean {
    return this.#deps.policy()?.accessOf(peer) === "write";
  }

  greeting(): Greeting {
    const { id, clock, policy } = this.#deps;
    return {
      kind: "greeting",
      scope: id,
      isReady: this.copy.isReady && !this.isLeaving,
      writersHash: policy()!.writersHash,
      wallMs: Math.floor(clock.wallMs()),
      newestMs: timestampMs(this.copy.state.clock.last),
      hasHistory: this.history !== undefined,
    };
  }

  onSession(channel: ScopeChannel): void {
    if (!this.#neighbours.has(channel.peer)) this.#newcomers.add(channel.peer);
    this.#acceptSession(channel);
  }

  async onPush({ bundle, informed }: Push, from: PeerId): Promise<void> {
    await this.#ingest(bundle, from, informed);
  }

  /** Resolves when the writes so far are on a second holder's disk, or none has answered in time. */
  async untilConfirmed(): Promise<void> {
    await Promise.all(this.#unconfirmed);
  }

  /** Resolves with true if this copy has all of it now. */
  async #ingest(bundle: Uint8Array, from: PeerId, informed: readonly string[]): Promise<boolean> {
    const { clock, penalize } = this.#deps;
    const congestion = this.copy.store.congestion?.();
    if (congestion !== undefined) await congestion;
    if (!this.maySendTo(from)) return false;
    if (!this.clocks.isReady) {
      this.syncSoon(from);
      return false;
    }
    const [result] = this.#replica.ingestAll([bundle], from, clock.wallMs());
    const { applied, refused, quarantined, invalid, reason = "" } = result!;
    if (invalid) penalize(from, { code: "BAD_FORMAT", reason });
    else if (refused + quarantined > 0) this.syncSoon(from);
    else if (applied > 0) this.#push(bundle, [...informed, tagOf(from)]);
    return !invalid && refused + quarantined === 0;
  }

  /**
   * Takes a batch from a keeper's log, on the word of `sender`. `stale`: it has a value whose deletion this copy has collected. `later`: this
   * copy cannot take it yet. Throws errors of the store.
   * @internal
   */
  ingestSealed(bundle: Uint8Array, sender: PeerId): "taken" | "stale" | "later" | "invalid" {
    if (!this.clocks.isReady || this.#isStopped) return "later";
    let isStale = false;
    const [result] = this.copy.state.ingestSifted(
      [bundle],
      sender,
      this.#deps.clock.wallMs(),
      (offered) => {
        const taken = this.deletions.sieve(sender)(offered);
        isStale =
          taken !== offered.entries &&
          offered.entries.some((each) => each.entry.body && !taken.includes(each));
        return taken;
      },
    );
    const { applied, refused, quarantined, invalid } = result!;
    if (applied > 0) for (const peer of this.neighbours) this.syncSoon(peer);
    if (invalid) return "invalid";
    if (refused + quarantined > 0) return "later";
    return isStale ? "stale" : "taken";
  }

  /** @internal Call it after reading a keeper's whole log, if a ready writer has ended its feed there. */
  onFilledByKeeper(hasVector: boolean): void {
    if (hasVector) this.deletions.onSealedLogRead();
    if (!this.isFilled) this.#deps.onProgress();
    this.isFilled = true;
  }

  /** Opens a session with the neighbour soon. */
  syncSoon(peer: PeerId, delayMs = retryMs): void {
    if (!this.#neighbours.has(peer) || (delayMs > 0 && this.#retries.has(peer))) return;
    this.#retries.get(peer)?.();
    const cancel = this.#deps.clock.after(delayMs, () => {
      this.#retries.delete(peer);
      const before = this.runner.status();
      this.runner.feed({ kind: this.receipts.isAwaited(peer) ? "awaited" : "missedBatch", peer });
      // it may be busy with that peer, or over its rate
      if (this.runner.status().active <= before.active) this.syncSoon(peer);
    });
    this.#retries.set(peer, cancel);
  }

  #publish(batch: LocalBatch): void {
    if (this.clocks.isReady) this.#push(batch.bundle, this.#confirm(batch.bundle));
    else if (batch.bundle.length <= scopeLimits.pushBytesMax) this.clocks.hold(batch);
  }

  /** Asks the other holders of a sharded scope in turn, until one has flushed the batch. Returns the tag of the first. */
  #confirm(whole: Uint8Array): string[] {
    const { id: scope, net, policy, streams } = this.#deps;
    if (policy()?.sharding === undefined) return [];
    const isLarge = whole.length > scopeLimits.pushBytesMax;
    const handover = { kind: "handover", scope, bundle: isLarge ? undefined : whole } as const;
    const peers = this.neighbours.filter((peer) => policy()!.isReadyWriter(peer));
    const askInTurn = async (): Promise<void> => {
      for (const peer of peers.slice(0, secondHoldersMax)) {
        const withinMs = scopeLimits.secondHolderMs + 2 * net.roundTripMs(peer);
        if (!this.maySendTo(peer)) continue;
        if (await streams.askReceipt(peer, handover, withinMs)) return;
        this.syncSoon(peer);
      }
    };
    const confirmed: Promise<unknown> = askInTurn().finally(() =>
      this.#unconfirmed.delete(confirmed),
    );
    this.#unconfirmed.add(confirmed);
    return peers.slice(0, 1).map(tagOf);
  }

  #push(bundle: Uint8Array, informed: readonly string[]): void {
    const { id: scope, streams } = this.#deps;
    const peers = [...this.neighbours, ...this.#newcomers].filter(
      (peer) => !informed.includes(tagOf(peer)),
    );
    if (peers.length === 0) return;
    if (bundle.length > scopeLimits.pushBytesMax) {
      for (const peer of peers) this.syncSoon(peer, 0);
      return;
    }
    const all = [...informed, ...peers.map(tagOf)];
    const frame = encodeScopeFrame({ kind: "push", scope, informed: all, bundle });
    for (const peer of peers) streams.push(peer, frame, this);
  }

  #sharesHistory(peer: PeerId): boolean {
    const { net, policy } = this.#deps;
    const areWriters = this.mayWrite(peer) && this.mayWrite(net.self);
    return areWriters && policy()?.sharding !== undefined && !this.#isStopped;
  }

  /** After a session that brought all of the peer's entries. If a copy is moving, the history has to follow before that counts. */
  async #onComplete({ peer, greeting }: ScopeChannel, beganMs: number): Promise<void> {
    const fills = !this.copy.isReady && greeting.isReady && this.mayWrite(peer);
    const isMoving = fills || (!greeting.isReady && this.receipts.isAwaited(peer));
    if (isMoving && this.history && greeting.hasHistory && this.#sharesHistory(peer)) {
      if (!(await this.history.fetch(peer))) return this.syncSoon(peer);
      this.#deps.onProgress();
    }
    this.isFilled ||= fills;
    this.fetchedFrom.add(peer);
    this.receipts.onComplete(peer, beganMs);
  }

  #retryIfAwaited(peer: PeerId): void {
    if (this.receipts.isAwaited(peer)) this.syncSoon(peer);
  }

  /** @internal Decides what a session has proved. `channel` is undefined if it never opened. */
  onSessionEnded(report: SessionReport, channel: ScopeChannel | undefined): void {
    const { peer, equal, complete, code } = report;
    if (channel === undefined || code !== undefined) return this.#retryIfAwaited(peer);
    const { clock, net, policy, onProgress } = this.#deps;
    const { isReady, writersHash, wallMs, newestMs } = channel.greeting;
    // a session leaves out what is in the future of either clock
    const coveredMs =
      Math.min(wallMs, clock.wallMs() - report.durationMs) + limits.futureToleranceMs;
    const isWhole = newestMs < coveredMs;
    if (!isWhole) this.syncSoon(peer);
    if (equal) this.#strikes.delete(peer);
    // the peer withholds what this node refuses for its quota
    const hasAll =
      isWhole && (equal || (complete && this.copy.state.quota.refusals().length === 0));
    if (hasAll) void this.#onComplete(channel, clock.monotonicMs() - report.durationMs);
    this.#retryIfAwaited(peer);
    if (!isReady || !this.mayWrite(peer)) return;
    if (this.deletions.needsVectorOf(peer)) this.syncSoon(peer);
    const { orphan } = channel;
    const isAllCovered = isWhole && timestampMs(this.copy.state.clock.last) < coveredMs;
    if (equal && isAllCovered) this.equalToWriterMs = clock.monotonicMs() - report.durationMs;
    if (!this.copy.isReady) {
      if (!this.isFilled) this.syncSoon(peer);
    } else if (!equal && orphan !== undefined && !this.mayWrite(net.self)) {
      const count = this.#strikes.get(peer)?.orphan === orphan ? 2 : 1;
      if (writersHash === policy()!.writersHash) this.#strikes.set(peer, { orphan, count });
      if (count === 1) this.syncSoon(peer);
    }
    onProgress();
  }
}
