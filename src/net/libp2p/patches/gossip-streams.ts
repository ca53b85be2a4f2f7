/**
 * Keeps gossip flowing while a peer's connections come and go. gossipsub has one stream per peer and direction. By itself, it does
 * not replace one that ends. Here:
 * 1. An outbound stream that ends is replaced at once. The new one repeats this node's subscriptions and grafts.
 * 2. So is one that the peer half-closes. Releases up to 0.3 do that when they forget this node, after any of its streams has failed.
 * 3. When the peer moves its stream off a connection, this node follows, since the peer may know first that the connection is dead.
 */
import type { Connection, Libp2p, PeerId, Stream } from "@libp2p/interface";
import type { Clock, Metrics } from "../../../core/ports.ts";
import { TokenBuckets } from "../../../core/token-bucket.ts";
import type { ConnectedPeers } from "../../connections/connections.ts";
import { type GossipRouter, gossipsubProtocol } from "../gossipsub.ts";

type GossipStreamsDeps = {
  readonly node: Pick<Libp2p, "getConnections">;
  readonly peers: Pick<ConnectedPeers, "silentSinceMs">;
  readonly router: GossipRouter;
  readonly clock: Clock;
  readonly metrics: Metrics;
};

/** A peer that ends every stream must not keep this node busy. */
const reopenRate = { burst: 8, perSecond: 0.5 };

export class GossipStreams {
  readonly #deps: GossipStreamsDeps;
  readonly #connections = new WeakMap<Stream, Connection>();
  readonly #reopens = new TokenBuckets(reopenRate);

  /** Call it before the router starts. */
  constructor(deps: GossipStreamsDeps) {
    this.#deps = deps;
    const { router } = deps;
    const open = router.createOutboundStream.bind(router);
    const accept = router.onIncomingStream.bind(router);
    router.createOutboundStream = async (peer, connection) => {
      await open(peer, connection);
      this.#adoptOutbound(connection);
    };
    router.onIncomingStream = (stream, connection) => {
      const replaced = router.streamsInbound.get(connection.remotePeer.toString())?.rawStream;
      this.#connections.set(stream, connection);
      accept(stream, connection);
      if (replaced !== undefined) this.#follow(replaced, connection);
    };
  }

  /** Returns whether the streams of both directions are open. */
  areOpen(peer: string): boolean {
    const { streamsInbound, streamsOutbound } = this.#deps.router;
    return isOpen(streamsOutbound.get(peer)) && isOpen(streamsInbound.get(peer));
  }

  /** Resets both directions, which makes a peer of any release send its subscriptions again. */
  restart(peer: PeerId): void {
    const { node, router } = this.#deps;
    router.streamsOutbound.delete(peer.toString());
    for (const stream of node.getConnections(peer).flatMap(({ streams }) => streams)) {
      if (stream.protocol === gossipsubProtocol) stream.abort(new Error("restarting gossip"));
    }
    this.#reopen(this.#newestConnection(peer));
  }

  #adoptOutbound(connection: Connection): void {
    const { router } = this.#deps;
    const peer = connection.remotePeer.toString();
    const stream = router.streamsOutbound.get(peer)?.rawStream;
    if (stream === undefined || this.#connections.has(stream)) return;
    this.#connections.set(stream, connection);
    // The microtask lets a closing connection end all its streams first.
    const onEnd = (): void => queueMicrotask(() => this.#replaceEnded(connection.remotePeer));
    stream.addEventListener("close", onEnd);
    stream.addEventListener("remoteCloseWrite", onEnd);
    const grafted = router.getTopics().filter((topic) => router.mesh.get(topic)?.has(peer));
    if (grafted.length > 0) router.sendGraft(peer, grafted);
  }

  #replaceEnded(peer: PeerId): void {
    if (isOpen(this.#deps.router.streamsOutbound.get(peer.toString()))) return;
    const connection = this.#newestConnection(peer);
    if (connection !== undefined && this.#mayReopen(peer)) this.#reopen(connection);
  }

  #follow(replaced: Stream, to: Connection): void {
    const from = this.#connections.get(replaced);
    const outbound = this.#deps.router.streamsOutbound.get(to.remotePeer.toString())?.rawStream;
    if (from === to || outbound === undefined || this.#connections.get(outbound) !== from) return;
    if (this.#mayReopen(to.remotePeer)) this.#reopen(to);
  }

  #mayReopen(peer: PeerId): boolean {
    return this.#reopens.take(peer.toString(), this.#deps.clock.monotonicMs());
  }

  #reopen(connection: Connection | undefined): void {
    const { router, metrics } = this.#deps;
    if (connection === undefined || !router.isStarted()) return;
    const peer = connection.remotePeer.toString();
    void router.streamsOutbound.get(peer)?.close();
    router.streamsOutbound.delete(peer);
    metrics.count("gossip.streams_repaired");
    router.onPeerConnected(connection.remotePeer, connection);
  }

  /** The newest connection is the least likely to have died unnoticed. */
  #newestConnection(peer: PeerId): Connection | undefined {
    const { node, peers } = this.#deps;
    const open = (node.getConnections(peer) as MuxedConnection[]).filter(
      ({ status, muxer }) => status === "open" && muxer.status === "open",
    );
    return open.findLast((each) => peers.silentSinceMs(each) === undefined) ?? open.at(-1);
  }
}

/** A connection's own status stays `open` while its muxer closes. */
type MuxedConnection = Connection & { readonly muxer: { readonly status: string } };

function isOpen(stream: { readonly rawStream: Stream } | undefined): boolean {
  const raw = stream?.rawStream;
  return raw?.writeStatus === "writable" && raw.remoteWriteStatus === "writable";
}
