/**
 * Keeps connections healthy.
 *
 * `ConnectionMonitor` pings a connection that was silent for twelve seconds and resets it if nothing arrives for five more. This
 * detects peers that hang (a stopped process, a closed laptop, an unplugged cable), whose sockets would stay open for
 * minutes. After this machine slept or changed networks, all connections must show within a second that they work. So must the older ones of a
 * peer that connects from another IP, since it may have changed networks. It uses yamux pings, one small frame each way. libp2p's own
 * monitor opens a stream for each ping, which was most of the CPU time of an idle node; it is off.
 */
import type { Connection } from "@libp2p/interface";
import QuickLRU from "quick-lru";
import { limits } from "../../../core/limits.ts";
import type { Clock, Log, Metrics, PeerId, Random } from "../../../core/ports.ts";
import { nearestTickMs } from "../../../core/ticks.ts";
import { bareAddress, ipOf } from "../addresses.ts";
import type { PingableConnection, Libp2pNode } from "../libp2p/libp2p.ts";
import { netLimits } from "../limits.ts";
import { bytesArrived, onArrival } from "./connections.ts";

type ConnectionMonitorDeps = {
  readonly node: Libp2pNode;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
};

/** Resolves with the round-trip time, which `connection.rtt` then has. Rejects with the signal's reason, or if the connection closes. */
export async function pingConnection(connection: Connection, signal: AbortSignal): Promise<number> {
  const { muxer } = connection as PingableConnection;
  return (connection.rtt = await muxer.ping({ signal }));
}

/** Waits for the answer as long as bytes arrive: it may be queued behind a transfer. */
async function pingUntilSilent(
  clock: Clock,
  connection: Connection,
  silenceMs: number,
): Promise<number> {
  for (let timeoutMs = silenceMs; ; timeoutMs = netLimits.pingTimeoutMs) {
    const before = bytesArrived(connection);
    const late = new AbortController();
    const cancel = clock.after(timeoutMs, () => late.abort(new Error("no answer to a ping")));
    try {
      return await pingConnection(connection, late.signal);
    } catch (error) {
      if (!late.signal.aborted || bytesArrived(connection) === before) throw error;
    } finally {
      cancel();
    }
  }
}

export class ConnectionMonitor {
  readonly #deps: ConnectionMonitorDeps;
  /** In Unix ms, since monotonic time can stand still while the machine sleeps. */
  readonly #arrivedAt = new QuickLRU<PeerId, number>({ maxSize: limits.peersKnownMax });
  #stopped = false;

  constructor(deps: ConnectionMonitorDeps) {
    this.#deps = deps;
    deps.node.addEventListener("connection:open", (event) => {
      const opened = event.detail;
      void this.#watch(opened);
      this.#remeasure(opened).catch(() => undefined); // a connection that fails is left to `#watch`
      this.#check(deps.node.getConnections(opened.remotePeer).filter(isFromElsewhere(opened)));
    });
  }

  /** Resets the connections that do not answer soon. */
  checkAll(): void {
    // let the event loop read first: bytes that arrived before a sleep are no sign of life
    setImmediate(() => this.#check(this.#deps.node.getConnections()));
  }

  /** As in `Net`. */
  lastArrivalAt(peer: PeerId): number | undefined {
    return this.#arrivedAt.get(peer);
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Pings at once, since yamux sets its window sizes by the first round trip. Later, the peer's pings postpone those of this end. */
  async #watch(connection: Connection): Promise<void> {
    const { clock, random } = this.#deps;
    let arrivedMs = 0;
    let pingedMs = Number.NEGATIVE_INFINITY;
    const peer = connection.remotePeer.toString();
    this.#arrivedAt.set(peer, clock.wallMs());
    onArrival(connection, () => {
      arrivedMs = clock.monotonicMs();
      this.#arrivedAt.set(peer, clock.wallMs());
    });
    try {
      while (!this.#stopped && connection.status === "open") {
        const silenceMs = netLimits.pingIntervalMs * (0.9 + random.float() * 0.2);
        const dueMs = (): number =>
          nearestTickMs(Math.min(arrivedMs + silenceMs, pingedMs + netLimits.pingIntervalMsMax));
        if (dueMs() > clock.monotonicMs()) await clock.sleep(dueMs() - clock.monotonicMs());
        if (dueMs() > clock.monotonicMs() || this.#stopped || connection.status !== "open")
          continue;
        await pingUntilSilent(clock, connection, netLimits.pingTimeoutMs);
        pingedMs = arrivedMs = clock.monotonicMs();
      }
    } catch (error) {
      this.#giveUp(connection, error);
    }
  }

  /** The first ping waits behind the work that a new connection causes at both ends. So may the next ones, and the lowest counts. */
  async #remeasure(connection: Connection): Promise<void> {
    for (const pauseMs of netLimits.remeasurePausesMs) {
      await this.#deps.clock.sleep(pauseMs);
      if (this.#stopped || connection.status !== "open") return;
      const rtt = await (connection as PingableConnection).muxer.ping({});
      connection.rtt = Math.min(rtt, connection.rtt ?? rtt);
    }
  }

  #check(connections: readonly Connection[]): void {
    for (const connection of connections) {
      const silenceMs = netLimits.checkTimeoutMs + 2 * (connection.rtt ?? 0);
      pingUntilSilent(this.#deps.clock, connection, silenceMs).catch((error: unknown) =>
        this.#giveUp(connection, error),
      );
    }
  }

  #giveUp(connection: Connection, error: unknown): void {
    if (this.#stopped || connection.status !== "open") return;
    if (error instanceof Error && error.name === "MuxerClosedError") {
      // the peer is closing the connection; make sure that it ends
      void connection.close().catch((reason: Error) => connection.abort(reason));
      return;
    }
    const peer = connection.remotePeer.toString();
    this.#deps.metrics.count("net.ping_timeouts");
    this.#deps.log.debug("a peer does not respond to pings", { peer });
    connection.abort(error instanceof Error ? error : new Error("no answer to a ping"));
  }
}

/** Selects direct connections with another IP at the other end than that of `opened`. */
function isFromElsewhere(opened: Connection): (connection: Connection) => boolean {
  const ipIn = ({ remoteAddr }: Connection): string => ipOf(bareAddress(remoteAddr) ?? "");
  return (connection) => opened.direct && connection.direct && ipIn(connection) !== ipIn(opened);
}
