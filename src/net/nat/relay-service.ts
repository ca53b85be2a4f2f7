/**
 * What this node does for members behind routers: it answers their questions (relay-answers.ts), and relays connections to them. Only
 * members get that far, since every connection has passed the gate.
 *
 * Relaying is slowed down instead of cut off: libp2p's relays end a connection after 128 KiB, here `network.relayRate` can limit the
 * rate. Its places are limited, and shared fairly.
 */
import type { Connection, Stream } from "@libp2p/interface";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId } from "../../core/ports.ts";
import { ByteRateLimiter, type ByteRateLimits } from "../../core/token-bucket.ts";
import { parseRateLimit } from "../../core/units.ts";
import { Libp2pByteStream } from "../channels/byte-stream.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { FairPool } from "../channels/fair-pool.ts";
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
import type { RelayAnswers } from "./relay-answers.ts";

type RelayServiceDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers<Connection>;
  readonly relayAnswers: RelayAnswers;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Ends all relayed connections. */
  readonly stopping: AbortSignal;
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
    const signal = AbortSignal.any([this.#deps.stopping, AbortSignal.timeout(netLimits.dialMs)]);
    const frames = framesOf(stream);
    const request = decodeRelayRequest((await frames.read({ signal })).subarray());
    if (request.kind === "connect") {
      await this.#relay(frames.unwrap(), connection, request.peer, signal);
      return;
    }
    const isYes = await this.#deps.relayAnswers.answer(connection, request, signal);
    await frames.write(Uint8Array.of(Number(isYes)), { signal });
    await stream.close({ signal });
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
