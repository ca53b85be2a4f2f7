/**
 * `ConnectionMaintenance` works around gaps in libp2p every second:
 * 1. It repeats identify where it failed, and closes connections without it, since no protocol can use them.
 * 2. If two peers have dialled each other at the same time, the peer with the smaller id closes the later connection, unless
 *    it is in use.
 * 3. gossipsub has one stream per peer and direction and does not replace a failed one while the peer stays connected. It is
 *    notified of the connection again; if that does not help, the connection is closed.
 * 4. It closes a relayed connection once there is a direct one.
 * 5. It announces the node's public addresses without confirmation by others, for which there is no service.
 * 6. It drives gossipsub's heartbeat.
 */
import type { Connection } from "@libp2p/interface";
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId } from "../../../core/ports.ts";
import { onTick } from "../../../core/ticks.ts";
import { bareAddress } from "../addresses.ts";
import { netLimits } from "../limits.ts";
import type { ConnectedPeers } from "./connections.ts";
import { gossipsubProtocol } from "../libp2p/gossipsub.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";

type ConnectionMaintenanceDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers;
  readonly gossip: { tick(): void };
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
};

/** A connection younger than this is still setting up. */
const settledMs = 2_000;
const gossipRepairsMax = 3;
/** Between repairs; the time doubles, since a busy peer may need long to answer. */
const repairIntervalMs = 2_000;
/** Network interfaces rarely change. */
const announceEveryRuns = 30;

export class ConnectionMaintenance {
  readonly #deps: ConnectionMaintenanceDeps;
  readonly #openedAtMs = new WeakMap<Connection, number>();
  readonly #askedAgain = new WeakSet<Connection>();
  readonly #gossipRepairs = new Map<PeerId, { readonly count: number; readonly nextMs: number }>();
  #cancel: (() => void) | undefined;
  #runs = 0;
  /** Whether the last run found one identified connection per peer, and none has opened or closed since. */
  #isSettled = false;

  constructor(deps: ConnectionMaintenanceDeps) {
    this.#deps = deps;
    deps.node.addEventListener("connection:open", ({ detail: connection }) => {
      this.#openedAtMs.set(connection, deps.clock.monotonicMs());
      this.#isSettled = false;
    });
    deps.node.addEventListener("connection:close", () => void (this.#isSettled = false));
  }

  start(): void {
    this.#announcePublicAddresses();
    this.#cancel = onTick(this.#deps.clock, () => {
      if (++this.#runs % announceEveryRuns === 0) this.#announcePublicAddresses();
      if (!this.#isInOrder()) this.#run();
      this.#deps.gossip.tick();
    });
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Call this when the addresses of this machine may have changed. */
  announceAddresses(): void {
    this.#announcePublicAddresses();
    void this.#deps.node.services.identifyPush.push();
  }

  #isInOrder(): boolean {
    const { node, peers } = this.#deps;
    const hasStreams = node.services.gossip.streamsOutbound.size === peers.size;
    return this.#isSettled && hasStreams && this.#gossipRepairs.size === 0;
  }

  #run(): void {
    const { node, peers } = this.#deps;
    const all = node.getConnections();
    this.#isSettled =
      all.length === peers.size &&
      all.every((one) => peers.isIdentified(one) && this.#ageMs(one) > settledMs);
    for (const connection of all) this.#identifyOrClose(connection);
    for (const peer of peers.names()) {
      const connections = peers.connections(peer).filter((one) => this.#ageMs(one) > settledMs);
      this.#repairGossip(peer, connections);
    }
    for (const peer of this.#gossipRepairs.keys()) {
      if (!peers.isUp(peer)) this.#gossipRepairs.delete(peer);
    }
  }

  #ageMs(connection: Connection): number {
    const nowMs = this.#deps.clock.monotonicMs();
    return nowMs - (this.#openedAtMs.get(connection) ?? nowMs);
  }

  #identifyOrClose(connection: Connection): void {
    const { node, peers, metrics, log } = this.#deps;
    if (peers.isIdentified(connection) || connection.status !== "open") return;
    const ageMs = this.#ageMs(connection);
    if (ageMs < settledMs) return;
    if (ageMs > settledMs + netLimits.identifyMs) {
      if (peers.isUp(connection.remotePeer.toString())) return;
      metrics.count("net.unidentified_closed");
      connection.abort(new Error("the peer did not identify itself"));
    } else if (!this.#askedAgain.has(connection)) {
      this.#askedAgain.add(connection);
      node.services.identify.identify(connection).catch((error: unknown) => {
        log.debug("identify failed again", { reason: toCoterieError(error).message });
      });
    }
  }

  #repairGossip(peer: PeerId, connections: readonly Connection[]): void {
    const { gossip } = this.#deps.node.services;
    const [connection] = connections;
    if (connection === undefined) return;
    if (gossip.peers.has(peer) && gossip.streamsOutbound.has(peer)) {
      this.#gossipRepairs.delete(peer);
      return;
    }
    const nowMs = this.#deps.clock.monotonicMs();
    const { count, nextMs } = this.#gossipRepairs.get(peer) ?? { count: 0, nextMs: nowMs };
    if (nowMs < nextMs) return;
    const repairs = { count: count + 1, nextMs: nowMs + repairIntervalMs * 2 ** count };
    this.#gossipRepairs.set(peer, repairs);
    this.#deps.metrics.count("gossip.streams_repaired");
    if (count < gossipRepairsMax) {
      this.#reintroduce(connection);
      return;
    }
    this.#deps.log.debug("closing a connection without a gossip stream", { peer });
    for (const each of connections) each.abort(new Error("cannot open a gossip stream"));
  }

  #reintroduce(connection: Connection): void {
    const { registrar } = this.#deps.node.services.inner;
    for (const topology of registrar.getTopologies(gossipsubProtocol)) {
      void topology.onConnect?.(connection.remotePeer, connection);
    }
  }

  #announcePublicAddresses(): void {
    const { addressManager, transportManager } = this.#deps.node.services.inner;
    for (const address of transportManager.getAddrs()) {
      if (bareAddress(address) === undefined) continue; // relayed ones are always announced
      addressManager.confirmObservedAddr(address, { type: "transport", ttl: Infinity });
    }
  }
}
