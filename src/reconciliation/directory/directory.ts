/**
 * Reconciles the directory (keys.ts) over blind links, with a runner of its own. That runner cannot reach `Recency`, so its sessions send
 * and merge no version vector, confirm no deletion, drop nothing, and never count as having been in sync.
 */
import { raceSignal, withDeadline } from "../../core/concurrency.ts";
import { CoterieError } from "../../core/errors.ts";
import type { FrameChannel, Net, PeerId, Store } from "../../core/ports.ts";
import type { State } from "../../state/state.ts";
import { latestHorizon, readHorizon } from "../../state/storage/deletions.ts";
import type { KeyRef } from "../../state/storage/tables.ts";
import type { SessionReport } from "../effects.ts";
import type { LocalReplica } from "../local-replica.ts";
import { type SessionRecency, unknownRecency } from "../recency.ts";
import { SyncRunner, type SyncRunnerDeps } from "../runner.ts";
import { isDirectoryKey } from "./keys.ts";
import { DirectoryReplica } from "./replica.ts";

export type SessionDeps = Omit<SyncRunnerDeps, "net" | "replica" | "recency">;

type DirectoryDeps = SessionDeps & {
  readonly net: Net;
  readonly store: Store;
  readonly state: State;
  readonly whole: LocalReplica;
  readonly gracePeriodMs: () => number;
  readonly isClear: (peer: PeerId) => boolean;
  readonly onHorizon: (horizon: bigint, wallMs: number) => void;
};

const askEveryMs = 100;
const exchangeMsMax = 15_000;
/** A member that refuses or withholds an entry never becomes equal. */
const differentSessionsMax = 3;

export class Directory {
  /** The network for the runner of the whole state, which has only the clear links. */
  readonly clearNet: SyncRunnerDeps["net"];
  readonly #deps: DirectoryDeps;
  /** The neighbours whose links are blind. */
  readonly #peers = new Set<PeerId>();
  readonly #waiters = new Set<(report: SessionReport) => void>();
  readonly #wanted: PeerId[] = [];
  /** Most networks never need one. */
  #runner: SyncRunner | undefined;
  #accept: ((channel: FrameChannel) => void) | undefined;
  /** The latest horizon that a peer has named. It only hides deletions from the directory, so that both sides list the same. */
  #heardHorizon = 0n;
  #isAnnouncing = false;
  #isStopped = false;

  constructor(deps: DirectoryDeps) {
    this.#deps = deps;
    const { isClear, net } = deps;
    this.clearNet = {
      self: net.self,
      openSync: (peer, signal) => this.#open(peer, signal, isClear(peer)),
      onSync: (accept) =>
        net.onSync((channel) => {
          if (isClear(channel.peer)) return accept(channel);
          this.#started();
          this.#accept!(channel);
        }),
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#runner?.stop();
  }

  /** Undefined until a link has been blind. */
  get runner(): SyncRunner | undefined {
    return this.#runner;
  }

  /** True for a neighbour whose link is blind. */
  has(peer: PeerId): boolean {
    return this.#peers.has(peer);
  }

  /** Returns false if the link is clear. */
  onPeer(peer: PeerId, up: boolean): boolean {
    if (up && !this.#deps.isClear(peer)) this.#peers.add(peer);
    if (!this.#peers.has(peer)) return false;
    this.#started().feed({ kind: "peer", peer, up });
    if (!up) this.#peers.delete(peer);
    return true;
  }

  /** Streams are checked when they open, so a link that changes its kind has to start again. */
  closeChangedLinks(): void {
    const { isClear, net } = this.#deps;
    for (const peer of net.connected())
      if (this.has(peer) === isClear(peer)) net.hangUp(peer, "its standing has changed");
  }

  onChange(keys: readonly KeyRef[]): void {
    if (this.#peers.size > 0 && keys.some(({ namespace, key }) => isDirectoryKey(namespace, key)))
      this.announce();
  }

  /** No gossip of the state crosses a blind link, so each change opens a session. */
  announce(): void {
    if (this.#isAnnouncing || this.#peers.size === 0) return;
    this.#isAnnouncing = true;
    this.#deps.clock.after(0, () => {
      this.#isAnnouncing = false;
      for (const peer of this.#peers) this.#started().feed({ kind: "awaited", peer });
      this.#started().feed({ kind: "changed" });
    });
  }

  /** Dials the peer if necessary, and resolves when both have flushed the same directory. Rejects with `TIMEOUT` or `CONFLICT`. */
  async exchange(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { clock, net } = this.#deps;
    const beganMs = clock.monotonicMs();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let different = 0;
    const waiter = (report: SessionReport): void => {
      if (report.peer !== peer || clock.monotonicMs() - report.durationMs < beganMs) return;
      if (report.equal) resolve();
      else if (report.code === undefined && ++different >= differentSessionsMax)
        reject(new CoterieError("CONFLICT", "the lists of members stay different"));
    };
    let cancel: (() => void) | undefined;
    const ask = (): void => {
      cancel = clock.after(askEveryMs, ask);
      if (this.has(peer)) this.#started().feed({ kind: "awaited", peer });
    };
    this.#waiters.add(waiter);
    this.#wanted.push(peer);
    net.keepConnected([...new Set(this.#wanted)], "directory");
    ask();
    try {
      await withDeadline(clock, exchangeMsMax, signal, (inTime) => raceSignal(promise, inTime));
    } finally {
      cancel?.();
      this.#waiters.delete(waiter);
      this.#wanted.splice(this.#wanted.indexOf(peer), 1);
      net.keepConnected([...new Set(this.#wanted)], "directory");
    }
  }

  #open(peer: PeerId, signal: AbortSignal, isOfThisKind: boolean): Promise<FrameChannel> {
    if (isOfThisKind) return this.#deps.net.openSync(peer, signal);
    return Promise.reject(new CoterieError("REFUSED", "the member's standing has changed"));
  }

  #started(): SyncRunner {
    if (this.#runner !== undefined) return this.#runner;
    const { isClear, net, onSessionEnded, state, store, whole } = this.#deps;
    this.#runner = new SyncRunner({
      ...this.#deps,
      net: {
        self: net.self,
        openSync: (peer, signal) => this.#open(peer, signal, !isClear(peer)),
        onSync: (accept) => void (this.#accept = accept),
      },
      recency: this.#recency(),
      replica: new DirectoryReplica(whole, state.signed, () => this.#horizon),
      // An equal session counts for `sync`.
      beforeFrame: () => store.flushed(),
      onSessionEnded: (report, stream) => {
        onSessionEnded?.(report, stream);
        for (const waiter of this.#waiters) waiter(report);
      },
    });
    this.#runner.start();
    if (this.#isStopped) this.#runner.stop();
    return this.#runner;
  }

  get #horizon(): bigint {
    const own = readHorizon(this.#deps.state.signed);
    return own > this.#heardHorizon ? own : this.#heardHorizon;
  }

  #recency(): SessionRecency {
    const { gracePeriodMs, onHorizon } = this.#deps;
    return {
      describe: () => ({ ...unknownRecency, horizon: this.#horizon, wantsVector: false }),
      onHello: (_peer, { horizon }, wallMs) => {
        onHorizon(horizon, wallMs);
        if (horizon > this.#heardHorizon && horizon <= latestHorizon(wallMs, gracePeriodMs()))
          this.#heardHorizon = horizon;
      },
      versionPages: () => [[]],
      mustOpen: () => false,
      catchUp: () => undefined,
      sieve: () => (bundle) => bundle.entries,
      lastBatchNumber: 0,
      onEqual: () => undefined,
    };
  }
}
