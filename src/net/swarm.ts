/**
 * All that the decisions about addresses, paths and neighbours (overlay.ts) need from the layer below. `libp2p/swarm.ts` provides it
 * over sockets, and the simulator over simulated wires.
 */
import type { Multiaddr } from "@multiformats/multiaddr";
import type { PeerId } from "../core/ports.ts";
import type { RelayQuestion } from "./nat/messages.ts";

export interface PeerStream {
  readonly protocol: string;
  readonly timeline: { readonly open: number };
  abort(error: Error): void;
}

/** One end of an authenticated connection. libp2p's `Connection` has all these members. */
export interface PeerConnection {
  readonly remotePeer: { toString(): PeerId };
  readonly remoteAddr: Multiaddr;
  /** False if a member relays it. */
  readonly direct: boolean;
  readonly direction: "inbound" | "outbound";
  readonly status: "open" | "closing" | "closed" | "aborted" | "reset";
  /** In Unix ms. */
  readonly timeline: { readonly open: number };
  readonly streams: readonly PeerStream[];
  rtt?: number;
  close(): Promise<void>;
  abort(error: Error): void;
  addEventListener(type: "close", listener: () => void, options?: { once: boolean }): void;
  removeEventListener(type: "close", listener: () => void): void;
}

/** What a peer says about itself on a new connection, and again when its addresses change. */
export type Identification<Connection> = {
  readonly connection: Connection;
  readonly protocols: readonly string[];
  /** The peer's user agent. */
  readonly agent?: string | undefined;
  /** The bare address at which the peer sees this end; undefined unless it is plain TCP. */
  readonly observedAddress: string | undefined;
};

export type DialOptions = {
  readonly signal: AbortSignal;
  /** Opens a new connection even if one exists, or another dial is under way. */
  readonly force: boolean;
};

export interface Swarm<Connection extends PeerConnection = PeerConnection> {
  connections(peer?: PeerId): Connection[];
  onOpen(handler: (connection: Connection) => void): void;
  onIdentify(handler: (identification: Identification<Connection>) => void): void;
  /** Calls back when a peer's last connection has closed, before the handlers of `onClose`. */
  onDisconnect(handler: (peer: PeerId) => void): void;
  onClose(handler: (connection: Connection) => void): void;

  /** Resolves if anything listens at a bare or named address. Throws `UNREACHABLE` or `TIMEOUT`. */
  probe(address: string, withinMs?: number, peer?: PeerId): Promise<void>;
  /** Tries those of the addresses that `DialLimiter` allows, one after the other. They may end in a peer id. */
  dial(addresses: readonly string[], options: DialOptions): Promise<Connection>;
  pendingDials(): number;
  /** Tries hole punching to the peer of a relayed connection. Throws as `Dialer`. */
  punch(relayed: Connection): Promise<void>;

  /** Resolves with the round-trip time. Rejects with the signal's reason, or if the connection closes. */
  ping(connection: Connection, signal?: AbortSignal): Promise<number>;
  /** The latest round-trip time, which shows the delay under load. */
  roundTripMs(connection: Connection): number;
  bytesSent(connection: Connection): number;
  onArrival(connection: Connection, handler: (bytes: number) => void): void;

  /** The bare and relayed addresses that the peer itself and earlier answers of the DHT have named. */
  claimedAddresses(peer: PeerId): Promise<string[]>;
  /** The bare, named, web and relayed addresses from the record that the peer has signed. */
  signedAddresses(peer: PeerId): Promise<string[]>;
  /** Asks a connected peer for the peers closest to a key of the DHT, with their addresses. Resolves with undefined if that fails. */
  findNode(
    peer: PeerId,
    key: Uint8Array,
    signal: AbortSignal,
  ): Promise<Map<PeerId, string[]> | undefined>;

  /** The bare addresses on which this node listens. */
  listeningAddresses(): string[];
  /** Replaces the relays among this node's addresses, and tells the connected peers. */
  announceRelays(relays: readonly PeerId[]): void;
  /** The peer answers with `RelayAnswers`. */
  askRelay(connection: Connection, question: RelayQuestion, signal: AbortSignal): Promise<boolean>;
  /** The peer answers with `Neighbours.answerPartRequest`. */
  askToPart(connection: Connection, isReferral: boolean, signal: AbortSignal): Promise<boolean>;
}
