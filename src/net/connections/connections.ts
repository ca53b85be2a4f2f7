/**
 * Tracks connected peers. A peer is up once identify has completed on its first connection and has shown that the peer
 * speaks this network's protocols, until its last connection closes.
 */
import QuickLRU from "quick-lru";
import { raceSignal } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Log, PeerId } from "../../core/ports.ts";
import { bareAddress, ipOf, isLoopback, isUdp, isWeb } from "../addresses.ts";
import { type Sighting, unknownIp } from "../nat/reachability.ts";
import { type PathKind, rankOf } from "../paths/choice.ts";
import { syncProtocol, syncVersionOf } from "../protocol-ids.ts";
import type { Identification, PeerConnection, Swarm } from "../swarm.ts";
import { OldReleases } from "./old-releases.ts";

export type PeerHandler = (peer: PeerId, up: boolean, isAgreed: boolean) => void;
type IdentifiedHandler = (connection: PeerConnection) => void;

/** The peer completed the handshake and then hung up, as it does when it is full or has banned this node. */
export class HungUpError extends CoterieError {
  constructor() {
    super("UNREACHABLE", "the peer closed the connection immediately");
  }
}

export class ConnectedPeers<Connection extends PeerConnection = PeerConnection> {
  readonly oldReleases: OldReleases;
  readonly #swarm: Swarm<Connection>;
  readonly #log: Log;
  readonly #up = new Set<PeerId>();
  /** The bare address at which the peer sees this end; undefined unless it is plain TCP. */
  readonly #identified = new WeakMap<PeerConnection, string | undefined>();
  readonly #punched = new WeakSet<PeerConnection>();
  readonly #silentSinceMs = new WeakMap<PeerConnection, number>();
  readonly #pathHandlers = new Set<(peer: PeerId) => void>();
  readonly #parting = new Set<PeerId>();
  readonly #versions = new QuickLRU<PeerId, string | undefined>({ maxSize: limits.peersKnownMax });
  readonly #handlers = new Set<PeerHandler>();
  readonly #identifiedHandlers = new Set<IdentifiedHandler>();

  constructor(swarm: Swarm<Connection>, log: Log) {
    this.#swarm = swarm;
    this.#log = log;
    this.oldReleases = new OldReleases(log);
    swarm.onIdentify((identification) => this.#onIdentify(identification));
    swarm.onDisconnect((peer) => this.#onDisconnect(peer));
    swarm.onClose((connection) => this.#notifyPathChange(connection));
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
    return [...this.#up];
  }

  get size(): number {
    return this.#up.size;
  }

  /** The open connections with a peer that is up, the oldest first. */
  allConnections(peer: PeerId): Connection[] {
    if (!this.#up.has(peer)) return [];
    return this.#swarm
      .connections(peer)
      .filter((connection) => connection.status === "open")
      .toSorted((a, b) => a.timeline.open - b.timeline.open);
  }

  /** The connections that traffic should use, the oldest first. */
  connections(peer: PeerId): Connection[] {
    const all = this.allConnections(peer);
    const rank = (connection: PeerConnection): number =>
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

  silentSinceMs(connection: PeerConnection): number | undefined {
    return this.#silentSinceMs.get(connection);
  }

  markSilent(connection: PeerConnection, nowMs: number): void {
    if (this.#silentSinceMs.has(connection)) return;
    this.#silentSinceMs.set(connection, nowMs);
    this.#notifyPathChange(connection);
  }

  markHeard(connection: PeerConnection): void {
    if (this.#silentSinceMs.delete(connection)) this.#notifyPathChange(connection);
  }

  /** If the peer goes down before `closed` resolves, handlers are told that this was agreed. */
  async closeByAgreement(peer: PeerId, closed: Promise<unknown>): Promise<void> {
    this.#parting.add(peer);
    await closed;
    this.#parting.delete(peer);
  }

  /** True if its peer has another connection that answers, and is not about to close by agreement. */
  staysUpWithout(connection: PeerConnection): boolean {
    if (this.#parting.has(connection.remotePeer.toString())) return false;
    const all = this.allConnections(connection.remotePeer.toString());
    return all.some((other) => other !== connection && !this.#silentSinceMs.has(other));
  }

  /** Call this for a new connection that hole punching has made. */
  addPunched(connection: PeerConnection): void {
    this.#punched.add(connection);
  }

  /** True if nothing else can be dialled at the address of the connection. */
  isPunched(connection: PeerConnection): boolean {
    return this.#punched.has(connection) || isUdp(connection.remoteAddr);
  }

  /**
   * True for a WebSocket, or if just one end sees the other on loopback, as through `ssh -R`. The
   * IPs of such a connection mean nothing.
   */
  isProxied(connection: PeerConnection): boolean {
    if (isWeb(connection.remoteAddr)) return true;
    const observed = this.#identified.get(connection);
    const remote = bareAddress(connection.remoteAddr);
    if (observed === undefined || remote === undefined) return false;
    return isLoopback(ipOf(observed)) !== isLoopback(ipOf(remote));
  }

  /** How each directly connected peer sees this node. */
  sightings(): Map<PeerId, Sighting> {
    const sightings = new Map<PeerId, Sighting>();
    for (const peer of this.#up) {
      const [connection] = this.connections(peer);
      if (connection === undefined) continue;
      const address = this.#identified.get(connection);
      const ip = isWeb(connection.remoteAddr) ? unknownIp : address && ipOf(address);
      if (ip !== undefined) sightings.set(peer, { ip, over: this.#kindOf(connection) });
    }
    return sightings;
  }

  #kindOf(connection: PeerConnection): Sighting["over"] {
    if (this.isPunched(connection)) return "punched";
    if (connection.direction === "inbound") return "inbound";
    return this.isProxied(connection) ? "proxy" : "outbound";
  }

  /** Resolves with the bare address at which the peer sees this end of a new connection; rejects with the signal's reason. */
  async observedAddress(connection: PeerConnection, signal: AbortSignal): Promise<string> {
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
    return Math.max(0, ...this.connections(peer).map((each) => this.#swarm.roundTripMs(each)));
  }

  isIdentified(connection: PeerConnection): boolean {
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
  async untilIdentified(connection: PeerConnection, signal: AbortSignal): Promise<void> {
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

  #onIdentify(identification: Identification<Connection>): void {
    const { connection, observedAddress, protocols } = identification;
    const name = connection.remotePeer.toString();
    this.#versions.set(name, syncVersionOf(protocols));
    if (connection.status !== "open" || !protocols.includes(syncProtocol)) return;
    if (this.#identified.has(connection)) return; // the peer has new addresses
    if (!this.oldReleases.admits(identification)) return;
    const isNew = !this.#up.has(name);
    this.#identified.set(connection, observedAddress);
    this.#up.add(name);
    if (isNew) this.#notify(name, true);
    for (const handler of this.#identifiedHandlers) handler(connection);
    this.#notifyPathChange(connection);
  }

  #notifyPathChange({ remotePeer }: PeerConnection): void {
    for (const handler of this.#pathHandlers) handler(remotePeer.toString());
  }

  #onDisconnect(peer: PeerId): void {
    if (this.#up.delete(peer)) this.#notify(peer, false);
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

export function pathKindOf({ direct, remoteAddr }: PeerConnection): PathKind {
  if (!direct) return "relayed";
  if (isUdp(remoteAddr)) return "udp";
  return isWeb(remoteAddr) ? "web" : "tcp";
}
