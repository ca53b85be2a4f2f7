/**
 * Lets a user's command skip the pauses of all paths to a member, since the user may just have fixed
 * the network. The back-offs keep their length, and scripts meet a rate limit.
 */
import type { Clock, PeerId } from "../../core/ports.ts";
import { TokenBucket, TokenBuckets } from "../../core/token-bucket.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { PeerLookup } from "../kademlia/peer-lookup.ts";
import type { KnownAddresses } from "../discovery/known-addresses.ts";
import { netLimits } from "../limits.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { Neighbours } from "../neighbours/neighbours.ts";
import type { DhtCalls } from "../public-dht/calls.ts";
import type { PathKeeper } from "./path-keeper.ts";

type UserRetriesDeps = {
  readonly self: PeerId;
  readonly clock: Clock;
  readonly members: MemberRing;
  readonly peers: ConnectedPeers;
  readonly routes: KnownAddresses;
  readonly search: PeerLookup;
  readonly calls: DhtCalls | undefined;
  readonly paths: PathKeeper;
  readonly neighbours: Neighbours;
  readonly stopping: AbortSignal;
  isBlocked(peer: PeerId): boolean;
};

export class UserRetries {
  readonly #deps: UserRetriesDeps;
  readonly #retries = new TokenBuckets(netLimits.userRetriesPerPeer);
  readonly #rounds = new TokenBucket(netLimits.userRetryRounds);

  constructor(deps: UserRetriesDeps) {
    this.#deps = deps;
  }

  /** As in `RunningNet`. */
  retryPaths(peer: PeerId): void {
    const { calls, clock, isBlocked, neighbours, paths, peers, search, self, stopping } =
      this.#deps;
    if (peer === self || isBlocked(peer) || peers.hasTcpPath(peer)) return;
    if (!this.#retries.take(peer, clock.monotonicMs())) return;
    calls?.demand(peer, () => peers.directPath(peer) === undefined);
    if (peers.isUp(peer)) return paths.searchNow(peer);
    search.prioritize(peer);
    neighbours.connect(peer, stopping).catch(() => undefined); // `FailureLog` has the reasons.
  }

  /** As in `RunningNet`. */
  retryAbsent(): void {
    const { clock, members, routes } = this.#deps;
    if (members.absent.length === 0 || !this.#rounds.take(clock.monotonicMs())) return;
    const likeliestFirst = new Set([...routes.peers(), ...members.absent]);
    const absent = [...likeliestFirst].filter((peer) => members.presenceOf(peer) === "absent");
    for (const peer of absent.slice(0, netLimits.userRetryPeersMax)) this.retryPaths(peer);
  }
}
