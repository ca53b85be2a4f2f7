/**
 * What this node does for members behind routers: it dials them back, so that they learn whether they can be reached, and relays
 * connections to them. Only members get that far, since every connection has passed the gate.
 *
 * *Dial back.* The address has the IP from which the member is connected, so a node cannot be made to dial others. The member learns
 * only whether a complete handshake with its own key succeeded.
 *
 * *Relaying* is slowed down instead of cut off: libp2p's relays end a connection after 128 KiB, here `network.relayRate` can limit the
 * rate. Its places are limited, and shared fairly.
 */
import type { Connection, Stream } from "@libp2p/interface";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId } from "../../../core/ports.ts";
import { ByteRateLimiter, type ByteRateLimits, TokenBuckets } from "../../../core/token-bucket.ts";
import { parseRateLimit } from "../../../core/units.ts";
import { addressAt, bareAddress, ipOf } from "../addresses.ts";
import { Libp2pByteStream } from "../channels/byte-stream.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { Dialer } from "../connections/dialer.ts";
import { FairPool } from "../channels/fair-pool.ts";
import { listeningAddresses } from "../paths/tcp-probe.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { netLimits } from "../limits.ts";
import {
  decodeRelayRequest,
  encodePeer,
  framesOf,
  relayedProtocol,
  relayProtocol,
  sendFirstFrame,
} from "./messages.ts";
import { timeoutSignal } from "../timeout-signal.ts";

type RelayServiceDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers;
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Ends all relayed connections. */
  readonly stopping: AbortSignal;
  /** Whether others should advertise this node as their relay. It relays on request either way. */
  isGoodRelay(): boolean;
  rates(): ByteRateLimits;
};

/** Streams of a member beside its relayed connections. It asks one question at a time. */
const questionsMax = 4;

/** The limits for a value of `network.relayRate`. */
export function relayRates(setting: string, isMetered: boolean): ByteRateLimits {
  if (setting !== "auto") return { all: parseRateLimit(setting), perPeer: undefined };
  if (!isMetered) return { all: undefined, perPeer: undefined };
  return { all: netLimits.relayedBytesPerSecond, perPeer: netLimits.relayedBytesPerPeerPerSecond };
}

export class RelayService {
  readonly #deps: RelayServiceDeps;
  readonly #dialBacks = new TokenBuckets({
    burst: netLimits.dialBacksBurst,
    perSecond: netLimits.dialBacksPerSecond,
  });
  readonly #rates: ByteRateLimiter;
  /** Streams of relayed connections, by the member that opened them. */
  readonly #relayed: FairPool<Stream>;

  constructor(deps: RelayServiceDeps) {
    this.#deps = deps;
    this.#rates = new ByteRateLimiter(deps.clock, deps.rates);
    this.#relayed = new FairPool({
      ...deps,
      name: "relayed_connections",
      itemsMax: netLimits.relayedConnectionsMax,
      itemsPerUserMax: netLimits.relayedConnectionsPerPeerMax,
      close: (stream) =>
        stream.abort(new CoterieError("OVERLOADED", "too many relayed connections")),
    });
  }

  /** Call this before the node listens: identify sends the list of protocols. */
  async register(): Promise<void> {
    await this.#deps.node.handle(
      relayProtocol,
      (stream, connection) => {
        this.#answer(stream, connection).catch((error: unknown) => {
          const failure = toCoterieError(error);
          this.#deps.log.debug("cannot help a peer to be reached", {
            peer: connection.remotePeer.toString(),
            reason: failure.message,
          });
          stream.abort(failure);
        });
      },
      { maxInboundStreams: netLimits.relayedConnectionsPerPeerMax + questionsMax },
    );
  }

  async #answer(stream: Stream, connection: Connection): Promise<void> {
    if (!connection.direct) throw new CoterieError("REFUSED", "a relay of a relay");
    const signal = AbortSignal.any([this.#deps.stopping, timeoutSignal(netLimits.dialMs)]);
    const frames = framesOf(stream);
    const request = decodeRelayRequest((await frames.read({ signal })).subarray());
    if (request.kind === "connect") {
      await this.#relay(frames.unwrap(), connection, request.peer, signal);
      return;
    }
    const isYes =
      request.kind === "canRelay"
        ? this.#deps.isGoodRelay()
        : await this.#dialBack(connection, request.ports, signal);
    await frames.write(Uint8Array.of(Number(isYes)), { signal });
    await stream.close({ signal });
  }

  async #dialBack(
    { remoteAddr, remotePeer }: Connection,
    ports: readonly number[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, dialer, log, peers } = this.#deps;
    const peer = remotePeer.toString();
    const seen = bareAddress(remoteAddr);
    if (seen === undefined || !this.#dialBacks.take(peer, clock.monotonicMs())) {
      throw new CoterieError("OVERLOADED", "this member asks too often to be dialled back");
    }
    const withinMs = netLimits.dialBackMs + 2 * peers.roundTripMs(peer);
    const addresses = ports.map((port) => addressAt(ipOf(seen), port));
    const [address] = await listeningAddresses(addresses, withinMs);
    if (address === undefined) return false;
    try {
      const opened = await dialer.dialPeer(peer, [address], { signal, force: true });
      if (peers.staysUpWithout(opened)) await opened.close();
      return true;
    } catch (error) {
      log.debug("something else answers at the address of a member", {
        peer,
        address,
        reason: toCoterieError(error).message,
      });
      return false;
    }
  }

  async #relay(stream: Stream, from: Connection, to: PeerId, signal: AbortSignal): Promise<void> {
    const { metrics, peers, stopping } = this.#deps;
    const source = from.remotePeer.toString();
    if (source === to)
      throw new CoterieError("REFUSED", "a member asks to be connected with itself");
    const target = peers.directPath(to);
    if (target === undefined) throw new CoterieError("UNREACHABLE", `not connected to ${to}`);
    if (!this.#relayed.add(source, stream)) {
      throw new CoterieError("OVERLOADED", "this member has too many relayed connections");
    }
    stream.addEventListener("close", () => this.#relayed.delete(source, stream));
    const onward = await target.newStream([relayedProtocol], {
      signal,
      maxOutboundStreams: netLimits.relayedConnectionsMax,
    });
    sendFirstFrame(onward, encodePeer(source));
    metrics.count("relay.connections");
    const ends = { [source]: new Libp2pByteStream(stream), [to]: new Libp2pByteStream(onward) };
    const forward = async (sender: PeerId, receiver: PeerId): Promise<void> => {
      for await (const bytes of ends[sender]!.queue) {
        await this.#rates.spend(sender, bytes.length, stopping);
        await ends[receiver]!.write(bytes);
        metrics.count("relay.bytes", bytes.length);
      }
      await ends[receiver]!.end();
    };
    try {
      await Promise.all([forward(source, to), forward(to, source)]);
    } catch (error) {
      for (const end of Object.values(ends)) end.abort(toCoterieError(error));
    }
  }
}
