/**
 * Answers the questions of members that want to know how others can reach them (reachability.ts).
 *
 * A dial back goes to the IP from which the member is connected, so a node cannot be made to dial others. The member learns only
 * whether a complete handshake with its own key succeeded.
 */
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock, Log } from "../../core/ports.ts";
import { TokenBuckets } from "../../core/token-bucket.ts";
import { addressAt, bareAddress, ipOf } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { Dialer } from "../connections/dialer.ts";
import { netLimits } from "../limits.ts";
import type { PeerConnection, Swarm } from "../swarm.ts";
import type { RelayQuestion } from "./messages.ts";

type RelayAnswersDeps = {
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly log: Log;
  /** Whether others should advertise this node as their relay. It relays on request either way. */
  isGoodRelay(): boolean;
};

export class RelayAnswers {
  readonly #deps: RelayAnswersDeps;
  readonly #dialBacks = new TokenBuckets({
    burst: netLimits.dialBacksBurst,
    perSecond: netLimits.dialBacksPerSecond,
  });

  constructor(deps: RelayAnswersDeps) {
    this.#deps = deps;
  }

  /** Throws `OVERLOADED`. */
  async answer(
    from: PeerConnection,
    question: RelayQuestion,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (question.kind === "canRelay") return this.#deps.isGoodRelay();
    return this.#dialBack(from, question.ports, signal);
  }

  async #dialBack(
    { remoteAddr, remotePeer }: PeerConnection,
    ports: readonly number[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, dialer, log, peers, swarm } = this.#deps;
    const peer = remotePeer.toString();
    const seen = bareAddress(remoteAddr);
    if (seen === undefined || !this.#dialBacks.take(peer, clock.monotonicMs())) {
      throw new CoterieError("OVERLOADED", "this member asks too often to be dialled back");
    }
    const withinMs = netLimits.dialBackMs + 2 * peers.roundTripMs(peer);
    const addresses = ports.map((port) => addressAt(ipOf(seen), port));
    const probes = await Promise.allSettled(addresses.map((each) => swarm.probe(each, withinMs)));
    const address = addresses.find((_, index) => probes[index]?.status === "fulfilled");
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
}
