/**
 * Tracks connected peers. A peer is up once identify has completed on its first connection and has shown that the peer
 * speaks this network's protocols, until its last connection closes.
 */
import type { Socket } from "node:net";
import type {
  Connection,
  IdentifyResult,
  MessageStream,
  PeerId as Libp2pPeerId,
} from "@libp2p/interface";
import QuickLRU from "quick-lru";
import { raceSignal } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import type { Log, PeerId } from "../../../core/ports.ts";
import { bareAddress, ipOf, isLoopback, isWeb } from "../addresses.ts";
import { type Libp2pNode, type PingableConnection, syncVersionOf } from "../libp2p/libp2p.ts";
import { type Sighting, unknownIp } from "../nat/reachability.ts";
import { type PathKind, rankOf } from "../paths/choice.ts";

export type PeerHandler = (peer: PeerId, up: boolean, isAgreed: boolean) => void;
type IdentifiedHandler = (connection: Connection) => void;

/** The peer completed the handshake and then hung up, as it does when it is full or has banned this node. */
export class HungUpError extends CoterieError {
  constructor() {
    super("UNREACHABLE", "the peer closed the connection immediately");
  }
}

export class ConnectedPeers {
  readonly #node: Libp2pNode;
  readonly #protocol: string;
  readonly #log: Log;
  readonly #up = new Map<PeerId, Libp2pPeerId>();
  /** The bare address at which the peer sees this end; undefined unless it is plain TCP. */
  readonly #identified = new WeakMap<Connection, string | undefined>();
  readonly #punched = new WeakSet<Connection>();
  readonly #silentSinceMs = new WeakMap<Connection, number>();
  readonly #pathHandlers = new Set<(peer: PeerId) => void>();
  readonly #parting = new Set<PeerId>();
  readonly #versions = new QuickLRU<PeerId, string | undefined>({ maxSize: limits.peersKnownMax });
  readonly #handlers = new Set<PeerHandler>();
  readonly #identifiedHandlers = new Set<IdentifiedHandler>();

  /** Ignores peers that do not speak `protocol`. */
  constructor(node: Libp2pNode, protocol: string, log: Log) {
    this.#node = node;
    this.#protocol = protocol;
    this.#log = log;
    node.addEventListener("peer:identify", (event) => this.#onIdentify(event.detail));
    node.addEventListener("peer:disconnect", (event) => this.#onDisconnect(event.detail));
    node.addEventListener("connection:close", (event) => this.#notifyPathChange(event.detail));
  }

  /** Calls back when a peer comes up or goes down. Returns a function that removes the handler. */
  onChange(handler: PeerHandler): () => void {
    this.#handlers.add(handler);
    return () => this.#handlers.delete(handler);
  }

  /** Calls back for every connection after identify. Returns a function that removes the handler. */
  onIdentified(handler: IdentifiedHandler): () => void {
    this.#identifiedHandlers.add(handler);
    return () => this.#identifiedHandlers.delete(handler);
  }

  /** Calls back when a connection is identified, falls silent, answers again or closes. */
  onPathChange(handler: (peer: PeerId) => void): () => void {
    this.#pathHandlers.add(handler);
    return () => this.#pathHandlers.delete(handler);
  }

  isUp(peer: PeerId): boolean {
    return this.#up.has(peer);
  }

  names(): PeerId[] {
    return [...this.#up.keys()];
  }

  get size(): number {
    return this.#up.size;
  }

  idOf(peer: PeerId): Libp2pPeerId | undefined {
    return this.#up.get(peer);
  }

  /** The open connections with a peer that is up, the oldest first. */
  allConnections(peer: PeerId): Connection[] {
    const id = this.#up.get(peer);
    if (id === undefined) return [];
    return this.#node
      .getConnections(id)
      .filter((connection) => connection.status === "open")
      .toSorted((a, b) => a.timeline.open - b.timeline.open);
  }

  /** The connections that traffic should use, the oldest first. */
  connections(peer: PeerId): Connection[] {
    const all = this.allConnections(peer);
    const rank = (connection: Connection): number =>
      rankOf({ kind: pathKindOf(connection), silentSinceMs: this.silentSinceMs(connection) });
    const best = Math.min(...all.map(rank));
    return all.filter((connection) => rank(connection) === best);
  }

  /** The connection for new streams. A newer one may only verify an address. Throws `UNREACHABLE`. */
  pathTo(peer: PeerId): Connection {
    const [oldest] = this.connections(peer);
    if (oldest !== undefined) return oldest;
    throw new CoterieError("UNREACHABLE", "there is no connection with the peer");
  }

  /** True if the peer has a connection that is not silent. */
  isAnswering(peer: PeerId): boolean {
    return this.allConnections(peer).some((each) => !this.#silentSinceMs.has(each));
  }

  /** The best direct connection with the peer that is not silent. */
  directPath(peer: PeerId): Connection | undefined {
    return this.connections(peer).find((each) => each.direct && !this.#silentSinceMs.has(each));
  }

  /** True if the peer has a TCP connection that is not silent, so that no path would be better. */
  hasTcpPath(peer: PeerId): boolean {
    const path = this.directPath(peer);
    return path !== undefined && pathKindOf(path) === "tcp";
  }

  silentSinceMs(connection: Connection): number | undefined {
    return this.#silentSinceMs.get(connection);
  }

  markSilent(connection: Connection, nowMs: number): void {
    if (this.#silentSinceMs.has(connection)) return;
    this.#silentSinceMs.set(connection, nowMs);
    this.#notifyPathChange(connection);
  }

  markHeard(connection: Connection): void {
    if (this.#silentSinceMs.delete(connection)) this.#notifyPathChange(connection);
  }

  /** If the peer goes down before `closed` resolves, handlers are told that this was agreed. */
  async closeByAgreement(peer: PeerId, closed: Promise<unknown>): Promise<void> {
    this.#parting.add(peer);
    await closed;
    this.#parting.delete(peer);
  }

  /** True if its peer has another connection that answers, and is not about to close by agreement. */
  staysUpWithout(connection: Connection): boolean {
    if (this.#parting.has(connection.remotePeer.toString())) return false;
    const all = this.allConnections(connection.remotePeer.toString());
    return all.some((other) => other !== connection && !this.#silentSinceMs.has(other));
  }

  /** Call this for a new connection that hole punching has made. */
  addPunched(connection: Connection): void {
    this.#punched.add(connection);
  }

  /** True if nothing else can be dialled at the address of the connection. */
  isPunched(connection: Connection): boolean {
    return this.#punched.has(connection);
  }

  /**
   * True for a WebSocket, or if just one end sees the other on loopback, as through `ssh -R`. The
   * IPs of such a connection mean nothing.
   */
  isProxied(connection: Connection): boolean {
    if (isWeb(connection.remoteAddr)) return true;
    const observed = this.#identified.get(connection);
    const remote = bareAddress(connection.remoteAddr);
    if (observed === undefined || remote === undefined) return false;
    return isLoopback(ipOf(observed)) !== isLoopback(ipOf(remote));
  }

  /** How each directly connected peer sees this node. */
  sightings(): Map<PeerId, Sighting> {
    const sightings = new Map<PeerId, Sighting>();
    for (const peer of this.#up.keys()) {
      const [connection] = this.connections(peer);
      if (connection === undefined) continue;
      const address = this.#identified.get(connection);
      const ip = isWeb(connection.remoteAddr) ? unknownIp : address && ipOf(address);
      if (ip !== undefined) sightings.set(peer, { ip, over: this.#kindOf(connection) });
    }
    return sightings;
  }

  #kindOf(connection: Connection): Sighting["over"] {
    if (this.isPunched(connection)) return "punched";
    if (connection.direction === "inbound") return "inbound";
    return this.isProxied(connection) ? "proxy" : "outbound";
  }

  /** Resolves with the bare address at which the peer sees this end of a new connection; rejects with the signal's reason. */
  async observedAddress(connection: Connection, signal: AbortSignal): Promise<string> {
    const identified = Promise.withResolvers<void>();
    const forget = this.onIdentified((one) => {
      if (one === connection) identified.resolve();
    });
    if (this.#identified.has(connection)) identified.resolve();
    await raceSignal(identified.promise, signal).finally(forget);
    const address = this.#identified.get(connection);
    if (address !== undefined) return address;
    throw new CoterieError("UNREACHABLE", "the peer does not say where it sees this node");
  }

  /** As in `RunningNet.protocolVersion`. */
  versionOf(peer: PeerId): string | undefined {
    return this.#versions.get(peer);
  }

  /** As in `Net`. */
  roundTripMs(peer: PeerId): number {
    // the muxer also knows the pings of `SendWindow`, which show the delay under load
    const connections = this.connections(peer) as PingableConnection[];
    return Math.max(0, ...connections.map(({ muxer }) => muxer.getRTT()));
  }

  isIdentified(connection: Connection): boolean {
    return this.#identified.has(connection);
  }

  /** Resolves when the peer is up; rejects with the signal's reason. */
  async untilUp(peer: PeerId, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#up.has(peer)) return;
    await new Promise<void>((resolve, reject) => {
      const onAbort = (): void => finish(() => reject(signal.reason));
      const forget = this.onChange((name, up) => {
        if (up && name === peer) finish(resolve);
      });
      const finish = (settle: () => void): void => {
        forget();
        signal.removeEventListener("abort", onAbort);
        settle();
      };
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }

  /** Resolves when the connection's peer is up; rejects `UNREACHABLE` if the connection closes before. */
  async untilIdentified(connection: Connection, signal: AbortSignal): Promise<void> {
    const closed = new AbortController();
    const onClose = (): void => closed.abort(new HungUpError());
    connection.addEventListener("close", onClose, { once: true });
    if (connection.status !== "open") onClose();
    try {
      const peer = connection.remotePeer.toString();
      await this.untilUp(peer, AbortSignal.any([signal, closed.signal]));
    } finally {
      connection.removeEventListener("close", onClose);
    }
  }

  #onIdentify(result: IdentifyResult): void {
    const { connection, observedAddr, peerId, protocols } = result;
    const name = peerId.toString();
    this.#versions.set(name, syncVersionOf(protocols));
    if (connection.status !== "open" || !protocols.includes(this.#protocol)) return;
    if (this.#identified.has(connection)) return; // the peer has new addresses
    const isNew = !this.#up.has(name);
    this.#identified.set(connection, observedAddr && bareAddress(observedAddr));
    this.#up.set(name, peerId);
    if (isNew) this.#notify(name, true);
    for (const handler of this.#identifiedHandlers) handler(connection);
    this.#notifyPathChange(connection);
  }

  #notifyPathChange({ remotePeer }: Connection): void {
    for (const handler of this.#pathHandlers) handler(remotePeer.toString());
  }

  #onDisconnect(id: Libp2pPeerId): void {
    const name = id.toString();
    if (this.#up.delete(name)) this.#notify(name, false);
  }

  /** Catches errors of handlers: inside an event of libp2p they would end the process. */
  #notify(peer: PeerId, up: boolean): void {
    for (const handler of this.#handlers) {
      try {
        handler(peer, up, !up && this.#parting.has(peer));
      } catch (error) {
        this.#log.error("a handler of peer changes failed", {
          peer,
          reason: toCoterieError(error).message,
        });
      }
    }
  }
}

export function pathKindOf({ direct, remoteAddr }: Connection): PathKind {
  if (!direct) return "relayed";
  return isWeb(remoteAddr) ? "web" : "tcp";
}

export type Traffic = { readonly bytesIn: number; readonly bytesOut: number };

/** What libp2p's connection does not declare; a test checks it. */
type SocketConnection = Connection & {
  readonly maConn: MessageStream & SocketCounters & { readonly socket?: SocketCounters };
};
/** A relayed connection has its own. */
type SocketCounters = Partial<Pick<Socket, "bytesRead" | "bytesWritten">>;

export function socketTraffic(connection: Connection): Traffic {
  const { maConn } = connection as SocketConnection;
  const { bytesRead = 0, bytesWritten = 0 } = maConn.socket ?? maConn;
  return { bytesIn: bytesRead, bytesOut: bytesWritten };
}

export function onArrival(connection: Connection, handler: (bytes: number) => void): void {
  const { maConn } = connection as SocketConnection;
  maConn.addEventListener("message", ({ data }) => handler(data.byteLength));
}

const arrived = new WeakMap<Connection, number>();

/** Bytes that have arrived since the first call. Unlike the socket's counter, it leaves out what an injected fault holds back. */
export function bytesArrived(connection: Connection): number {
  if (!arrived.has(connection)) {
    arrived.set(connection, 0);
    onArrival(connection, (bytes) => arrived.set(connection, arrived.get(connection)! + bytes));
  }
  return arrived.get(connection)!;
}
