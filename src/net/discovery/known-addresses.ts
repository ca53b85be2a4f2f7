/**
 * Collects everything that this node knows about reaching a peer: verified addresses from the address book, addresses from
 * tickets, addresses that the peer has signed or published, and the rendezvous port of its IPs. Also selects the addresses for new tickets.
 */
import { limits } from "../../core/limits.ts";
import type { Clock, Log, PeerId } from "../../core/ports.ts";
import { isTicketAddress } from "../../core/ticket.ts";
import { netLimits } from "../limits.ts";
import type { AddressBook } from "./address-book.ts";
import {
  addressAt,
  directAddress,
  ipOf,
  isLoopback,
  isNamed,
  isWeb,
  parseAddress,
  peerIn,
  portOf,
  reachableIp,
} from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { Dialer } from "../connections/dialer.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { Swarm } from "../swarm.ts";
import { lastingAddresses, publishedAddresses, webAddressesMax } from "./lasting-addresses.ts";
import type { RendezvousPort } from "./rendezvous-port.ts";

export type Rendezvous = Pick<RendezvousPort, "port" | "fallbackPort" | "holds">;

type KnownAddressesDeps = {
  readonly swarm: Swarm;
  readonly book: AddressBook;
  /** Addresses that peers have signed, which no handshake has verified. */
  readonly advertised: AddressBook;
  readonly dialer: Dialer;
  readonly members: MemberRing;
  readonly peers: ConnectedPeers;
  readonly rendezvous: Rendezvous | undefined;
  /** Addresses of tickets, with peer ids. */
  readonly bootstrap: readonly string[];
  /** IPs of the listen addresses, including `0.0.0.0` and `::`. */
  readonly ownIps: readonly string[];
  readonly log: Log;
  readonly clock: Clock;
};

export class KnownAddresses {
  readonly #deps: KnownAddressesDeps;
  readonly #fromTickets: ReadonlyMap<PeerId, readonly string[]>;
  /** The peers of tickets that have sent their signed record since this node started. */
  readonly #met = new Set<PeerId>();
  /** From the members' metadata, which also reaches those that were never online at the same time. */
  readonly #published = new Map<PeerId, { readonly given: string; readonly addresses: string[] }>();
  /** The peer that last answered at a rendezvous or fallback port, by bare address. */
  readonly #holders = new Map<string, PeerId>();

  constructor(deps: KnownAddressesDeps) {
    this.#deps = deps;
    this.#fromTickets = addressesByPeer(deps.bootstrap, deps.log);
  }

  /** Peers from tickets, those with web addresses, the address book with the latest success first, then all other members. */
  peers(): PeerId[] {
    const withWeb = this.webAddresses().keys();
    const met = [...this.#fromTickets.keys(), ...withWeb, ...this.#deps.book.peers()];
    return [...new Set([...met, ...this.#published.keys()])];
  }

  /** Returns true if the addresses are new. */
  setPublished(peer: PeerId, texts: readonly string[]): boolean {
    const given = texts.join(" ");
    if (given === (this.#published.get(peer)?.given ?? "")) return false;
    if (given === "") this.#published.delete(peer);
    else this.#published.set(peer, { given, addresses: publishedAddresses(peer, texts) });
    return given !== "";
  }

  #publishedBy(peer: PeerId): string[] {
    return this.#published.get(peer)?.addresses ?? [];
  }

  /** The web addresses of peers. Those in a ticket count until the peer has named its own. */
  webAddresses(): Map<PeerId, string[]> {
    const { advertised } = this.#deps;
    const found = new Map<PeerId, string[]>();
    for (const peer of [...advertised.peers(), ...this.#fromTickets.keys()]) {
      const ofTicket = this.#met.has(peer) ? [] : (this.#fromTickets.get(peer) ?? []);
      const web = [...advertised.addressesOf(peer), ...ofTicket].filter(isWeb);
      if (web.length > 0) found.set(peer, [...new Set(web)]);
    }
    return found;
  }

  isInTicket(peer: PeerId): boolean {
    return this.#fromTickets.has(peer);
  }

  /** The known IPs of the peer. If there are none, it may be on this machine. */
  ipsOf(peer: PeerId): string[] {
    const advertised = withoutWeb(this.#deps.advertised.addressesOf(peer));
    const claimed = [advertised, withoutWeb(this.#publishedBy(peer))].flatMap(firstOfEachFamily);
    const known = [...withoutWeb(this.#recorded(peer)), ...claimed];
    const ips = new Set(known.flatMap((address) => (isNamed(address) ? [] : ipOf(address))));
    return ips.size > 0 ? [...ips] : this.#deps.ownIps.map(reachableIp);
  }

  /** The peer's bare, named, web and relayed addresses, the most promising first. */
  async addressesOf(peer: PeerId): Promise<string[]> {
    const { advertised, swarm, rendezvous } = this.#deps;
    const signed = await swarm.signedAddresses(peer);
    const claimed = signed.length > 0 ? signed : advertised.addressesOf(peer);
    const recorded = this.#recorded(peer);
    const all = [...recorded.slice(0, 1), ...this.#publishedBy(peer), ...claimed, ...recorded];
    return [...new Set(all)].filter(
      (address) => isNamed(address) || isWeb(address) || portOf(address) !== rendezvous?.port,
    );
  }

  /** Saves a peer's own addresses, so that a laptop that met a server at home finds it from elsewhere. */
  async rememberAdvertised(peer: PeerId): Promise<void> {
    const { advertised, clock, swarm } = this.#deps;
    const kept = lastingAddresses(peer, await swarm.signedAddresses(peer));
    if (this.isInTicket(peer)) this.#met.add(peer);
    // A withdrawn web address must not live on in this node's tickets.
    for (const address of advertised.addressesOf(peer).filter(isWeb)) {
      if (!kept.includes(address)) advertised.forget(peer, address);
    }
    const saved = advertised.addressesOf(peer);
    if (kept.every((address, index) => address === saved[index])) return;
    for (const address of kept.toReversed())
      advertised.recordSuccess(peer, address, clock.wallMs());
  }

  /** Dials the fallback port if no member answers at the rendezvous port. */
  async dialRendezvous(ip: string): Promise<void> {
    const { rendezvous } = this.#deps;
    if (rendezvous === undefined) return;
    try {
      await this.#dialHolder(addressAt(ip, rendezvous.port));
    } catch (error) {
      const fallback = addressAt(ip, rendezvous.fallbackPort);
      if (this.#isReached(fallback)) throw error;
      await this.#dialHolder(fallback);
    }
  }

  /** True if this node or a connected peer listens on the rendezvous port of the IP. */
  isRendezvousReached(ip: string): boolean {
    const { rendezvous } = this.#deps;
    return rendezvous !== undefined && this.#isReached(addressAt(ip, rendezvous.port));
  }

  async #dialHolder(address: string): Promise<void> {
    await this.#deps.swarm.probe(address);
    const connection = await this.#deps.dialer.dialAnyone(address);
    if (this.#holders.size >= netLimits.addressBookPeersMax) this.#holders.clear();
    this.#holders.set(address, connection.remotePeer.toString());
  }

  #isReached(address: string): boolean {
    const { rendezvous, peers, members } = this.#deps;
    const holder = this.#holders.get(address);
    if (rendezvous?.holds(address) === true) return true;
    if (holder === undefined) return false;
    // a link that closed as surplus must not come back for every lost peer
    return peers.isUp(holder) || (peers.size > 0 && members.presenceOf(holder) === "live");
  }

  #recorded(peer: PeerId): string[] {
    return [...this.#deps.book.addressesOf(peer), ...(this.#fromTickets.get(peer) ?? [])];
  }
}

function withoutWeb(addresses: readonly string[]): string[] {
  return addresses.filter((address) => !isWeb(address));
}

/** Behind NAT, a member's first IPv4 address is private, and only its IPv6 address works from elsewhere. */
function firstOfEachFamily(addresses: readonly string[]): string[] {
  return ["/ip4/", "/ip6/"].flatMap(
    (family) => addresses.find((address) => address.startsWith(family)) ?? [],
  );
}

function addressesByPeer(addresses: readonly string[], log: Log): Map<PeerId, string[]> {
  const peers = new Map<PeerId, string[]>();
  for (const text of addresses) {
    const parsed = parseAddress(text);
    const peer = parsed === undefined ? undefined : peerIn(parsed);
    const address = directAddress(text);
    if (peer === undefined || address === undefined) {
      log.warn("ignoring an invalid bootstrap address", { address: text });
      continue;
    }
    peers.getOrInsert(peer, []).push(address);
  }
  return peers;
}

type TicketSources = {
  /** Announced addresses, and those that a router forwards. */
  readonly outside: readonly string[];
  /** Bare addresses of the listeners, the most useful first. */
  readonly listening: readonly string[];
  readonly rendezvous: readonly string[];
  readonly self: string;
  /** A verified address of each connected peer, with its id. */
  readonly others: readonly string[];
  /** Web addresses of running members, with their ids. */
  readonly othersWeb: readonly string[];
};

/** Addresses of other members in a ticket: this node may be off when it is used. */
const othersAddressesMin = 2;

/**
 * Own addresses, those of connected peers, then web addresses, which always get room. One names the
 * rendezvous port; nodes try it at the other IPs anyway.
 */
export function ticketAddresses(sources: TicketSources): string[] {
  const { outside, rendezvous } = sources;
  const listening = sources.listening.filter((address) => !outside.includes(address));
  const best = rendezvous.filter((address) => ipOf(address) === ipOf(listening[0] ?? ""));
  const loopback = listening.find((address) => isLoopback(ipOf(address)));
  const distinct = listening.filter((address) => ipOf(address) !== "::1" || address === loopback);
  const all = [...new Set([...outside, ...best, ...distinct])];
  const own = all.map((address) => `${address}/p2p/${sources.self}`);
  const web = [...own.filter(isWeb), ...sources.othersWeb]
    .filter(isTicketAddress)
    .slice(0, webAddressesMax);
  const room = limits.ticketAddressesMax - web.length;
  const ownMax = room - Math.min(othersAddressesMin, sources.others.length);
  const tcp = [...withoutWeb(own).slice(0, ownMax), ...sources.others];
  return [...tcp.slice(0, room), ...web];
}
