import type { PeerInfo } from "@libp2p/interface";
import { toCoterieError } from "../../core/errors.ts";
import type { Log, PeerId } from "../../core/ports.ts";
import { bareAddress } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { Dialer, DialLimiter } from "../connections/dialer.ts";
import { netLimits } from "../limits.ts";
import type { Capacity } from "../neighbours/capacity.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";

type MdnsDiscoveryDeps = {
  readonly peers: ConnectedPeers;
  readonly dialer: Dialer;
  readonly budget: DialLimiter;
  readonly log: Log;
  readonly self: PeerId;
  readonly capacity: Capacity;
  readonly members: MemberRing;
  isInTicket(peer: PeerId): boolean;
  isBlocked(peer: PeerId): boolean;
};

/** Dials peers from mDNS, with a rate limit, since a member can name any address in its answers. */
export class MdnsDiscovery {
  readonly #deps: MdnsDiscoveryDeps;
  #dialing = 0;

  constructor(deps: MdnsDiscoveryDeps) {
    this.#deps = deps;
  }

  found(peer: PeerInfo): void {
    const { dialer, log, peers } = this.#deps;
    const name = peer.id.toString();
    if (!this.#isWanted(name)) return;
    const bare = peer.multiaddrs.flatMap((address) => bareAddress(address) ?? []);
    const allowed = bare
      .slice(0, netLimits.dialAddressesMax)
      .filter((address) => this.#deps.budget.permitMdns(address));
    if (allowed.length === 0) return;
    this.#dialing++;
    dialer
      .dialPeer(name, allowed, { force: peers.isUp(name) })
      .finally(() => this.#dialing--)
      .catch((error: unknown) => {
        const reason = toCoterieError(error).message;
        log.debug("cannot reach a peer from mDNS", { peer: name, reason });
      });
  }

  #isWanted(peer: PeerId): boolean {
    const { peers, self, capacity, members } = this.#deps;
    if (peer === self || this.#deps.isBlocked(peer)) return false;
    if (peers.isUp(peer)) return !peers.hasTcpPath(peer);
    if (capacity.isJoining) return this.#deps.isInTicket(peer);
    // a member that answers and is not live here is across a partition
    const connected = members.presenceOf(peer) === "live" ? peers.size : 0;
    return connected + this.#dialing < capacity.sought;
  }
}
