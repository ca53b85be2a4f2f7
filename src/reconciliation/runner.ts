/** Runs reconciliation: passes it connections, frames and time, and carries out its effects. */
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { PenaltyReason } from "../core/peer-penalties.ts";
import type {
  Clock,
  FrameChannel,
  Log,
  Metrics,
  Net,
  PeerId,
  Random,
  Replica,
  Store,
} from "../core/ports.ts";
import { slowdownOf } from "../core/slowdown.ts";
import type { Author } from "../state/author/author.ts";
import { peekBundle, verifyBundleAhead } from "../state/format/bundle.ts";
import type { AsyncVerifier } from "../state/format/header.ts";
import { Agreement } from "./agreement.ts";
import type { SessionId, SessionReport, SyncEffect, SyncInput } from "./effects.ts";
import { bundlesIn } from "./frames.ts";
import type { SessionContext } from "./session.ts";
import { Sync, type SyncStatus } from "./sync.ts";

export type SyncRunnerDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly net: Pick<Net, "self" | "openSync" | "onSync">;
  readonly replica: Replica;
  readonly store: Pick<Store, "congestion">;
  readonly state?: {
    readonly author: Pick<Author, "flushSigned">;
    readonly commits: { readonly sweeper: { readonly busy: Promise<void> | undefined } };
  };
  /** Each frame waits for this before it is sent. */
  readonly beforeFrame?: () => Promise<void>;
  readonly verifyInPool?: AsyncVerifier;
  readonly syncIntervalMs: () => number;
  readonly recentlyHeard: SessionContext["recentlyHeard"];
  readonly isReady: SessionContext["isReady"];
  readonly isFrozen?: SessionContext["isFrozen"];
  readonly isFilling?: SessionContext["isFilling"];
  /** Called when a session compared the neighbour's clock with this one. */
  readonly onClockOffset: (peer: PeerId, offsetMs: number, mayBeLate: boolean) => void;
  readonly recency: SessionContext["recency"];
  /** Called if a neighbour heard from a member `ageMs` ago. */
  readonly onMemberHeard: (member: PeerId, ageMs: number) => void;
  readonly onRosterFetched?: (peer: PeerId) => void;
  readonly penalize: (peer: PeerId, reason: PenaltyReason) => void;
  /** The stream is undefined if it never opened or was lost. It must not feed this runner in the same turn. */
  readonly onSessionEnded?: (report: SessionReport, stream: FrameChannel | undefined) => void;
};

/** After a frame that took longer than this, other work gets a turn of the event loop. */
const frameMsMax = 5;
/** For fewer bundles in a frame, the thread pool costs more than it saves. */
const pooledBundlesMin = 16;

export class SyncRunner {
  readonly #deps: SyncRunnerDeps;
  readonly #sync: Sync;
  readonly #agreement = new Agreement();
  readonly #channels = new Map<SessionId, FrameChannel>();
  readonly #opening = new Map<SessionId, AbortController>();
  /** Resolves when the last frame of the session is sent. */
  readonly #lastSends = new Map<SessionId, Promise<void>>();
  #lastAccepted: SessionId = 0;
  #cancelWakeup: (() => void) | undefined;
  #stopped = false;
  /** Bytes of sessions that ended. */
  #bytesIn = 0;
  #bytesOut = 0;

  constructor(deps: SyncRunnerDeps) {
    this.#deps = deps;
    this.#sync = new Sync({
      self: deps.net.self,
      random: deps.random,
      replica: deps.replica,
      countEntries: (bundle) => peekBundle(bundle)?.entries ?? 1,
      recentlyHeard: deps.recentlyHeard,
      isReady: deps.isReady,
      isFrozen: deps.isFrozen,
      isFilling: deps.isFilling,
      recency: deps.recency,
      intervalMs: deps.syncIntervalMs,
      slowdown: () => slowdownOf(deps.clock),
    });
  }

  start(): void {
    this.#deps.net.onSync((channel) => this.#accept(channel));
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelWakeup?.();
    const reason = new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
    for (const controller of this.#opening.values()) controller.abort(reason);
    for (const session of this.#channels.keys()) this.#abort(session, reason);
  }

  /** Also the bytes of all sessions so far. */
  status(): SyncStatus & { bytesIn: number; bytesOut: number } {
    let [bytesIn, bytesOut] = [this.#bytesIn, this.#bytesOut];
    for (const channel of this.#channels.values()) {
      bytesIn += channel.bytesIn;
      bytesOut += channel.bytesOut;
    }
    return { ...this.#sync.status(), bytesIn, bytesOut };
  }

  /** See `Agreement.outOfSyncForMs`. */
  outOfSyncForMs(peer: PeerId): number | undefined {
    return this.#agreement.outOfSyncForMs(peer, this.#deps.clock.monotonicMs());
  }

  /**
   * See `Agreement.stuckForMs`.
   * @internal
   */
  stuckForMs(peer: PeerId): number {
    return this.#agreement.stuckForMs(peer, this.#deps.clock.monotonicMs());
  }

  /** See `Agreement.inSyncAgoMs`. */
  inSyncAgoMs(): number | undefined {
    return this.#agreement.inSyncAgoMs(this.#deps.clock.monotonicMs());
  }

  /** See `Agreement.stalledForMs`. */
  stalledForMs(): number {
    return this.#agreement.stalledForMs(this.#deps.clock.monotonicMs());
  }

  feed(input: SyncInput): void {
    if (this.#stopped) return;
    const { clock } = this.#deps;
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    const effects = this.#sync.handle(input, now);
    // before the effects close the streams
    for (const effect of effects) {
      if (effect.kind !== "sessionEnded") continue;
      this.#deps.onSessionEnded?.(effect.report, this.#channels.get(effect.report.session));
    }
    for (const effect of effects) this.#perform(effect);
    if (input.kind === "peer" && !input.up) this.#agreement.forget(input.peer);
  }

  #perform(effect: SyncEffect): void {
    switch (effect.kind) {
      case "open":
        void this.#open(effect.session, effect.peer);
        return;
      case "send":
        this.#send(effect.session, effect.frame);
        return;
      case "close":
        this.#close(effect.session);
        return;
      case "abort":
        this.#abort(effect.session, new CoterieError(effect.code, effect.reason));
        return;
      case "wakeup":
        this.#wakeAt(effect.atMs);
        return;
      case "memberHeard":
        this.#deps.onMemberHeard(effect.member, effect.ageMs);
        return;
      case "clockOffset":
        this.#deps.onClockOffset(effect.peer, effect.offsetMs, effect.mayBeLate);
        return;
      case "hashCheck":
        this.#deps.metrics.count("sync.hash_checks", effect.ranges);
        if (!effect.same) this.#onHashMismatch(effect.peer);
        return;
      case "rosterFetched":
        this.#deps.onRosterFetched?.(effect.peer);
        return;
      case "sessionEnded":
        this.#onSessionEnded(effect.report);
        return;
      case "penalize":
        this.#deps.penalize(effect.peer, effect);
    }
  }

  #wakeAt(atMs: number): void {
    const { clock } = this.#deps;
    this.#cancelWakeup?.();
    const delayMs = Math.max(0, atMs - clock.monotonicMs());
    this.#cancelWakeup = clock.after(delayMs, () => this.feed({ kind: "wakeup" }));
  }

  /** Either someone crafted entries with colliding fingerprints, or an entry was written just now. */
  #onHashMismatch(peer: PeerId): void {
    this.#deps.metrics.count("sync.hash_mismatches");
    this.#deps.log.info("a hash check found different entries under equal fingerprints", { peer });
  }

  #onSessionEnded(ended: SessionReport): void {
    const { clock, log, metrics } = this.#deps;
    const { session: _session, ...report } = ended;
    this.#agreement.record(ended, clock.monotonicMs());
    if (report.equal) this.#deps.onRosterFetched?.(report.peer); // also if the peer opened it
    log.debug("sync session ended", report);
    metrics.count("sync.entries_received", report.received);
    metrics.observe("sync.session", report.durationMs);
    if (report.code !== undefined) metrics.count(`sync.ended.${report.code.toLowerCase()}`);
  }

  async #open(session: SessionId, peer: PeerId): Promise<void> {
    const controller = new AbortController();
    const { signal } = controller;
    this.#opening.set(session, controller);
    try {
      const channel = await this.#deps.net.openSync(peer, signal);
      if (signal.aborted) {
        channel.abort(toCoterieError(signal.reason));
        return;
      }
      this.#channels.set(session, channel);
      this.feed({ kind: "opened", session });
      void this.#read(session, channel);
    } catch (error) {
      if (signal.aborted) return;
      const { message: reason } = toCoterieError(error);
      this.#deps.log.debug("could not open a sync stream", { peer, reason });
      this.feed({ kind: "failed", session });
    } finally {
      this.#opening.delete(session);
    }
  }

  #accept(channel: FrameChannel): void {
    if (this.#stopped) {
      channel.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
      return;
    }
    const session = --this.#lastAccepted;
    this.#channels.set(session, channel);
    this.feed({ kind: "accepted", session, peer: channel.peer });
    void this.#read(session, channel);
  }

  async #read(session: SessionId, channel: FrameChannel): Promise<void> {
    const { clock, state, store, verifyInPool } = this.#deps;
    try {
      for await (const bytes of channel.frames) {
        const bundles = bundlesIn(bytes);
        if (verifyInPool !== undefined && bundles.length >= pooledBundlesMin)
          await Promise.all(bundles.map((bundle) => verifyBundleAhead(verifyInPool, bundle)));
        const congestion = bundles.length > 0 ? store.congestion?.() : undefined;
        if (congestion !== undefined) await congestion;
        // Hidden entries still count in the digests, and would be sent to a peer that has removed them.
        const sweep = state?.commits.sweeper.busy;
        if (sweep !== undefined) await sweep;
        if (!this.#channels.has(session)) return;
        const startedMs = clock.monotonicMs();
        this.feed({ kind: "frame", session, bytes });
        // buffered frames are read without a turn of the event loop in between
        if (clock.monotonicMs() - startedMs > frameMsMax) await clock.sleep(0);
      }
      if (this.#channels.has(session)) this.feed({ kind: "closed", session });
    } catch (error) {
      if (this.#channels.has(session)) this.#onStreamLost(session, error);
    } finally {
      this.#forget(session);
    }
  }

  /** Sends the frames of a session one at a time, under the transport's back-pressure. */
  #send(session: SessionId, frame: Uint8Array): void {
    const channel = this.#channels.get(session);
    if (channel === undefined) return;
    const previous = this.#lastSends.get(session) ?? Promise.resolve();
    const { beforeFrame, state } = this.#deps;
    const signed = bundlesIn(frame).length > 0 ? state?.author.flushSigned() : undefined;
    const flushed = beforeFrame ? Promise.all([signed, beforeFrame()]) : signed;
    const ready = flushed === undefined ? previous : Promise.all([previous, flushed]);
    const sent = ready.then(() => channel.send(frame));
    this.#lastSends.set(session, sent);
    sent.catch((error: unknown) => {
      if (this.#channels.get(session) !== channel) return;
      this.#onStreamLost(session, error);
      this.#abort(session, toCoterieError(error));
    });
  }

  #onStreamLost(session: SessionId, error: unknown): void {
    const peer = this.#channels.get(session)?.peer;
    const { message: reason } = toCoterieError(error);
    this.#deps.log.debug("sync stream lost", { peer, reason });
    this.feed({ kind: "failed", session });
  }

  #close(session: SessionId): void {
    this.#opening.get(session)?.abort(new CoterieError("ABORTED", "not needed any more"));
    const channel = this.#channels.get(session);
    if (channel === undefined) return;
    const sent = this.#lastSends.get(session) ?? Promise.resolve();
    this.#forget(session);
    sent
      .then(() => channel.close())
      .catch((error: unknown) => channel.abort(toCoterieError(error)));
  }

  #abort(session: SessionId, reason: Error): void {
    this.#opening.get(session)?.abort(reason);
    const channel = this.#channels.get(session);
    this.#forget(session);
    channel?.abort(reason);
  }

  #forget(session: SessionId): void {
    const channel = this.#channels.get(session);
    if (channel === undefined) return;
    this.#bytesIn += channel.bytesIn;
    this.#bytesOut += channel.bytesOut;
    this.#channels.delete(session);
    this.#lastSends.delete(session);
  }
}
