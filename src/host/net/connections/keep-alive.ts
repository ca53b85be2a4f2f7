/**
 * Notices connections that have fallen silent, as after a closed lid, a pulled cable or a router's
 * restart. Their sockets would stay open for minutes. `paths/choice.ts` decides what happens to them.
 *
 * A connection is pinged when it has been idle, when nothing comes back for what was sent, and when
 * either end may have changed networks. These are yamux pings, one small frame each way. libp2p's own
 * monitor is off, since it opens a stream for each ping, which was most of an idle node's CPU time.
 */
import { setImmediate as afterPoll } from "node:timers/promises";
import type { Connection } from "@libp2p/interface";
import QuickLRU from "quick-lru";
import { settledWithin } from "../../../core/concurrency.ts";
import { limits } from "../../../core/limits.ts";
import type { Clock, PeerId, Random } from "../../../core/ports.ts";
import { nearestTickMs, onTick } from "../../../core/ticks.ts";
import type { PingableConnection, Libp2pNode } from "../libp2p/libp2p.ts";
import { netLimits } from "../limits.ts";
import { bytesArrived, type ConnectedPeers, onArrival, socketTraffic } from "./connections.ts";

type ConnectionMonitorDeps = {
  readonly node: Libp2pNode;
  readonly peers: Pick<ConnectedPeers, "markSilent" | "markHeard">;
  readonly clock: Clock;
  readonly random: Random;
};

type Activity = {
  readonly openedAtMs: number;
  heardAtMs: number;
  /** Infinite while a routine ping is unanswered. */
  pingedAtMs: number;
  /** The idle time before a ping. It varies, so that usually only one end pings. */
  readonly idleMs: number;
  /** The socket's counter at the first tick after an arrival, which includes the reply to that. */
  bytesOut: number | undefined;
  unansweredTicks: number;
};

/** At the second tick, the peer has had at least a second to answer. */
const unansweredTicksMax = 2;

/** Resolves with the round-trip time, which `connection.rtt` then has. Rejects with the signal's reason, or if the connection closes. */
export async function pingConnection(
  connection: Connection,
  signal?: AbortSignal,
): Promise<number> {
  const { muxer } = connection as PingableConnection;
  return (connection.rtt = await muxer.ping(signal === undefined ? {} : { signal }));
}

/** Pings the path that traffic uses, and starts over if another takes its place meanwhile. */
export async function pingPeer(
  peers: ConnectedPeers,
  peer: PeerId,
  signal: AbortSignal,
): Promise<number> {
  const connection = peers.pathTo(peer);
  const replaced = Promise.withResolvers<undefined>();
  const forget = peers.onPathChange(() => {
    if (peers.connections(peer)[0] !== connection) replaced.resolve(undefined);
  });
  const rttMs = await Promise.race([pingConnection(connection, signal), replaced.promise]).finally(
    forget,
  );
  return rttMs ?? pingPeer(peers, peer, signal);
}

export class ConnectionMonitor {
  readonly #deps: ConnectionMonitorDeps;
  /** In Unix ms, since monotonic time can stand still while the machine sleeps. */
  readonly #arrivedAt = new QuickLRU<PeerId, number>({ maxSize: limits.peersKnownMax });
  readonly #activities = new Map<Connection, Activity>();
  #cancel: (() => void) | undefined;

  constructor(deps: ConnectionMonitorDeps) {
    this.#deps = deps;
    deps.node.addEventListener("connection:open", ({ detail: opened }) => {
      // yamux sets its window sizes by the first round trip.
      void this.#pingRoutinely(opened, netLimits.pingTimeoutMs);
      this.#remeasure(opened).catch(() => undefined); // The connection has closed.
      // The peer may have dialled because its other connections are dead.
      for (const other of deps.node.getConnections(opened.remotePeer)) {
        if (other !== opened) void this.check(other);
      }
    });
  }

  start(): void {
    this.#cancel = onTick(this.#deps.clock, () => this.#tick());
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Call this when this machine has slept or changed networks. */
  checkAll(): void {
    // let the event loop read first: bytes that arrived before a sleep are no sign of life
    setImmediate(() => {
      for (const connection of this.#activities.keys())
        void this.check(connection, netLimits.movedTimeoutMs);
    });
  }

  /** Pings, and marks the connection as silent if nothing arrives in time. False means that it has closed. */
  async check(
    connection: Connection,
    withinMs: number = netLimits.checkTimeoutMs,
  ): Promise<boolean> {
    const answer = pingConnection(connection).then(
      () => true,
      () => {
        // The peer is closing the connection, which must not stay half open.
        connection.close().catch((reason: Error) => connection.abort(reason));
        return false;
      },
    );
    const { clock, peers } = this.#deps;
    const firstMs = withinMs + 2 * (connection.rtt ?? 0);
    for (let waits = 0; connection.status === "open"; waits++) {
      const before = bytesArrived(connection);
      // While other bytes arrive, the answer may be queued behind a transfer.
      if (await settledWithin(clock, waits === 0 ? firstMs : netLimits.pingTimeoutMs, answer)) {
        // A late answer may have measured an outage, which would stretch every deadline for a minute.
        if (waits > 0 && (await answer)) void this.check(connection);
        return answer;
      }
      await afterPoll(); // This process may have been too busy to read.
      if (bytesArrived(connection) === before) peers.markSilent(connection, clock.monotonicMs());
    }
    return false;
  }

  /** As in `Net`. */
  lastArrivalAt(peer: PeerId): number | undefined {
    return this.#arrivedAt.get(peer);
  }

  activityOf(connection: Connection): Activity {
    return this.#activities.get(connection) ?? this.#watch(connection);
  }

  #watch(connection: Connection): Activity {
    const { clock, peers, random } = this.#deps;
    const peer = connection.remotePeer.toString();
    const nowMs = clock.monotonicMs();
    const activity: Activity = {
      openedAtMs: nowMs,
      heardAtMs: nowMs,
      pingedAtMs: nowMs,
      idleMs: netLimits.pingIntervalMs * (0.9 + random.float() * 0.2),
      bytesOut: undefined,
      unansweredTicks: 0,
    };
    this.#activities.set(connection, activity);
    this.#arrivedAt.set(peer, clock.wallMs());
    onArrival(connection, () => {
      activity.heardAtMs = clock.monotonicMs();
      activity.bytesOut = undefined;
      this.#arrivedAt.set(peer, clock.wallMs());
      peers.markHeard(connection);
    });
    return activity;
  }

  #tick(): void {
    const nowMs = nearestTickMs(this.#deps.clock.monotonicMs());
    for (const [connection, activity] of this.#activities) {
      if (connection.status !== "open") {
        this.#activities.delete(connection);
        continue;
      }
      const { bytesOut } = socketTraffic(connection);
      activity.bytesOut ??= bytesOut;
      activity.unansweredTicks = bytesOut > activity.bytesOut ? activity.unansweredTicks + 1 : 0;
      if (isPingDue(activity, nowMs))
        void this.#pingRoutinely(connection, netLimits.checkTimeoutMs);
    }
  }

  async #pingRoutinely(connection: Connection, withinMs: number): Promise<void> {
    const activity = this.activityOf(connection);
    activity.pingedAtMs = Infinity;
    await this.check(connection, withinMs);
    activity.pingedAtMs = this.#deps.clock.monotonicMs();
  }

  /** The first ping waits behind the work that a new connection causes at both ends. So may the next ones, and the lowest counts. */
  async #remeasure(connection: Connection): Promise<void> {
    for (const pauseMs of netLimits.remeasurePausesMs) {
      await this.#deps.clock.sleep(pauseMs);
      if (connection.status !== "open") return;
      const rtt = await (connection as PingableConnection).muxer.ping({});
      connection.rtt = Math.min(rtt, connection.rtt ?? rtt);
    }
  }
}

function isPingDue(
  { heardAtMs, pingedAtMs, idleMs, unansweredTicks }: Activity,
  nowMs: number,
): boolean {
  if (pingedAtMs === Infinity) return false;
  const dueMs = Math.min(heardAtMs + idleMs, pingedAtMs + netLimits.pingIntervalMsMax);
  return unansweredTicks >= unansweredTicksMax || nowMs >= dueMs;
}
