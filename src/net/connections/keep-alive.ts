/**
 * Notices connections that have fallen silent, as after a closed lid, a pulled cable or a router's
 * restart. Their sockets would stay open for minutes. `paths/choice.ts` decides what happens to them.
 *
 * A connection is pinged when it has been idle, when nothing comes back for what was sent, and when
 * either end may have changed networks. These are yamux pings, one small frame each way. libp2p's own
 * monitor is off, since it opens a stream for each ping, which was most of an idle node's CPU time.
 */
import QuickLRU from "quick-lru";
import { settledWithin } from "../../core/concurrency.ts";
import { limits } from "../../core/limits.ts";
import type { Clock, PeerId, Random } from "../../core/ports.ts";
import { slowdownOf } from "../../core/slowdown.ts";
import { nearestTickMs, onTick } from "../../core/ticks.ts";
import { netLimits } from "../limits.ts";
import type { PeerConnection, Swarm } from "../swarm.ts";
import type { ConnectedPeers } from "./connections.ts";

type ConnectionMonitorDeps = {
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  readonly clock: Clock;
  readonly random: Random;
};

type Activity = {
  readonly openedAtMs: number;
  heardAtMs: number;
  /** Unlike the socket's counter, this leaves out what an injected fault holds back. */
  bytesIn: number;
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

export class ConnectionMonitor {
  readonly #deps: ConnectionMonitorDeps;
  /** In Unix ms, since monotonic time can stand still while the machine sleeps. */
  readonly #arrivedAt = new QuickLRU<PeerId, number>({ maxSize: limits.peersKnownMax });
  readonly #activities = new Map<PeerConnection, Activity>();
  #cancel: (() => void) | undefined;

  constructor(deps: ConnectionMonitorDeps) {
    this.#deps = deps;
    deps.swarm.onOpen((opened) => {
      // yamux sets its window sizes by the first round trip.
      void this.#pingRoutinely(opened, netLimits.pingTimeoutMs);
      this.#remeasure(opened).catch(() => undefined); // The connection has closed.
      // The peer may have dialled because its other connections are dead.
      for (const other of deps.swarm.connections(opened.remotePeer.toString())) {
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
    this.#deps.clock.after(0, () => {
      for (const connection of this.#activities.keys())
        void this.check(connection, netLimits.movedTimeoutMs);
    });
  }

  /** Pings, and marks the connection as silent if nothing arrives in time. False means that it has closed. */
  async check(
    connection: PeerConnection,
    withinMs: number = netLimits.checkTimeoutMs,
  ): Promise<boolean> {
    const answer = this.#ping(connection).then(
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
      const activity = this.activityOf(connection);
      const before = activity.bytesIn;
      // While other bytes arrive, the answer may be queued behind a transfer.
      if (await settledWithin(clock, waits === 0 ? firstMs : netLimits.pingTimeoutMs, answer)) {
        // A late answer may have measured an outage, which would stretch every deadline for a minute.
        if (waits > 0 && (await answer)) void this.check(connection);
        return answer;
      }
      await clock.sleep(0); // This process may have been too busy to read.
      if (activity.bytesIn === before) peers.markSilent(connection, clock.monotonicMs());
    }
    return false;
  }

  /** Pings the path that traffic uses, and starts over if another takes its place meanwhile. */
  async pingPeer(peer: PeerId, signal: AbortSignal): Promise<number> {
    const { peers } = this.#deps;
    const connection = peers.pathTo(peer);
    const replaced = Promise.withResolvers<undefined>();
    const forget = peers.onPathChange(() => {
      if (peers.connections(peer)[0] !== connection) replaced.resolve(undefined);
    });
    const answer = Promise.race([this.#ping(connection, signal), replaced.promise]);
    return (await answer.finally(forget)) ?? this.pingPeer(peer, signal);
  }

  /** As in `Net`. */
  lastArrivalAt(peer: PeerId): number | undefined {
    return this.#arrivedAt.get(peer);
  }

  activityOf(connection: PeerConnection): Activity {
    return this.#activities.get(connection) ?? this.#watch(connection);
  }

  async #ping(connection: PeerConnection, signal?: AbortSignal): Promise<number> {
    return (connection.rtt = await this.#deps.swarm.ping(connection, signal));
  }

  #watch(connection: PeerConnection): Activity {
    const { clock, peers, random, swarm } = this.#deps;
    const peer = connection.remotePeer.toString();
    const nowMs = clock.monotonicMs();
    const activity: Activity = {
      openedAtMs: nowMs,
      heardAtMs: nowMs,
      bytesIn: 0,
      pingedAtMs: nowMs,
      idleMs: netLimits.pingIntervalMs * (0.9 + random.float() * 0.2),
      bytesOut: undefined,
      unansweredTicks: 0,
    };
    this.#activities.set(connection, activity);
    this.#arrivedAt.set(peer, clock.wallMs());
    swarm.onArrival(connection, (bytes) => {
      activity.bytesIn += bytes;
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
      const bytesOut = this.#deps.swarm.bytesSent(connection);
      activity.bytesOut ??= bytesOut;
      activity.unansweredTicks = bytesOut > activity.bytesOut ? activity.unansweredTicks + 1 : 0;
      if (isPingDue(activity, nowMs, slowdownOf(this.#deps.clock)))
        void this.#pingRoutinely(connection, netLimits.checkTimeoutMs);
    }
  }

  async #pingRoutinely(connection: PeerConnection, withinMs: number): Promise<void> {
    const activity = this.activityOf(connection);
    activity.pingedAtMs = Infinity;
    // Only routine pings wait longer under load. The others follow a sign that the path is dead, and traffic waits for their verdict.
    await this.check(connection, withinMs * slowdownOf(this.#deps.clock));
    activity.pingedAtMs = this.#deps.clock.monotonicMs();
  }

  /** The first ping waits behind the work that a new connection causes at both ends. So may the next ones, and the lowest counts. */
  async #remeasure(connection: PeerConnection): Promise<void> {
    for (const pauseMs of netLimits.remeasurePausesMs) {
      await this.#deps.clock.sleep(pauseMs);
      if (connection.status !== "open") return;
      const rtt = await this.#deps.swarm.ping(connection);
      connection.rtt = Math.min(rtt, connection.rtt ?? rtt);
    }
  }
}

function isPingDue(
  { heardAtMs, pingedAtMs, idleMs, unansweredTicks }: Activity,
  nowMs: number,
  slowdown: number,
): boolean {
  if (pingedAtMs === Infinity) return false;
  const dueMs = Math.min(heardAtMs + idleMs, pingedAtMs + netLimits.pingIntervalMsMax);
  return unansweredTicks >= unansweredTicksMax * slowdown || nowMs >= dueMs;
}
