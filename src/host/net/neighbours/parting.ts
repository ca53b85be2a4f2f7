/**
 * Closes links by agreement, since a plain close makes the peer redial and probe. Layout: docs/reference/formats/wire.md, "Parting".
 */
import type { Connection, Stream } from "@libp2p/interface";
import { badFormat } from "../../../core/codec.ts";
import { settledWithin } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId } from "../../../core/ports.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { netLimits } from "../limits.ts";
import { framesOf } from "../nat/messages.ts";
import { timeoutSignal } from "../timeout-signal.ts";
import type { PartRequest } from "./selection.ts";

export const partProtocol = "/coterie/part/1.0.0";

export type PartingDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
};

export class Parting {
  readonly #deps: PartingDeps;
  readonly #supported = new WeakSet<Connection>();
  readonly #pending = new Map<PeerId, Promise<void>>();

  constructor(deps: PartingDeps) {
    this.#deps = deps;
    deps.node.addEventListener("peer:identify", ({ detail }) => {
      if (detail.protocols.includes(partProtocol)) this.#supported.add(detail.connection);
    });
  }

  /** Call this before the node listens: identify sends the list of protocols. */
  async register(agrees: (request: PartRequest) => boolean): Promise<void> {
    const answer = async (stream: Stream, connection: Connection): Promise<void> => {
      const peer = connection.remotePeer.toString();
      const signal = timeoutSignal(netLimits.partMs);
      const frames = framesOf(stream);
      const isReferral = decodeFlag((await frames.read({ signal })).subarray());
      const isAgreed = this.#pending.has(peer) || agrees({ peer, isReferral });
      // the peer closes first, so that it has the answer by then
      if (isAgreed) void this.#track(peer, this.#close(connection, netLimits.partMs));
      await frames.write(Uint8Array.of(Number(isAgreed)), { signal });
      await stream.close({ signal });
    };
    await this.#deps.node.handle(
      partProtocol,
      (stream, connection) =>
        answer(stream, connection).catch((error: unknown) => stream.abort(toCoterieError(error))),
      { maxInboundStreams: 2 },
    );
  }

  isSupportedBy(peer: PeerId): boolean {
    return this.#deps.peers.connections(peer).some((each) => this.#supported.has(each));
  }

  /** Defined while the link may be about to close. Resolves when it is closed, or stays. */
  pending(peer: PeerId): Promise<void> | undefined {
    return this.#pending.get(peer);
  }

  /** Resolves when the link is closed, or stays. */
  ask(request: PartRequest): Promise<void> {
    return this.#track(request.peer, this.#ask(request));
  }

  async #track(peer: PeerId, work: Promise<void>): Promise<void> {
    this.#pending.set(peer, work);
    await work;
    if (this.#pending.get(peer) === work) this.#pending.delete(peer);
  }

  async #ask({ peer, isReferral }: PartRequest): Promise<void> {
    const { peers, log, metrics } = this.#deps;
    const [connection] = peers.connections(peer);
    if (connection === undefined) return;
    const signal = timeoutSignal(netLimits.partMs);
    let stream: Stream | undefined;
    metrics.count(isReferral ? "net.referrals" : "net.part_requests");
    try {
      stream = await connection.newStream([partProtocol], { signal });
      const frames = framesOf(stream);
      await frames.write(Uint8Array.of(Number(isReferral)), { signal });
      const isAgreed = decodeFlag((await frames.read({ signal })).subarray());
      await (isAgreed ? this.#close(connection, 0) : stream.close({ signal }));
    } catch (error) {
      const failure = toCoterieError(error);
      stream?.abort(failure);
      log.debug("a peer did not say whether its link may close", { peer, reason: failure.message });
    }
  }

  async #close({ remotePeer }: Connection, afterMs: number): Promise<void> {
    const { node, peers, clock } = this.#deps;
    const closing = node.getConnections(remotePeer).map(async (connection) => {
      const cancel = clock.after(afterMs, () => {
        connection.close().catch((error: Error) => connection.abort(error));
      });
      await untilClosed(connection);
      cancel();
    });
    const closed = Promise.all(closing);
    // A dial that only verifies an address can arrive after the agreement, and be the last to close.
    const latecomersClosed = closed.then(() => {
      const latecomers = node.getConnections(remotePeer);
      return settledWithin(clock, netLimits.partMs, Promise.all(latecomers.map(untilClosed)));
    });
    void peers.closeByAgreement(remotePeer.toString(), latecomersClosed);
    await closed;
  }
}

function untilClosed(connection: Connection): Promise<unknown> {
  return new Promise((resolve) => connection.addEventListener("close", resolve, { once: true }));
}

function decodeFlag(frame: Uint8Array): boolean {
  if (frame.length !== 1 || frame[0]! > 1) badFormat("neither 0 nor 1");
  return frame[0] === 1;
}
