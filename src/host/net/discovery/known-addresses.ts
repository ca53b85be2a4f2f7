/**
 * Collects everything that this node knows about reaching a peer: verified addresses from the address book, addresses from
 * tickets, addresses that the peer has signed, and the rendezvous port of its IPs. Also selects the addresses for new tickets.
 */
import { connect } from "node:net";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import type { Log, PeerId } from "../../../core/ports.ts";
import { netLimits } from "../limits.ts";
import type { AddressBook } from "./address-book.ts";
import {
  addressAt,
  bareAddress,
  ipOf,
  isLoopback,
  isNamed,
  isRelayed,
  namedAddress,
  needsZone,
  parseAddress,
  peerIn,
  portOf,
  reachableIp,
} from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { type Dialer, mostSpecificError } from "../connections/dialer.ts";
import type { ReconnectAttempt } from "../connections/reconnect.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { AddressSearch } from "./address-search.ts";
import type { RendezvousPort } from "./rendezvous-port.ts";
import { timeoutSignal } from "../timeout-signal.ts";

type KnownAddressesDeps = {
  readonly book: AddressBook;
  readonly dialer: Dialer;
  readonly search: AddressSearch;
  readonly members: MemberRing;
  readonly peers: ConnectedPeers;
  readonly rendezvous: RendezvousPort | undefined;
  /** Addresses of tickets, with peer ids. */
  readonly bootstrap: readonly string[];
  /** IPs of the listen addresses, including `0.0.0.0` and `::`. */
  readonly ownIps: readonly string[];
  readonly log: Log;
  isBlocked(peer: PeerId): boolean;
};

/** Whether to look further when the addresses of a live member fail. A timeout may be due to load, which a search would add to. */
type SearchPolicy = "always" | "unlessSlow" | "never";

/** By this attempt, a lost peer that is down has been declared failed. */
const searchFromAttempt = 6;

export class KnownAddresses {
  readonly #deps: KnownAddressesDeps;
  readonly #fromTickets: ReadonlyMap<PeerId, readonly string[]>;
  /** The peer that last answered at a rendezvous or fallback port, by bare address. */
  readonly #holders = new Map<string, PeerId>();

  constructor(deps: KnownAddressesDeps) {
    this.#deps = deps;
    this.#fromTickets = addressesByPeer(deps.bootstrap, deps.log);
  }

  /** Peers from tickets, then those from the address book with the latest success first. */
  peers(): PeerId[] {
    return [...new Set([...this.#fromTickets.keys(), ...this.#deps.book.peers()])];
  }

  isInTicket(peer: PeerId): boolean {
    return this.#fromTickets.has(peer);
  }

  /** The known IPs of the peer. If there are none, it may be on this machine. */
  ipsOf(peer: PeerId): string[] {
    const ips = new Set(
      this.#recorded(peer).flatMap((address) => (isNamed(address) ? [] : ipOf(address))),
    );
    return ips.size > 0 ? [...ips] : this.#deps.ownIps.map(reachableIp);
  }

  /** Dials a peer that is needed now. */
  reach(peer: PeerId): Promise<void> {
    return this.#dial(peer, { attempt: 0, probe: false }, "always");
  }

  /** Dials some of the peer's addresses; the next attempt uses the next ones. */
  dialPeer(peer: PeerId, turn: ReconnectAttempt): Promise<void> {
    const wasNeverUp = turn.attempt === 0 && turn.probe;
    if (turn.attempt >= searchFromAttempt) return this.#dial(peer, turn, "always");
    return this.#dial(peer, turn, wasNeverUp ? "unlessSlow" : "never");
  }

  /** Queries the DHT if no address is known, and as `search` says. */
  async #dial(peer: PeerId, turn: ReconnectAttempt, search: SearchPolicy): Promise<void> {
    const { dialer, members } = this.#deps;
    if (this.#deps.isBlocked(peer)) throw new CoterieError("UNREACHABLE", "the peer is blocked");
    const known = await this.#nextAddresses(peer, turn.attempt);
    if (known.length === 0) return this.#dialFound(peer, search, new Set(), []);
    try {
      await dialer.dialPeer(peer, turn.probe ? await listeningAddresses(known) : known);
    } catch (error) {
      if (search === "never" || members.presenceOf(peer) !== "live") throw error;
      await this.#dialFound(peer, search, new Set(known), [toCoterieError(error)]);
    }
  }

  async #dialFound(
    peer: PeerId,
    policy: SearchPolicy,
    tried: Set<string>,
    errors: CoterieError[],
  ): Promise<void> {
    const { dialer, peers, search } = this.#deps;
    const signal = timeoutSignal(netLimits.dialMs);
    for await (const found of search.find(peer, signal)) {
      const fresh = found.filter((address) => !tried.has(address));
      for (const address of fresh) tried.add(address);
      try {
        if (fresh.length > 0 && !peers.isUp(peer)) await dialer.dialClaimed(peer, fresh, signal);
      } catch (error) {
        errors.push(toCoterieError(error));
      }
      if (peers.isUp(peer)) return;
      const isSlow = errors.some(({ code }) => code === "TIMEOUT");
      if (signal.aborted || (isSlow && policy !== "always")) break;
    }
    throw mostSpecificError(errors);
  }

  async #nextAddresses(peer: PeerId, attempt: number): Promise<string[]> {
    const { dialer, rendezvous } = this.#deps;
    const known = [...this.#recorded(peer), ...(await dialer.signedAddresses(peer))];
    // the relay of a peer may be gone, and the peer have another one that its neighbours know
    const mayHaveMoved = attempt % 2 === 1 && known.some(isRelayed);
    const found = mayHaveMoved
      ? await dialer.findAddresses(peer, timeoutSignal(netLimits.dialMs))
      : [];
    const own = [...new Set([...found, ...known])]
      .filter((address) => isNamed(address) || portOf(address) !== rendezvous?.port)
      .toSorted((a, b) => Number(isRelayed(b)) - Number(isRelayed(a)));
    const from = own.length > netLimits.dialAddressesMax ? attempt * netLimits.dialAddressesMax : 0;
    const turned = own.map((_, index) => own[(from + index) % own.length]!);
    return turned.slice(0, netLimits.dialAddressesMax);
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
    if ((await listeningAddresses([address])).length === 0)
      throw new CoterieError("UNREACHABLE", "nothing listens at the rendezvous port");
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

function addressesByPeer(addresses: readonly string[], log: Log): Map<PeerId, string[]> {
  const peers = new Map<PeerId, string[]>();
  for (const text of addresses) {
    const parsed = parseAddress(text);
    const peer = parsed === undefined ? undefined : peerIn(parsed);
    const address =
      parsed === undefined ? undefined : (bareAddress(parsed) ?? namedAddress(parsed));
    if (peer === undefined || address === undefined) {
      log.warn("ignoring an invalid bootstrap address", { address: text });
      continue;
    }
    peers.set(peer, [...(peers.get(peer) ?? []), address]);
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
};

/** Addresses of other members in a ticket: this node may be off when it is used. */
const othersAddressesMin = 2;

/** Own addresses, then those of connected peers. One names the rendezvous port; nodes try it at the other IPs anyway. */
export function ticketAddresses(sources: TicketSources): string[] {
  const { outside, rendezvous } = sources;
  const listening = sources.listening.filter((address) => !outside.includes(address));
  const best = rendezvous.filter((address) => ipOf(address) === ipOf(listening[0] ?? ""));
  const loopback = listening.find((address) => isLoopback(ipOf(address)));
  const distinct = listening.filter((address) => ipOf(address) !== "::1" || address === loopback);
  const own = [...new Set([...outside, ...best, ...distinct])];
  const ownMax = limits.ticketAddressesMax - Math.min(othersAddressesMin, sources.others.length);
  const named = own.slice(0, ownMax).map((address) => `${address}/p2p/${sources.self}`);
  return [...named, ...sources.others].slice(0, limits.ticketAddressesMax);
}

/**
 * Returns the addresses at which something listens, by a plain TCP connection to each. That costs a tenth of the CPU time of a
 * libp2p dial, so peers that are probably down are checked first. Relayed and link-local addresses are not checked.
 */
export async function listeningAddresses(
  addresses: readonly string[],
  withinMs: number = netLimits.dialConnectMs,
): Promise<string[]> {
  const answers = await Promise.all(
    addresses.map((address) =>
      isRelayed(address) || needsZone(ipOf(address))
        ? Promise.resolve(true)
        : isListening(address, withinMs),
    ),
  );
  return addresses.filter((_, index) => answers[index]);
}

function isListening(address: string, withinMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: ipOf(address), port: portOf(address) });
    const finish = (listens: boolean): void => {
      socket.destroy();
      resolve(listens);
    };
    socket.setTimeout(withinMs, () => finish(false));
    socket.once("connect", () => finish(true));
    socket.once("error", () => finish(false));
    socket.unref();
  });
}
