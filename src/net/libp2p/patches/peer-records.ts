/**
 * Replaces the backend of libp2p's peer store, which takes a lock, derives a CID and decodes a protobuf record for each access. These
 * records are immutable objects. Neither addresses nor tags expire, since a quiet network does not renew them.
 *
 * Forged DHT responses can name any number of peers and addresses, so both are limited. What is kept is copied, because a view would keep
 * its whole message in memory.
 */
import {
  type Address,
  type Libp2p,
  NotFoundError,
  type Peer,
  type PeerData,
  type PeerId,
  type PeerQuery,
} from "@libp2p/interface";
import { peerIdFromString } from "@libp2p/peer-id";
import { CODE_P2P, type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { limits } from "../../../core/limits.ts";
import type { Metrics } from "../../../core/ports.ts";
import { peerRecordLimits } from "../limits.ts";

type PeerRecordsDeps = {
  readonly self: PeerId;
  readonly metrics: Metrics;
  /** The gater's, which is synchronous. */
  readonly addressFilter: ((peer: PeerId, address: Multiaddr) => boolean) | undefined;
  isConnected(peer: PeerId): boolean;
};

/** The peer store emits an event if `updated`. Its listeners care only for addresses and protocols. */
type Update = { peer: Peer; previous: Peer | undefined; updated: boolean };

/** Call it before the node starts. */
export function keepPeersAsObjects(
  node: Pick<Libp2p, "peerId" | "peerStore" | "getConnections">,
  metrics: Metrics,
): void {
  const { store } = node.peerStore as unknown as { store: Pick<PeerRecordsDeps, "addressFilter"> };
  const records = new PeerRecords({
    self: node.peerId,
    metrics,
    addressFilter: store.addressFilter,
    isConnected: (peer) => node.getConnections(peer).length > 0,
  });
  Object.assign(node.peerStore, { store: records });
}

const doNothing = (): void => undefined;

class PeerRecords {
  readonly #deps: PeerRecordsDeps;
  /** Least recently used first. */
  readonly #peers = new Map<string, Peer>();
  /** All methods are synchronous, and need no lock. */
  readonly getReadLock = (): (() => void) => doNothing;
  readonly getWriteLock = this.getReadLock;
  /** The peer store reports connections only to delay the expiry of records, and these records never expire. */
  readonly markConnected = doNothing;
  readonly markDisconnected = doNothing;
  readonly connectionGeneration = doNothing;
  readonly connectedPeers = (): never[] => [];

  constructor(deps: PeerRecordsDeps) {
    this.#deps = deps;
  }

  has(id: PeerId): boolean {
    return this.#peers.has(id.toString());
  }

  load(id: PeerId): Peer {
    const peer = this.#peers.get(id.toString());
    if (peer === undefined) throw new NotFoundError();
    this.#keep(peer);
    return peer;
  }

  all({ filters = [], orders = [] }: PeerQuery = {}): Peer[] {
    const found = [...this.#peers.values()].filter(
      (peer) => !this.#deps.self.equals(peer.id) && filters.every((matches) => matches(peer)),
    );
    return orders.reduce((peers, order) => peers.toSorted(order), found);
  }

  delete(id: PeerId): void {
    if (!this.#deps.self.equals(id)) this.#peers.delete(id.toString());
  }

  /** Replaces the record. */
  save(id: PeerId, data: PeerData): Update {
    return this.#write(emptyRecord(id), data);
  }

  /** Replaces the given fields. */
  patch(id: PeerId, data: PeerData): Update {
    return this.#write(this.#peers.get(id.toString()) ?? emptyRecord(id), data);
  }

  /** Adds to the given fields. */
  merge(id: PeerId, data: PeerData): Update {
    const known = this.#peers.get(id.toString());
    return this.#write(known ?? emptyRecord(id), data, known);
  }

  /** Fields that `data` lacks are those of `base`. The others are added to those of `merged`. */
  #write(base: Peer, data: PeerData, merged?: Peer): Update {
    const { protocols, metadata, tags, peerRecordEnvelope } = data;
    const peer = { ...base };
    if (data.multiaddrs ?? data.addresses)
      peer.addresses = withAddresses(merged?.addresses ?? [], this.#addressesIn(base.id, data));
    if (protocols)
      peer.protocols = [...new Set([...(merged?.protocols ?? []), ...protocols])].toSorted();
    if (metadata)
      peer.metadata = withEntries(merged?.metadata, metadata, (bytes) => new Uint8Array(bytes));
    if (tags) peer.tags = withEntries(merged?.tags, tags, ({ value = 0 }) => ({ value }));
    if (peerRecordEnvelope) peer.peerRecordEnvelope = new Uint8Array(peerRecordEnvelope);

    const previous = this.#peers.get(peer.id.toString());
    const text = textOf(peer);
    const bytes = [...peer.metadata.values(), peer.peerRecordEnvelope].reduce(
      (sum, field) => sum + (field?.length ?? 0),
      text.length,
    );
    if (bytes > peerRecordLimits.bytesMax) {
      this.#deps.metrics.count("net.peer_records_dropped");
      return { peer, previous, updated: false };
    }
    this.#keep(peer);
    if (this.#peers.size > limits.peersKnownMax) this.#evict();
    return { peer, previous, updated: previous === undefined || text !== textOf(previous) };
  }

  #addressesIn(id: PeerId, { multiaddrs = [], addresses = [] }: PeerData): Address[] {
    return [...multiaddrs.map((each) => ({ multiaddr: each, isCertified: false })), ...addresses]
      .filter((address) => this.#deps.addressFilter?.(id, address.multiaddr) !== false)
      .slice(0, peerRecordLimits.addressesMax)
      .map((address) => ({ ...address, multiaddr: withoutPeer(address.multiaddr, id) }));
  }

  #keep(peer: Peer): void {
    this.#peers.delete(peer.id.toString());
    this.#peers.set(peer.id.toString(), peer);
  }

  /** Spares connected peers: libp2p needs their records to tell its protocols of a disconnection. */
  #evict(): void {
    for (const [name, { id }] of this.#peers) {
      if (this.#deps.self.equals(id) || this.#deps.isConnected(id)) continue;
      this.#peers.delete(name);
      this.#deps.metrics.count("net.peer_records_dropped");
      return;
    }
  }
}

function emptyRecord(peer: PeerId): Peer {
  const id = peerIdFromString(peer.toString());
  return { id, addresses: [], protocols: [], metadata: new Map(), tags: new Map() };
}

function textOf({ protocols, addresses }: Peer): string {
  return [...protocols, ...addresses.map((address) => address.multiaddr.toString())].join(" ");
}

/** Removes the peer's id from the end of its address; a dial adds it again. */
function withoutPeer(address: Multiaddr, peer: PeerId): Multiaddr {
  const last = address.getComponents().at(-1);
  return last?.value === peer.toString() ? address.decapsulateCode(CODE_P2P) : address;
}

/** Those that the peer signed come first, then the most recently named, so that claims displace only older claims. */
function withAddresses(known: readonly Address[], added: readonly Address[]): Address[] {
  const byText = new Map<string, Address>();
  for (const address of [...added, ...known]) byText.set(address.multiaddr.toString(), address);
  return [...byText]
    .map(([text, address]) =>
      known.includes(address) ? address : { ...address, multiaddr: multiaddr(text) },
    )
    .toSorted((a, b) => Number(b.isCertified) - Number(a.isCertified))
    .slice(0, peerRecordLimits.addressesMax);
}

/** A change to undefined deletes its entry. */
function withEntries<Given, Kept>(
  known: ReadonlyMap<string, Kept> | undefined,
  changes: Map<string, Given | undefined> | Record<string, Given | undefined>,
  convert: (value: Given) => Kept,
): Map<string, Kept> {
  const entries = new Map(known);
  for (const [key, value] of changes instanceof Map ? changes : Object.entries(changes)) {
    if (value === undefined) entries.delete(key);
    else entries.set(key, convert(value));
  }
  return entries;
}
