/**
 * Decides which connections may be made. It refuses peers that are banned or blocked by an injected fault, in both
 * directions and at every stage at which their id is known. It also refuses dials over the budget, connections over the
 * limit, and connections for which too many handshakes are unfinished.
 */
import type {
  ConnectionGater,
  MultiaddrConnection,
  PeerId as Libp2pPeerId,
} from "@libp2p/interface";
import { setBounded } from "../../core/bounded-map.ts";
import { limits } from "../../core/limits.ts";
import type { Clock, Metrics, PeerId } from "../../core/ports.ts";
import {
  dialableAddress,
  hostOfConnection,
  isNamed,
  isWeb,
  peerOf,
  webAddress,
} from "../addresses.ts";
import { netLimits } from "../limits.ts";
import type { DialLimiter } from "./dialer.ts";
import type { Handshake, Handshakes } from "./handshakes.ts";
import { trafficOf } from "../libp2p/socket-counters.ts";
import { FairPool } from "../channels/fair-pool.ts";

type ConnectionGaterDeps = {
  /** The limiter is created after the libp2p node. */
  budget(): DialLimiter;
  readonly handshakes: Handshakes;
  readonly clock: Clock;
  readonly metrics: Metrics;
  isBlocked(peer: PeerId): boolean;
  /** Called when a handshake has authenticated the peer. */
  identified(connection: object, peer: PeerId): Promise<void> | void;
  /** True at the limit of connections in this direction, in all or with this peer. */
  isFull(direction: "inbound" | "outbound", peer?: Libp2pPeerId): boolean;
};

export function connectionGater(deps: ConnectionGaterDeps): ConnectionGater {
  /** Unfinished handshakes of inbound connections, by host. */
  const pending = new FairPool<MultiaddrConnection>({
    ...deps,
    name: "handshakes",
    itemsMax: netLimits.pendingUpgradesMax,
    staleMs: netLimits.handshakeStaleMs,
    close: (connection) => connection.abort(new Error("replaced by a newer connection")),
  });
  const settle = (connection: MultiaddrConnection): void =>
    pending.delete(hostOfConnection(connection), connection);
  const watched = new WeakMap<MultiaddrConnection, Handshake>();
  const watch = (connection: MultiaddrConnection): void => {
    const handshake: Handshake = {
      bytesRead: () => trafficOf(connection).bytesIn,
      abort: (reason) => connection.abort(reason),
    };
    watched.set(connection, handshake);
    deps.handshakes.begin(handshake);
    const onClose = (): void => {
      settle(connection);
      deps.handshakes.end(handshake, "failed");
    };
    connection.addEventListener("close", onClose, { once: true });
  };
  const count = (name: string, denied: boolean): boolean => {
    if (denied) deps.metrics.count(name);
    return denied;
  };
  const isCut = (peer: { toString(): string }): boolean =>
    count("net.blocked", deps.isBlocked(peer.toString()));
  const identified = async (peer: Libp2pPeerId, connection: object): Promise<boolean> => {
    await deps.identified(connection, peer.toString());
    return isCut(peer);
  };
  const isOver = (...of: Parameters<typeof deps.isFull>): boolean =>
    count("net.over_connection_limit", deps.isFull(...of));

  return {
    denyDialPeer: (peer) => isCut(peer) || isOver("outbound"),
    denyDialMultiaddr: (address) => {
      const web = webAddress(address);
      // A mere claim must not make this node send HTTP requests, so only `Dialer` permits these.
      if (web !== undefined) return !deps.budget().isPermitted(web);
      const known = dialableAddress(address);
      if (isNamed(address)) return true; // `Dialer` resolves those from tickets and signed records
      return known !== undefined && !deps.budget().allows(known, peerOf(address));
    },
    denyInboundConnection: (connection) => {
      watch(connection);
      return isOver("inbound") || !pending.add(hostOfConnection(connection), connection);
    },
    denyInboundEncryptedConnection: (peer, connection) => {
      settle(connection);
      return identified(peer, connection);
    },
    denyOutboundEncryptedConnection: identified,
    // again, since many other handshakes may have finished meanwhile
    denyInboundUpgradedConnection: (peer, connection) => {
      // A hole-punched connection can be inbound without having been accepted.
      const handshake = watched.get(connection);
      if (handshake !== undefined) deps.handshakes.end(handshake, "connected");
      return isCut(peer) || isOver("inbound", peer);
    },
    denyOutboundUpgradedConnection: (peer) => isCut(peer) || isOver("outbound"),
    filterMultiaddrForPeer: (_peer, address) =>
      dialableAddress(address) !== undefined || isNamed(address) || isWeb(address),
  };
}

/** Peers that are banned for some time. If there are too many, the oldest ban ends early. */
export class DenyList {
  readonly #clock: Clock;
  readonly #until = new Map<PeerId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(peer: PeerId, forMs: number): void {
    setBounded(this.#until, peer, this.#clock.monotonicMs() + forMs, limits.penalizedPeersMax);
  }

  has(peer: PeerId): boolean {
    const untilMs = this.#until.get(peer);
    if (untilMs === undefined) return false;
    if (this.#clock.monotonicMs() < untilMs) return true;
    this.#until.delete(peer);
    return false;
  }
}
