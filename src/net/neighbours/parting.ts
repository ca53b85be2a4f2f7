/**
 * Closes links by agreement, since a plain close makes the peer redial and probe. Layout: docs/reference/formats/wire.md, "Parting".
 */
import { settledWithin } from "../../core/concurrency.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId } from "../../core/ports.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { netLimits } from "../limits.ts";
import { partProtocol } from "../protocol-ids.ts";
import type { PeerConnection, Swarm } from "../swarm.ts";
import { timeoutSignal } from "../timeout-signal.ts";
import type { PartRequest } from "./selection.ts";

export type PartingDeps = {
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
};

export class Parting {
  readonly #deps: PartingDeps;
  readonly #supported = new WeakSet<PeerConnection>();
  readonly #pending = new Map<PeerId, Promise<void>>();

  constructor(deps: PartingDeps) {
    this.#deps = deps;
    deps.swarm.onIdentify(({ connection, protocols }) => {
      if (protocols.includes(partProtocol)) this.#supported.add(connection);
    });
  }

  /** Returns true if this node has asked the same, or `agrees`. */
  answer(peer: PeerId, agrees: () => boolean): boolean {
    const isAgreed = this.#pending.has(peer) || agrees();
    // the peer closes first, so that it has the answer by then
    if (isAgreed) void this.#track(peer, this.#close(peer, netLimits.partMs));
    return isAgreed;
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
    const { clock, peers, log, metrics, swarm } = this.#deps;
    const [connection] = peers.connections(peer);
    if (connection === undefined) return;
    metrics.count(isReferral ? "net.referrals" : "net.part_requests");
    try {
      const signal = timeoutSignal(netLimits.partMs, clock);
      if (await swarm.askToPart(connection, isReferral, signal)) await this.#close(peer, 0);
    } catch (error) {
      const { message: reason } = toCoterieError(error);
      log.debug("a peer did not say whether its link may close", { peer, reason });
    }
  }

  async #close(peer: PeerId, afterMs: number): Promise<void> {
    const { swarm, peers, clock } = this.#deps;
    const closing = swarm.connections(peer).map(async (connection) => {
      const cancel = clock.after(afterMs, () => {
        connection.close().catch((error: Error) => connection.abort(error));
      });
      await untilClosed(connection);
      cancel();
    });
    const closed = Promise.all(closing);
    // A dial that only verifies an address can arrive after the agreement, and be the last to close.
    const latecomersClosed = closed.then(() => {
      const latecomers = swarm.connections(peer);
      return settledWithin(clock, netLimits.partMs, Promise.all(latecomers.map(untilClosed)));
    });
    void peers.closeByAgreement(peer, latecomersClosed);
    await closed;
  }
}

function untilClosed(connection: PeerConnection): Promise<void> {
  return new Promise((resolve) => connection.addEventListener("close", resolve, { once: true }));
}
