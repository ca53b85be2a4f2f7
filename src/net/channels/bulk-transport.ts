/**
 * The bulk transport: large transfers bypass libp2p, whose encryption, multiplexing and framing in JavaScript cost three
 * times the CPU of a plain TLS socket. Both ends first agree over a stream of the authenticated libp2p connection
 * (bulk-handshake.ts). The client then opens a TLS socket (bulk-sockets.ts). If that fails, the stream itself becomes the
 * channel. A peer's channels are closed when its last libp2p connection closes.
 */
import { addAbortListener } from "node:events";
import type { Connection, Stream } from "@libp2p/interface";
import { equals } from "uint8arrays/equals";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type {
  BulkChannel,
  BulkHandler,
  BulkNet,
  Clock,
  Log,
  Metrics,
  PeerId,
  Random,
} from "../../core/ports.ts";
import { TokenBuckets } from "../../core/token-bucket.ts";
import type { AddressBook } from "../discovery/address-book.ts";
import { bareAddress, ipOf, isRelayed } from "../addresses.ts";
import type { BlindLinks } from "../blind-links.ts";
import { netLimits } from "../limits.ts";
import { BulkChannels, type ChannelPool, tooManyError } from "./bulk-channels.ts";
import {
  type BulkKeyScope,
  BulkKeys,
  bulkProtocol,
  type BulkRequest,
  type BulkResponse,
  decodeBulkRequest,
  decodeBulkResponse,
  encodeBulkRequest,
  encodeBulkResponse,
  fallBackFrame,
  readBulkFrame,
} from "./bulk-handshake.ts";
import { BulkListener, dialBulkSocket } from "./bulk-sockets.ts";
import {
  type BulkChannelInfo,
  type ByteStream,
  createBulkChannel,
  Libp2pByteStream,
  type SocketByteStream,
} from "./byte-stream.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { PeerStream, Swarm } from "../swarm.ts";
import type { TrafficShaper } from "../faults/fault-injection.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { setJoining } from "../libp2p/patches/joined-frames.ts";
import type { Neighbours } from "../neighbours/neighbours.ts";

type BulkTransportDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers<Connection>;
  readonly book: AddressBook;
  readonly swarm: Swarm;
  readonly links: BlindLinks;
  readonly shaper: TrafficShaper | undefined;
  /** IPs of the listen addresses, and the port to use there; 0 for any free one. */
  readonly hosts: readonly string[];
  readonly port: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly neighbours: Pick<Neighbours, "connect" | "markUsed">;
};

type ExpectedChannel = BulkKeyScope & { readonly handler: BulkHandler; readonly pool: ChannelPool };
type SocketResponse = Extract<BulkResponse, { kind: "socket" }>;
type AcceptedResponse = Exclude<BulkResponse, { kind: "refused" }>;

/** TCP, TLS 1.3, and a byte each way. */
const dialRoundTrips = 3;
/** Any neighbour can be audited, so audits do not keep a link open. */
const auditPurposes = /^\/coterie\/(reverse-)?audit\//;

/** Features reopen all other channels by themselves, but a tunnel is a session of a user's program. */
const tunnelPurpose = "tunnel";

function cancelledError(): CoterieError {
  return new CoterieError("ABORTED", "opening the channel was cancelled");
}

export class BulkTransport implements BulkNet {
  readonly #deps: BulkTransportDeps;
  readonly #listener: BulkListener;
  readonly #keys: BulkKeys<ExpectedChannel>;
  readonly #channels: BulkChannels;
  readonly #handlers = new Map<string, BulkHandler>();
  /** After a failed connection: when to try a TLS socket with the peer again. */
  readonly #directRetryMs = new Map<PeerId, number>();
  readonly #tunnels = new WeakSet<PeerStream>();
  readonly #tunnelRates = new TokenBuckets(netLimits.tunnelsOpened);

  constructor(deps: BulkTransportDeps) {
    this.#deps = deps;
    this.#channels = new BulkChannels(deps);
    this.#keys = new BulkKeys(deps.clock, deps.random);
    this.#listener = new BulkListener({
      ...deps,
      keyOf: (identity) => this.#keys.keyOf(identity),
      admit: (identity) => this.#admit(identity),
    });
    deps.node.addEventListener("peer:disconnect", ({ detail }) => {
      this.abortPeer(detail.toString(), "the peer is no longer connected");
    });
  }

  /** Call this before the node listens: identify sends the list of protocols. */
  async register(): Promise<void> {
    await this.#deps.node.handle(
      bulkProtocol,
      (stream, connection) => this.#accept(stream, connection.remotePeer.toString()),
      { maxInboundStreams: netLimits.bulkStreamsMax, maxOutboundStreams: netLimits.bulkStreamsMax },
    );
  }

  async start(): Promise<void> {
    await this.#listener.start();
  }

  async stop(): Promise<void> {
    this.#channels.abortAll("the daemon is stopping");
    await this.#listener.stop();
  }

  on(purpose: string, handler: BulkHandler): () => void {
    this.#handlers.set(purpose, handler);
    return () => {
      if (this.#handlers.get(purpose) === handler) this.#handlers.delete(purpose);
    };
  }

  /** Closes the peer's channels and revokes its keys. */
  abortPeer(peer: PeerId, why: string): void {
    this.#keys.revokePeer(peer);
    this.#directRetryMs.delete(peer);
    this.#channels.abort(peer, why);
  }

  /** The number of open channels. */
  counts(): Readonly<Record<BulkChannel["transport"], number>> {
    return this.#channels.counts();
  }

  /** The peer's channels that have sockets of their own. */
  directChannels(peer: PeerId): BulkChannel[] {
    return this.#channels.of(peer).filter(({ transport }) => transport === "direct");
  }

  isTunnel(stream: PeerStream): boolean {
    return this.#tunnels.has(stream);
  }

  /** Closes the peer's own sockets, which took the same route as a path that has died. */
  abortSockets(peer: PeerId): void {
    const reason = new CoterieError("UNREACHABLE", "the path to the peer has changed");
    for (const channel of this.directChannels(peer)) channel.abort(reason);
  }

  async open(
    peer: PeerId,
    purpose: string,
    signal: AbortSignal,
    transport?: "libp2p",
  ): Promise<BulkChannel> {
    const pool = this.#channels.outbound(purpose);
    if (!pool.hasRoom(peer)) throw tooManyError();
    await this.#deps.neighbours.connect(peer, signal);
    const { links } = this.#deps;
    if (!links.allowsChannel(peer, purpose, "outbound")) throw links.refusal(purpose);
    if (purpose === tunnelPurpose) await this.#paceTunnel(peer, signal);
    const connection = this.#deps.peers.pathTo(peer);
    const hosts = transport === "libp2p" ? [] : await this.#hostsOf(peer, connection);
    const stream = await this.#request(connection, { purpose, hosts }, signal);
    const response = this.#response(stream, purpose);
    const info = { peer, purpose, transport: "libp2p" } as const;
    if (transport === "libp2p") return this.#begin(stream, info, pool, response);
    using _ = addAbortListener(signal, () => stream.abort(cancelledError()));
    const accepted = await response;
    if (accepted.kind === "socket") {
      const socket = await this.#dial(peer, hosts[accepted.host], accepted, signal);
      if (socket !== undefined) {
        void stream.end();
        return this.#begin(socket, { ...info, transport: "direct" }, pool);
      }
      await stream.write(fallBackFrame);
    }
    signal.throwIfAborted();
    return this.#begin(stream, info, pool);
  }

  /** A peer closes the whole connection if streams are opened too fast. */
  async #paceTunnel(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    while (!signal.aborted && !this.#tunnelRates.take(peer, clock.monotonicMs()))
      await clock.sleep(5);
  }

  /** Only tunnels go on joining their frames: a council's messages must not wait for other work. */
  #classify(stream: Stream, purpose: string): void {
    if (purpose === tunnelPurpose) this.#tunnels.add(stream);
    setJoining(stream, purpose === tunnelPurpose);
  }

  async #request(
    connection: Connection,
    request: BulkRequest,
    signal: AbortSignal,
  ): Promise<Libp2pByteStream> {
    try {
      const stream = await connection.newStream([bulkProtocol], {
        signal,
        maxOutboundStreams: netLimits.bulkStreamsMax,
      });
      this.#classify(stream, request.purpose);
      const bytes = new Libp2pByteStream(stream);
      await bytes.write(encodeBulkRequest(request));
      return bytes;
    } catch (error) {
      if (signal.aborted) throw cancelledError();
      // of many opened at once, each passed the check in `open`
      const isFull = error instanceof Error && error.name === "TooManyOutboundProtocolStreamsError";
      if (isFull) throw tooManyError();
      throw new CoterieError("UNREACHABLE", toCoterieError(error).message, { cause: error });
    }
  }

  /** Rejects and aborts the stream if the peer refuses the channel or does not respond. */
  async #response(stream: Libp2pByteStream, purpose: string): Promise<AcceptedResponse> {
    try {
      const frame = readBulkFrame(stream.queue);
      const response = decodeBulkResponse(
        await this.#within(netLimits.bulkHandshakeMs, stream, frame),
      );
      if (response.kind !== "refused") return response;
      throw new CoterieError(response.code, `the peer refused a channel for ${purpose}`);
    } catch (error) {
      stream.abort(toCoterieError(error));
      throw error;
    }
  }

  /** Undefined if no TLS socket could be opened. */
  async #dial(
    peer: PeerId,
    host: string | undefined,
    { port, psk }: SocketResponse,
    signal: AbortSignal,
  ): Promise<SocketByteStream | undefined> {
    const { clock, log, metrics, peers } = this.#deps;
    const withinMs = netLimits.bulkDirectMs + dialRoundTrips * peers.roundTripMs(peer);
    const inTime = AbortSignal.any([signal, AbortSignal.timeout(withinMs)]);
    try {
      if (host === undefined)
        throw new CoterieError("BAD_FORMAT", "the peer chose a host that was not in the request");
      const connectMs = netLimits.bulkConnectMs + 2 * peers.roundTripMs(peer);
      const bytes = await dialBulkSocket({ host, port, psk }, inTime, connectMs);
      if (peers.connections(peer).length > 0) return this.#shaped(bytes, peer);
      bytes.abort(new CoterieError("UNREACHABLE", "the peer is no longer connected"));
    } catch (error) {
      if (signal.aborted) throw cancelledError(); // which says nothing about the peer
      const { message } = toCoterieError(error);
      log.debug("cannot open a socket of the bulk transport", {
        peer,
        host,
        port,
        reason: message,
      });
    }
    metrics.count("bulk.direct_failed");
    this.#directRetryMs.set(peer, clock.monotonicMs() + netLimits.bulkDirectRestMs);
    return undefined;
  }

  /** IPs at which the peer may listen: first the one we dialled, then verified ones, last the one it dialled from. */
  async #hostsOf(peer: PeerId, connection: Connection): Promise<string[]> {
    const { book, clock, swarm, peers } = this.#deps;
    if ((this.#directRetryMs.get(peer) ?? -Infinity) > clock.monotonicMs()) return [];
    const remote = bareAddress(connection.remoteAddr);
    // relayed, or nothing else gets through the peer's router
    if (remote === undefined || peers.isPunched(connection) || peers.isProxied(connection))
      return [];
    const isInbound = connection.direction === "inbound";
    if (isInbound && (await swarm.signedAddresses(peer)).some(isRelayed)) return [];
    const proven = book.addressesOf(peer);
    const all = isInbound ? [...proven, remote] : [remote, ...proven];
    return [...new Set(all.map(ipOf))].slice(0, netLimits.bulkHostsMax);
  }

  #accept(stream: Stream, peer: PeerId): void {
    const bytes = new Libp2pByteStream(stream);
    this.#respond(bytes, stream, peer).catch((error: unknown) => {
      const failure = toCoterieError(error);
      if (failure.code === "BAD_FORMAT") this.#deps.metrics.count("bulk.bad_frames");
      bytes.abort(failure);
    });
  }

  async #respond(stream: Libp2pByteStream, inner: Stream, peer: PeerId): Promise<void> {
    const request = decodeBulkRequest(
      await this.#within(netLimits.bulkRequestMs, stream, readBulkFrame(stream.queue)),
    );
    const { purpose } = request;
    this.#classify(inner, purpose);
    const isAllowed = this.#deps.links.allowsChannel(peer, purpose, "inbound");
    const found = isAllowed ? this.#handlers.get(purpose) : undefined;
    const handler = found?.isOpen === false ? undefined : found;
    const pool = handler && this.#channels.inbound(handler);
    if (handler === undefined || !pool?.hasRoom(peer)) {
      this.#deps.metrics.count("bulk.refused");
      const code = handler === undefined ? "REFUSED" : "OVERLOADED";
      await stream.write(encodeBulkResponse({ kind: "refused", code }));
      await stream.end();
      return;
    }
    const offer = this.#offer(request, { peer, purpose, handler, pool });
    await stream.write(encodeBulkResponse(offer ?? { kind: "stream" }));
    if (offer !== undefined && !(await this.#fellBack(stream, offer.psk.identity))) return;
    handler.handle(this.#begin(stream, { peer, purpose, transport: "libp2p" }, pool));
  }

  /** Undefined if the client cannot reach the listener, or has too many unused keys. */
  #offer({ hosts }: BulkRequest, grant: ExpectedChannel): SocketResponse | undefined {
    const ports = hosts.map((host) => this.#listener.portAt(host));
    const host = ports.findIndex((port) => port !== undefined);
    const port = ports[host];
    if (port === undefined) return undefined;
    const psk = this.#keys.issue(grant);
    return psk && { kind: "socket", host, port, psk };
  }

  /** True when the client could not open the socket; false when it could, or is gone. */
  async #fellBack(stream: Libp2pByteStream, identity: string): Promise<boolean> {
    try {
      const frame = await this.#within(
        netLimits.bulkKeyMs,
        stream,
        stream.queue.take(fallBackFrame.length),
      );
      return equals(frame, fallBackFrame);
    } catch (error) {
      await stream.end();
      if (toCoterieError(error).code === "UNREACHABLE") return false; // the client closed the stream
      throw error;
    } finally {
      this.#keys.revoke(identity);
    }
  }

  #admit(identity: string): ((bytes: SocketByteStream) => void) | undefined {
    const grant = this.#keys.redeem(identity);
    if (grant === undefined) return undefined;
    const { peer, purpose, handler, pool } = grant;
    return (bytes) => {
      const shaped = this.#shaped(bytes, peer);
      handler.handle(this.#begin(shaped, { peer, purpose, transport: "direct" }, pool));
    };
  }

  #shaped(bytes: SocketByteStream, peer: PeerId): SocketByteStream {
    this.#deps.shaper?.adopt(bytes.shapeable);
    this.#deps.shaper?.identified(bytes.shapeable, peer);
    return bytes;
  }

  /** Nothing is read from the channel before `accepted` is settled. Throws `OVERLOADED` if the pool is full. */
  #begin(
    bytes: ByteStream,
    info: BulkChannelInfo,
    pool: ChannelPool,
    accepted?: Promise<unknown>,
  ): BulkChannel {
    const channel = createBulkChannel(bytes, info, accepted);
    if (!pool.add(info.peer, channel)) {
      bytes.abort(tooManyError());
      throw tooManyError();
    }
    channel.onClose(() => {
      pool.delete(info.peer, channel);
      if (!auditPurposes.test(info.purpose)) this.#deps.neighbours.markUsed(info.peer);
    });
    this.#deps.metrics.count(`bulk.channels_${info.transport}`);
    return channel;
  }

  /** Aborts the stream when it takes longer. */
  async #within<T>(ms: number, stream: Libp2pByteStream, work: Promise<T>): Promise<T> {
    const cancel = this.#deps.clock.after(ms, () =>
      stream.abort(new CoterieError("TIMEOUT", "the peer did not respond in time")),
    );
    return work.finally(cancel);
  }
}
