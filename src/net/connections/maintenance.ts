/**
 * `ConnectionMaintenance` works around gaps in libp2p every second:
 * 1. It repeats identify on a connection that stays silent without it, and then closes that, since no protocol can use it.
 * 2. It announces the node's public addresses without confirmation by others, for which there is no service.
 * 3. It drives gossipsub's heartbeat.
 */
import type { Connection } from "@libp2p/interface";
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics } from "../../core/ports.ts";
import { onTick } from "../../core/ticks.ts";
import { bareAddress } from "../addresses.ts";
import { netLimits } from "../limits.ts";
import type { ConnectedPeers } from "./connections.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { socketOf, trafficOf } from "../libp2p/socket-counters.ts";

type ConnectionMaintenanceDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers;
  readonly gossip: { tick(): void };
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
};

type SetUp = {
  readonly openedAtMs: number;
  bytesIn: number;
  silentTicks: number;
  isAskedAgain: boolean;
};

/** A connection younger than this is still setting up. */
const settledMs = 2_000;
const askAgainAfterTicks = 2;
/** Network interfaces rarely change. */
const announceEveryRuns = 30;

export class ConnectionMaintenance {
  readonly #deps: ConnectionMaintenanceDeps;
  readonly #setUps = new WeakMap<Connection, SetUp>();
  #cancel: (() => void) | undefined;
  #runs = 0;
  /** Whether the last run found one identified connection per peer, and none has opened or closed since. */
  #isSettled = false;

  constructor(deps: ConnectionMaintenanceDeps) {
    this.#deps = deps;
    deps.node.addEventListener("connection:open", ({ detail: connection }) => {
      const openedAtMs = deps.clock.monotonicMs();
      this.#setUps.set(connection, { openedAtMs, bytesIn: 0, silentTicks: 0, isAskedAgain: false });
      this.#isSettled = false;
    });
    deps.node.addEventListener("connection:close", () => void (this.#isSettled = false));
  }

  start(): void {
    this.#announcePublicAddresses();
    this.#cancel = onTick(this.#deps.clock, () => {
      if (++this.#runs % announceEveryRuns === 0) this.#announcePublicAddresses();
      if (!this.#isSettled) this.#run();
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

  #run(): void {
    const { node, peers } = this.#deps;
    const all = node.getConnections();
    this.#isSettled =
      all.length === peers.size &&
      all.every((one) => peers.isIdentified(one) && this.#ageMs(one) > settledMs);
    for (const connection of all) this.#identifyOrClose(connection);
  }

  #ageMs(connection: Connection): number {
    const nowMs = this.#deps.clock.monotonicMs();
    return nowMs - (this.#setUps.get(connection)?.openedAtMs ?? nowMs);
  }

  #identifyOrClose(connection: Connection): void {
    const { node, peers, metrics, log } = this.#deps;
    const setUp = this.#setUps.get(connection);
    if (peers.isIdentified(connection) || connection.status !== "open" || !setUp) return;
    const { bytesIn } = trafficOf(socketOf(connection));
    setUp.silentTicks = bytesIn > setUp.bytesIn ? 0 : setUp.silentTicks + 1;
    setUp.bytesIn = bytesIn;
    const isSilent = setUp.silentTicks >= netLimits.handshakeSilentTicksMax;
    if (isSilent || this.#ageMs(connection) > netLimits.handshakeMsMax) {
      if (peers.isUp(connection.remotePeer.toString())) return;
      metrics.count("net.unidentified_closed");
      connection.abort(new Error("the peer did not identify itself"));
    } else if (setUp.silentTicks >= askAgainAfterTicks && !setUp.isAskedAgain) {
      setUp.isAskedAgain = true;
      node.services.identify.identify(connection).catch((error: unknown) => {
        log.debug("identify failed again", { reason: toCoterieError(error).message });
      });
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
