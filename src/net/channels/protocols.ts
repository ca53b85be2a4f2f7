/** Opens and accepts streams of frames with connected peers, for one protocol: sync, body requests, probes or scopes. */
import type { Connection, Stream } from "@libp2p/interface";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { FrameChannel, Metrics, PeerId } from "../../core/ports.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { netLimits } from "../limits.ts";
import { StreamChannel, type StreamChannelDeps } from "./frame-stream.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";

type ProtocolStreamsDeps = StreamChannelDeps & {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers<Connection>;
  readonly metrics: Metrics;
  readonly protocol: string;
  /** The limit for one peer, in each direction. */
  readonly streamsMax: number;
  /** Awaited before a stream is opened. Without it, the peer must be connected. */
  readonly connect?: (peer: PeerId, signal: AbortSignal) => Promise<void>;
};

export class ProtocolStreams {
  readonly #deps: ProtocolStreamsDeps;
  #handler: ((channel: FrameChannel) => void) | undefined;

  constructor(deps: ProtocolStreamsDeps) {
    this.#deps = deps;
  }

  /** Call this before the node listens: identify sends the list of protocols. */
  async register(): Promise<void> {
    const { node, protocol, streamsMax } = this.#deps;
    await node.handle(
      protocol,
      (stream, connection) => this.#accept(stream, connection.remotePeer.toString()),
      { maxInboundStreams: streamsMax, maxOutboundStreams: streamsMax },
    );
  }

  onStream(handler: (channel: FrameChannel) => void): void {
    this.#handler = handler;
  }

  /** Throws `UNREACHABLE`, `TIMEOUT`, or `ABORTED` if the signal aborts. */
  async open(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    await this.#deps.connect?.(peer, signal);
    const connection = this.#deps.peers.pathTo(peer);
    const deadline = AbortSignal.timeout(netLimits.dialMs);
    try {
      const stream = await connection.newStream([this.#deps.protocol], {
        signal: AbortSignal.any([signal, deadline]),
        maxOutboundStreams: this.#deps.streamsMax,
      });
      return new StreamChannel(stream, peer, this.#deps);
    } catch (error) {
      if (signal.aborted) throw new CoterieError("ABORTED", "opening the stream was cancelled");
      if (deadline.aborted) throw new CoterieError("TIMEOUT", "the peer did not answer in time");
      throw new CoterieError("UNREACHABLE", toCoterieError(error).message, { cause: error });
    }
  }

  #accept(stream: Stream, peer: PeerId): void {
    if (this.#handler === undefined) {
      this.#deps.metrics.count("sync.refused_early");
      stream.abort(new Error("not ready for streams yet"));
      return;
    }
    this.#handler(new StreamChannel(stream, peer, this.#deps));
  }
}
