/**
 * Verifies addresses for the address book. An outbound connection verifies the address that was dialled. A peer that
 * dialled us only claims addresses, so these are dialled a little later, once and beside the existing connection. A
 * completed handshake verifies the address, and the extra connection is closed.
 *
 * The address book is for finding the network again, for which a few peers suffice. A second handshake with every peer
 * took a quarter of the CPU time of a network that forms.
 */
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, PeerId, Random } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";
import type { AddressBook } from "./address-book.ts";
import { bareAddress, ipOf, isRelayed, isWeb, portOf } from "../addresses.ts";
import { type ConnectedPeers, pathKindOf } from "../connections/connections.ts";
import type { Dialer } from "../connections/dialer.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { PeerConnection, Swarm } from "../swarm.ts";

type AddressVerifierDeps = {
  readonly swarm: Swarm;
  readonly peers: ConnectedPeers;
  readonly dialer: Dialer;
  readonly book: AddressBook;
  readonly members: MemberRing;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Never verified: different members can listen there over time. */
  readonly rendezvousPorts: readonly number[];
};

/** By then, streams use the first connection. */
const verifyDelayMs = 3_000;
/** With so many running peers at verified addresses, the node dials no more to verify those of others. */
const verifiedPeersWanted = 5;

export class AddressVerifier {
  readonly #deps: AddressVerifierDeps;
  readonly #waiting = new Set<PeerId>();
  #stopped = false;

  constructor(deps: AddressVerifierDeps) {
    this.#deps = deps;
    deps.peers.onIdentified((connection) => this.#onIdentified(connection));
  }

  /**
   * Records a success for every connected peer. If a peer has no verified address yet, one that it signed and is connected
   * from is recorded, so that a node that stops early can still find its network.
   */
  async stop(): Promise<void> {
    const { peers, book } = this.#deps;
    const last = peers.names().map(async (peer) => {
      const address = book.addressesOf(peer)[0] ?? (await this.#seenAt(peer));
      if (address !== undefined) this.#succeeded(peer, address);
    });
    await Promise.all(last);
    this.#stopped = true;
  }

  /** The running peers that have a verified address, the connected ones first. */
  verifiedPeers(): PeerId[] {
    const { peers, book, members } = this.#deps;
    const connected = peers.names().filter((peer) => book.addressesOf(peer).length > 0);
    const live = book.peers().filter((peer) => members.presenceOf(peer) === "live");
    return [...new Set([...connected, ...live])];
  }

  /** Returns a signed address of the peer with an IP that it is connected from. */
  async #seenAt(peer: PeerId): Promise<string | undefined> {
    const { swarm, peers, rendezvousPorts } = this.#deps;
    const seen = remoteIps(peers.connections(peer));
    const addresses = await swarm.signedAddresses(peer);
    return addresses.find(
      (address) =>
        !isWeb(address) && seen.has(ipOf(address)) && !rendezvousPorts.includes(portOf(address)),
    );
  }

  #onIdentified(connection: PeerConnection): void {
    if (pathKindOf(connection) !== "tcp" || this.#deps.peers.isPunched(connection)) return;
    const peer = connection.remotePeer.toString();
    const address = this.#verifiedBy(connection);
    if (address === undefined) {
      this.#verifyLater(peer);
      return;
    }
    this.#succeeded(peer, address);
    // the address worked until now
    connection.addEventListener("close", () => this.#succeeded(peer, address), { once: true });
  }

  #succeeded(peer: PeerId, address: string): void {
    if (!this.#stopped) this.#deps.book.recordSuccess(peer, address, this.#deps.clock.wallMs());
  }

  #verifiedBy(connection: PeerConnection): string | undefined {
    if (connection.direction !== "outbound") return undefined;
    const address = bareAddress(connection.remoteAddr);
    return address === undefined || this.#deps.rendezvousPorts.includes(portOf(address))
      ? undefined
      : address;
  }

  #verifyLater(peer: PeerId): void {
    if (this.#waiting.has(peer)) return;
    this.#waiting.add(peer);
    this.#deps.clock.after(verifyDelayMs * (1 + this.#deps.random.float()), () => {
      this.#waiting.delete(peer);
      this.#verify(peer).catch((error: unknown) => {
        const reason = toCoterieError(error).message;
        this.#deps.log.debug("cannot verify any address of the peer", { peer, reason });
      });
    });
  }

  async #verify(peer: PeerId): Promise<void> {
    const { peers, dialer, book, swarm } = this.#deps;
    if (this.verifiedPeers().length >= verifiedPeersWanted) return;
    const signed = await swarm.signedAddresses(peer);
    const addresses = signed.filter((address) => !isRelayed(address) && !isWeb(address));
    if (this.#stopped || !peers.isUp(peer) || addresses.length === 0) return;
    if (addresses.some((address) => book.has(peer, address))) return;
    const likely = mostLikelyFirst(addresses, peers.connections(peer));
    const connection = await dialer.dialPeer(peer, likely.slice(0, netLimits.dialAddressesMax), {
      force: true,
    });
    const address = bareAddress(connection.remoteAddr);
    if (address !== undefined) this.#succeeded(peer, address);
    // if the first link has closed meanwhile, the end of this one would look like a failure
    if (peers.staysUpWithout(connection)) await connection.close();
  }
}

/** Addresses with an IP that the peer is connected from come first. */
function mostLikelyFirst(
  addresses: readonly string[],
  connections: readonly PeerConnection[],
): string[] {
  const seen = remoteIps(connections);
  return addresses.toSorted((a, b) => Number(seen.has(ipOf(b))) - Number(seen.has(ipOf(a))));
}

function remoteIps(connections: readonly PeerConnection[]): Set<string> {
  return new Set(connections.map(({ remoteAddr }) => ipOf(bareAddress(remoteAddr) ?? "")));
}
