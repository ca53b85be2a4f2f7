/**
 * Finds a member's addresses with single FIND_NODE requests. kad-dht's lookup would dial up to twenty peers, and stop at the first
 * address even if it is stale. A member is connected to those beside it in key order, so the search moves towards them.
 */
import { peerIdFromString } from "@libp2p/peer-id";
import type { Clock, Metrics, PeerId } from "../../core/ports.ts";
import { TokenBucket, TokenBuckets } from "../../core/token-bucket.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { Dialer } from "../connections/dialer.ts";
import { netLimits } from "../limits.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { Swarm } from "../swarm.ts";
import { timeoutSignal } from "../timeout-signal.ts";
import type { Referral, SearchObserver } from "../types.ts";

type PeerLookupDeps = {
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  readonly self: PeerId;
  readonly members: MemberRing;
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly isSparse?: boolean;
};

class SearchBudget {
  readonly searches = new TokenBuckets(netLimits.searchesPerPeer);
  readonly hops = new TokenBucket(netLimits.searchHops);
}

export class PeerLookup {
  readonly #deps: PeerLookupDeps;
  readonly #backgroundBudget = new SearchBudget();
  readonly #userBudget = new SearchBudget();
  readonly #prioritized = new Set<PeerId>();

  constructor(deps: PeerLookupDeps) {
    this.#deps = deps;
  }

  /** Charges the next search for the peer to the user's budget, which background dials cannot drain. */
  prioritize(peer: PeerId): void {
    this.#prioritized.add(peer);
  }

  /** Yields the addresses in each answer, the cheapest source first. */
  async *find(peer: PeerId, signal: AbortSignal): AsyncGenerator<string[]> {
    yield await this.#deps.swarm.claimedAddresses(peer);
    yield* this.askOthers(peer, signal);
  }

  /** Only a live member is worth dialling others for. */
  async *askOthers(
    peer: PeerId,
    signal: AbortSignal,
    observer?: SearchObserver,
  ): AsyncGenerator<string[]> {
    const { self, members, peers, dialer, clock } = this.#deps;
    const neighbours = peers.names().filter((name) => name !== peer);
    if (neighbours.length === 0) return;
    const budget = this.#prioritized.delete(peer) ? this.#userBudget : this.#backgroundBudget;
    if (!budget.searches.take(peer, clock.monotonicMs())) {
      observer?.onLimit();
      return;
    }
    const closestFirst = (names: readonly PeerId[]): PeerId[] =>
      names.toSorted((a, b) => members.distance(a, peer) - members.distance(b, peer));
    const named = new Map<PeerId, string[]>();
    const referrals = new Map<PeerId, Referral>(
      neighbours.map((name) => [name, { hop: 1, namedBy: null }]),
    );
    const asked = new Set([self, peer]);
    const ask = async (name: PeerId): Promise<string[]> => {
      asked.add(name);
      const askedAtMs = clock.monotonicMs();
      const answer = await this.#request(name, peer, signal);
      const referral = referrals.get(name)!;
      for (const [other, addresses] of answer ?? []) {
        named.set(other, addresses);
        if (!referrals.has(other)) referrals.set(other, { hop: referral.hop + 1, namedBy: name });
      }
      const addresses = answer?.get(peer) ?? [];
      observer?.onStep({
        ...referral,
        asked: name,
        addresses: answer === undefined ? null : addresses,
        otherPeers: [...(answer?.keys() ?? [])].filter((other) => other !== peer).length,
        tookMs: clock.monotonicMs() - askedAtMs,
      });
      return addresses;
    };
    const [closest, ...others] = closestFirst(neighbours);
    yield await ask(closest!);
    if (members.presenceOf(peer) === "absent") return;
    for (const answer of others.slice(0, netLimits.searchNeighboursMax).map(ask))
      yield await answer;
    const isLive = (name: PeerId): boolean => members.presenceOf(name) === "live";
    const hopsMax = this.#deps.isSparse ? netLimits.sparseSearchHopsMax : netLimits.searchHopsMax;
    for (let hop = 0; hop < hopsMax && isLive(peer); hop++) {
      const [next] = closestFirst([...named.keys()].filter((it) => isLive(it) && !asked.has(it)));
      if (next === undefined) return;
      if (!budget.hops.take(clock.monotonicMs())) {
        observer?.onLimit();
        return;
      }
      // if this fails, the answer is empty
      await dialer.dialClaimed(next, named.get(next)!, signal).catch(() => undefined);
      yield await ask(next);
    }
  }

  #request(
    to: PeerId,
    about: PeerId,
    signal: AbortSignal,
  ): Promise<Map<PeerId, string[]> | undefined> {
    const { clock, peers, metrics, swarm } = this.#deps;
    metrics.count("net.address_requests");
    const withinMs = netLimits.searchAnswerMs + 2 * peers.roundTripMs(to);
    const inTime = AbortSignal.any([signal, timeoutSignal(withinMs, clock)]);
    return swarm.findNode(to, dhtKeyOf(about), inTime);
  }
}

export function dhtKeyOf(peer: PeerId): Uint8Array {
  return peerIdFromString(peer).toMultihash().bytes;
}
