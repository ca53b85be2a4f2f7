/** Carries out what `choice.ts` decides for connected members. `ReconnectQueue` redials the others. */
import { settledWithin } from "../../core/concurrency.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId } from "../../core/ports.ts";
import { onTick } from "../../core/ticks.ts";
import { bulkProtocol } from "../channels/bulk-handshake.ts";
import { type ConnectedPeers, pathKindOf } from "../connections/connections.ts";
import type { Handshakes } from "../connections/handshakes.ts";
import type { ConnectionMonitor } from "../connections/keep-alive.ts";
import { netLimits } from "../limits.ts";
import { relayedProtocol, relayProtocol } from "../nat/messages.ts";
import type { PeerConnection, PeerStream, Swarm } from "../swarm.ts";
import {
  type Goal,
  goalOf,
  type Path,
  type PathAction,
  pathActions,
  searchPauseMs,
  shouldPunch,
} from "./choice.ts";
import type { FailureLog } from "./failure-log.ts";
import type { PathFinder } from "./path-finder.ts";

type PathKeeperDeps = {
  readonly self: PeerId;
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  readonly pulse: ConnectionMonitor;
  readonly handshakes: Handshakes;
  readonly finder: PathFinder;
  readonly failures: FailureLog;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly stopping: AbortSignal;
  isTunnel(stream: PeerStream): boolean;
};

type OpenPath = Path & { readonly connection: PeerConnection };
type Search = { readonly goal: Goal; attempts: number; dueAtMs: number };

/** A peer that was busy answers on all its paths within this time. */
const answersApartMs = 200;
/** A handshake that takes longer shows that one end is overloaded. */
const overloadedMs = 2_000;
const restMsMax = 15_000;
const quickAttempts = 2;

export class PathKeeper {
  readonly #deps: PathKeeperDeps;
  /** Members with anything but a single TCP path that answers. The others cost nothing per tick. */
  readonly #unsettled = new Set<PeerId>();
  readonly #searches = new Map<PeerId, Search>();
  readonly #confirming = new WeakSet<PeerConnection>();
  readonly #confirmedAtMs = new WeakMap<PeerConnection, number>();
  /** The start of the silence for which a path was last vacated. */
  readonly #vacated = new WeakMap<PeerConnection, number | undefined>();
  readonly #replacedHandlers = new Set<(peer: PeerId) => void>();

  constructor(deps: PathKeeperDeps) {
    this.#deps = deps;
    deps.peers.onPathChange((peer) => this.#evaluate(peer));
    deps.swarm.onIdentify(({ connection }) => {
      // An identify message on an older connection announces new addresses.
      const ageMs = deps.clock.wallMs() - connection.timeline.open;
      if (ageMs > netLimits.pathSettleMs) this.#searches.delete(connection.remotePeer.toString());
    });
    deps.swarm.onClose((connection) => {
      if (deps.peers.silentSinceMs(connection) !== undefined) this.#reportReplaced(connection);
    });
  }

  start(): void {
    const cancel = onTick(this.#deps.clock, () => this.#evaluateAll());
    this.#deps.stopping.addEventListener("abort", cancel);
  }

  /** Calls back when traffic has left a silent path for another, so that messages may be lost. */
  onReplaced(handler: (peer: PeerId) => void): void {
    this.#replacedHandlers.add(handler);
  }

  /** Ends all back-offs, since this machine may be in another network. */
  searchAgain(): void {
    this.#searches.clear();
    this.#evaluateAll();
  }

  /** Makes an extra attempt to improve the path to a connected member. Either end may punch in it. */
  searchNow(peer: PeerId): void {
    const search = this.#searches.get(peer);
    // The first attempts follow each other quickly, and two punches at once would collide.
    if (search === undefined || search.attempts <= quickAttempts) return;
    const dialling = this.#deps.finder.improve(peer, search.goal, 0);
    if (search.goal === "direct") void this.#punch(peer, dialling);
  }

  #evaluateAll(): void {
    for (const peer of this.#unsettled) this.#evaluate(peer);
  }

  #evaluate(peer: PeerId): void {
    const { clock, peers, self, stopping } = this.#deps;
    if (stopping.aborted) return;
    const paths = peers.allConnections(peer).map((connection) => this.#describe(connection));
    const goal = paths.length === 0 ? undefined : goalOf(paths);
    if (goal === undefined && paths.length <= 1) this.#unsettled.delete(peer);
    else this.#unsettled.add(peer);
    if (goal === undefined) this.#searches.delete(peer);
    else void this.#search(peer, goal);
    for (const action of pathActions(paths, self < peer, clock.monotonicMs())) this.#apply(action);
  }

  #describe(connection: PeerConnection): OpenPath {
    const { openedAtMs, heardAtMs } = this.#deps.pulse.activityOf(connection);
    return {
      connection,
      kind: pathKindOf(connection),
      openedAtMs,
      heardAtMs,
      silentSinceMs: this.#deps.peers.silentSinceMs(connection),
      confirmedAtMs: this.#confirmedAtMs.get(connection) ?? -Infinity,
      carries: this.#trafficOn(connection),
    };
  }

  #trafficOn({ streams }: PeerConnection): Path["carries"] {
    if (streams.some((stream) => this.#isTunnel(stream))) return "tunnels";
    if (streams.some(({ protocol }) => protocol === bulkProtocol)) return "transfers";
    return streams.length > 0 ? "streams" : "nothing";
  }

  /** A relayed connection may have tunnels inside, and its own ends decide when to drop it. */
  #isTunnel(stream: PeerStream): boolean {
    return (
      [relayProtocol, relayedProtocol].includes(stream.protocol) || this.#deps.isTunnel(stream)
    );
  }

  #apply({ kind, path: { connection } }: PathAction<OpenPath>): void {
    const { log, metrics, peers } = this.#deps;
    const peer = connection.remotePeer.toString();
    if (connection.status !== "open") return;
    switch (kind) {
      case "confirm":
        return void this.#confirm(connection);
      case "vacate":
        for (const stream of connection.streams.filter((each) => !this.#isTunnel(each))) {
          stream.abort(new Error("the path to the peer has changed"));
        }
        return this.#reportReplaced(connection);
      case "drop":
        metrics.count("net.ping_timeouts");
        log.debug("a peer does not respond to pings", { peer, at: String(connection.remoteAddr) });
        return connection.abort(new Error("no answer to a ping"));
      case "close": {
        const isDuplicate = peers.connections(peer).includes(connection);
        metrics.count(isDuplicate ? "net.duplicates_closed" : "net.relayed_replaced");
        connection.close().catch((error: Error) => connection.abort(error));
      }
    }
  }

  async #confirm(connection: PeerConnection): Promise<void> {
    const { clock, pulse } = this.#deps;
    if (this.#confirming.has(connection)) return;
    this.#confirming.add(connection);
    const sentAtMs = clock.monotonicMs();
    const hasAnswered = await pulse.check(connection);
    await clock.sleep(answersApartMs);
    if (hasAnswered) this.#confirmedAtMs.set(connection, sentAtMs);
    this.#confirming.delete(connection);
    this.#evaluate(connection.remotePeer.toString());
  }

  #reportReplaced(silent: PeerConnection): void {
    const { log, metrics, peers, stopping } = this.#deps;
    const peer = silent.remotePeer.toString();
    const isReported = this.#vacated.get(silent) === peers.silentSinceMs(silent);
    if (isReported || stopping.aborted || !peers.isAnswering(peer)) return;
    this.#vacated.set(silent, peers.silentSinceMs(silent));
    metrics.count("net.paths_replaced");
    log.debug("replaced a silent path", { peer });
    for (const handler of this.#replacedHandlers) handler(peer);
  }

  async #search(peer: PeerId, goal: Goal): Promise<void> {
    const { clock, finder, self } = this.#deps;
    const startedMs = clock.monotonicMs();
    const known = this.#searches.get(peer);
    const search =
      known?.goal === goal ? known : { goal, attempts: 0, dueAtMs: startedMs + this.#restMs() };
    this.#searches.set(peer, search);
    if (startedMs < search.dueAtMs) return;
    search.dueAtMs = Infinity;
    const attempt = search.attempts++;
    const dialling = finder.improve(peer, goal, attempt);
    if (goal === "direct" && self < peer && shouldPunch(attempt)) await this.#punch(peer, dialling);
    await dialling;
    const pauseEndMs = startedMs + searchPauseMs(goal, attempt);
    search.dueAtMs = Math.max(pauseEndMs, clock.monotonicMs() + this.#restMs());
  }

  /** An overloaded member looks silent. If its peers then dialled it on other paths at once, it would never catch up. */
  #restMs(): number {
    const { recentMs } = this.#deps.handshakes;
    return recentMs > overloadedMs ? Math.min(2 * recentMs, restMsMax) : 0;
  }

  /** A plain dial gets a head start, since it also allows sockets for bulk transfers. */
  async #punch(peer: PeerId, dialling: Promise<void>): Promise<void> {
    const { clock, failures, peers, swarm } = this.#deps;
    await settledWithin(clock, netLimits.directHeadStartMs, dialling);
    const [connection] = peers.connections(peer);
    if (connection === undefined || connection.direct) return;
    try {
      await swarm.punch(connection);
    } catch (error) {
      failures.recordPunch(peer, toCoterieError(error));
    }
  }
}
