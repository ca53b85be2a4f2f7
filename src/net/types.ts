/** The interface of the network beyond the ports in `core/ports.ts`. */
import type { Identity } from "../core/identity.ts";
import type {
  BulkChannel,
  BulkNet,
  Clock,
  Gate,
  Log,
  Metrics,
  Net,
  NetworkKeys,
  PeerId,
  Providers,
  PubSub,
  Random,
} from "../core/ports.ts";
import type { ByteRateLimits } from "../core/token-bucket.ts";
import type { Presence } from "./neighbours/member-ring.ts";
import type { FailedCall } from "./public-dht/calls.ts";
import type { DhtState } from "./public-dht/supervisor.ts";
import type { PublicDhtSettings } from "./public-dht/transport.ts";

/** What is known of the group before its members are. */
export type RosterView = {
  /** The number of keys that were ever admitted. */
  size(): number;
  /** True while the gate accepts only the peers of the ticket. */
  isJoining(): boolean;
};

export type HandshakeMode = "both" | "standard" | "legacy";

export type NetDeps = {
  readonly identity: Identity;
  readonly network: NetworkKeys;
  /** `both` by default. */
  readonly handshake?: HandshakeMode;
  /** Decides who may connect. Without one, everybody who knows the network's secret may. */
  readonly gate?: Gate | undefined;
  /** Without one, the group counts as small. */
  readonly roster?: RosterView;
  /** Multiaddrs such as `/ip4/127.0.0.1/tcp/0`. */
  readonly listen: readonly string[];
  /** More bare, named or web addresses at which others reach this node; none by default. */
  readonly announce?: readonly string[];
  /** Where to accept WebSockets; nowhere by default. Only `announce` tells others about it. */
  readonly websocket?: { readonly host: string; readonly port: number } | undefined;
  /** The current value of `network.proxy`: `auto`, `none` or a URL. */
  readonly proxy?: (() => string) | undefined;
  /** Also listens on the rendezvous port of the network, and looks for lost peers there. */
  readonly rendezvousPort: boolean;
  /** Port of the bulk transport on the IPs of `listen`; 0, the default, means any free one. */
  readonly bulkPort?: number;
  /** Multiaddrs ending in `/p2p/<peer id>`, from a ticket. */
  readonly bootstrap: readonly string[];
  readonly mdns: boolean;
  /** @internal Present if `network.publicDht` is on. */
  readonly publicDht?: PublicDhtSettings | undefined;
  /** Asks the router to let others in while nobody can be reached from outside; false by default. */
  readonly portMapping?: boolean;
  /** 0 is automatic. */
  readonly connectionsWanted: number;
  readonly connectionsMax: number;
  /** @internal The setting `network.sparse`. */
  readonly sparse?: boolean;
  readonly addressBookFile: string;
  /** Keeps the addresses that peers advertise; by default beside the address book. */
  readonly advertisedFile?: string;
  /** Limits what this node relays for others; there is no limit by default. */
  readonly relayRates?: () => ByteRateLimits;
  readonly faults: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
};

/** Injected faults for the bytes that one peer sends to this node. */
export type LinkShape = {
  readonly latencyMs?: number;
  /** Uniform deviation from the latency, up to this much in both directions. Bytes stay in order. */
  readonly jitterMs?: number;
  /** The probability that bytes which arrive together are lost: they, and all after them, arrive when TCP has sent them again. */
  readonly loss?: number;
  readonly bitsPerSecond?: number;
  /** Keeps the connection open but delivers nothing. */
  readonly stall?: boolean;
  /** @internal Dials time out, and a close by the peer goes unnoticed. */
  readonly silent?: boolean;
  /** The probability per second that a connection is reset. */
  readonly resetPerSecond?: number;
};

/** A connected peer, without its name, which is in the member list. */
export type ConnectedPeer = {
  readonly peerId: PeerId;
  readonly address: string;
  readonly direction: "inbound" | "outbound";
  /** `punched`: a direct connection through the routers of both sides. */
  readonly path: "direct" | "punched" | "relayed";
  /** The member that relays the connection. */
  readonly relay: PeerId | null;
  /** @internal Present for a WebSocket, whose `path` is `direct`, and for the public DHT, whose is `punched`. */
  readonly transport?: "websocket" | "public-dht";
  /** @internal The proxy through which this node opened the WebSocket, without its password. */
  readonly proxy?: string;
  readonly connectedMs: number;
  readonly rttMs: number | null;
  /** Over its connections that are open now, transfers and tunnels included. */
  readonly bytesIn: number;
  readonly bytesOut: number;
};

/** A path that was tried in vain. */
export type FailedPath = Pick<ConnectedPeer, "path" | "relay"> & {
  /** Null for hole punching. */
  readonly address: string | null;
  readonly reason: string;
  /** What to do about a web address or a call through the public DHT that failed. */
  readonly hint?: string;
  /** @internal The time since the attempt failed. */
  readonly ageMs?: number;
};

/** How a web address was reached. */
export type WebRoute = {
  /** The proxy's URL without credentials; undefined for a direct dial. */
  readonly proxy?: string | undefined;
  /** Why the dial was direct although a proxy is set. */
  readonly proxyProblem?: string | undefined;
};

/** A peer in the DHT's routing table. `bucket` is the length of the prefix that its key shares with this node's. */
export type DhtEntry = {
  readonly peer: PeerId;
  readonly bucket: number;
  readonly addresses: readonly string[];
};

/** How a search came to ask a peer. */
export type Referral = {
  /** 1 for a peer that this node chose itself, and otherwise one more than the hop of `namedBy`. */
  readonly hop: number;
  /** The first peer whose answer named it. */
  readonly namedBy: PeerId | null;
};

/** One request of a search for a member's addresses. */
export type SearchStep = Referral & {
  readonly asked: PeerId;
  /** Of the member that is sought; null if no answer came. */
  readonly addresses: readonly string[] | null;
  /** How many other peers the answer named. */
  readonly otherPeers: number;
  readonly tookMs: number;
};

/** One request of a search for providers. At hop 0, this node reads its own records. */
export type ProviderStep = Omit<SearchStep, "addresses"> & {
  /** `closest`: one of the members closest to the hash, which are asked beside the lookup. */
  readonly route: "lookup" | "closest";
  /** Null if no answer came. */
  readonly providers: readonly PeerId[] | null;
};

export type SearchObserver = {
  onStep(step: SearchStep): void;
  /** Called when a rate limit ends the search. */
  onLimit(): void;
};

export type UnreachableMember = {
  readonly peer: PeerId;
  /** True if a path works, but the member rejects the connection. */
  readonly isRejected: boolean;
};

/** What is wrong with this node's links. */
export type LinkFaults = {
  /** Live members that this node needs but cannot reach. */
  readonly unreachable: readonly UnreachableMember[];
  /** Peers whose connections are open, but have been silent for seconds. */
  readonly silent: readonly PeerId[];
  /** Connected members with which gossip stays broken despite repairs. */
  readonly withoutGossip: readonly PeerId[];
};

/** @internal */
export type PublicDhtReport = {
  readonly state: DhtState;
  readonly pid: number | undefined;
  /** Why the latest call to each peer failed. */
  readonly failures: ReadonlyMap<PeerId, FailedCall>;
};

export interface RunningNet extends Net {
  /** @internal Undefined unless the node started with `network.publicDht`. */
  readonly publicDht?: (() => PublicDhtReport) | undefined;
  readonly pubsub: PubSub;
  /** Calls `handler` when a peer was disconnected because it sent far more requests than it may. */
  onFlood(handler: (peer: PeerId) => void): void;
  /** Neighbours are chosen among these members. Undefined is for a peer that is no member any more. */
  setPresence(peer: PeerId, presence: Presence | undefined): void;
  /** @internal The addresses that a member has published in its metadata; none for a peer that is no member any more. */
  setPublished(peer: PeerId, addresses: readonly string[]): void;
  /** @internal The addresses that this node should publish. */
  addressesToPublish(): string[];
  /** @internal Calls `handler` when those may have changed. */
  onOwnAddresses(handler: () => void): void;
  /** True while the peer is banned. */
  isBanned(peer: PeerId): boolean;
  readonly bulk: BulkNet;
  readonly providers: Providers;
  /** The number of open bulk channels. */
  bulkChannels(): Readonly<Record<BulkChannel["transport"], number>>;
  /** The addresses of this node, with `/p2p/`. */
  addresses(): string[];
  /** Up to `limits.ticketAddressesMax` addresses: own ones, those of live members, then web addresses. */
  ticketAddresses(): string[];
  /** @internal The known web addresses of other members, without peer ids. */
  webAddresses(): Map<PeerId, string[]>;
  /** @internal Completes a handshake with a member, or this node, at a web address. Throws `UNREACHABLE`. */
  probeWeb(address: string, peer: PeerId, signal: AbortSignal): Promise<WebRoute>;
  duplicates(): Duplicates;
  peers(): ConnectedPeer[];
  /** Resolves with the round-trip time, after connecting if necessary. Throws `UNREACHABLE`, `TIMEOUT` or `WRONG_NETWORK`. */
  ping(peer: PeerId, signal: AbortSignal): Promise<number>;
  /** @internal For a user's command: tries all paths to the member now, despite back-offs, within a rate limit. */
  retryPaths(peer: PeerId): void;
  /** @internal As `retryPaths`, for a command that any absent member might help. */
  retryAbsent(): void;
  /** @internal True if the address books show an earlier connection to the peer. */
  hasMet(peer: PeerId): boolean;
  /** @internal The paths that failed in the latest attempt to reach the peer, or to reach it directly. */
  failedPaths(peer: PeerId): FailedPath[];
  /** @internal */
  linkFaults(): LinkFaults;
  /** The version of the sync protocol that a peer spoke when it was last connected; undefined if it has not been. */
  protocolVersion(peer: PeerId): string | undefined;
  /** @internal True if the peer has connected with a release before `oldestRelease`, and has not been heard of since. */
  wasRefusedAsTooOld(peer: PeerId): boolean;
  reachability(): {
    /** Whether others can reach this node from where they are; undefined until it is known. */
    readonly isReachable: boolean | undefined;
    /** The members through which they reach it otherwise. */
    readonly relays: readonly PeerId[];
    /** Where the router forwards connections to this node; undefined if it was not asked, or refused. */
    readonly mapped: string | undefined;
  };
  dht(): { mode: string; routingTableSize: number };
  /** @internal */
  dhtEntries(): Promise<DhtEntry[]>;
  /** @internal Asks the DHT for a member's addresses, and connects to it. Resolves with the addresses that are known afterwards. */
  lookUp(peer: PeerId, observer: SearchObserver): Promise<string[]>;
  /** @internal Runs `providers.find` to its end, and resolves with its requests. */
  traceProviders(hash: Uint8Array, signal: AbortSignal): Promise<ProviderStep[]>;
  /** @internal Like `dial`, but resolves with the peer that answers at the address. */
  dialOne(address: string, signal: AbortSignal): Promise<PeerId>;
  /** Resolves when one of the addresses is connected. Throws `UNREACHABLE`, `TIMEOUT`, `WRONG_NETWORK` or `BAD_REQUEST`. */
  dial(addresses: readonly string[], signal: AbortSignal): Promise<void>;
  /** Replaces the blocked peers; an empty list unblocks all. Throws `FAULTS_DISABLED`. */
  setBlocked(peers: readonly PeerId[]): Promise<void>;
  blocked(): readonly PeerId[];
  /** Replaces the shapes of links from peers to this node. Throws `FAULTS_DISABLED`. */
  setShapes(shapes: ReadonlyMap<PeerId, LinkShape>): void;
  shapes(): ReadonlyMap<PeerId, LinkShape>;
  /** Resolves within `netLimits.netStopMs`, and the time to end the public DHT's child. */
  stop(): Promise<void>;
}

export type Duplicates = {
  /** Members that run twice. */
  readonly seen: readonly PeerId[];
  /** Members that say that this node runs twice. */
  readonly reportedBy: readonly PeerId[];
};
