/**
 * Finds members on the local network by multicast DNS (RFC 6762), without telling others which machine is there.
 *
 * A node asks for the TXT record of a random name under a service name that all networks share. Each Coterie node answers
 * with its peer id and addresses, encrypted with a key of its network. All answers have the same size and no constant
 * part, so two answers of one machine cannot be linked by their content. The encryption also authenticates the name, so a
 * recorded answer is refused when it is sent again later or elsewhere. Layout: docs/reference/formats.
 */
import { isDeepStrictEqual } from "node:util";
import type { PeerInfo } from "@libp2p/interface";
import { peerIdFromString } from "@libp2p/peer-id";
import { multiaddr, type Multiaddr } from "@multiformats/multiaddr";
import type { ResponsePacket } from "multicast-dns";
import QuickLRU from "quick-lru";
import { BinaryReader, BinaryWriter, concatBytes, encodeUtf8 } from "../../core/codec.ts";
import { toCoterieError } from "../../core/errors.ts";
import { domainTag, sha256 } from "../../core/identity.ts";
import { authorBytes, peerIdOf, publicKeyOf } from "../../core/ids.ts";
import type { Clock, Log, NetworkKeys, PeerId, Random } from "../../core/ports.ts";
import { TokenBucket } from "../../core/token-bucket.ts";
import { decrypt, encrypt } from "../../host/aes-gcm.ts";
import { bareAddress, ipOf } from "../addresses.ts";
import { type InterfaceAddress, interfaceAddresses } from "../interfaces.ts";
import { netLimits } from "../limits.ts";
import type { LinkGroup, MdnsSocket } from "./mdns-socket.ts";

const serviceName = "_coterie._udp.local";
const questionName = /^[0-9a-f]{32}\._coterie\._udp\.local$/;
/** Enough for the largest answer. Encrypted, it still fits into one string of a TXT record: 255 bytes. */
const answerBytes = 224;

export function mdnsKey(network: NetworkKeys): Uint8Array {
  return sha256(concatBytes(domainTag("coterie/mdns"), network.id, network.secret));
}

/** Leaves out addresses that are not dialled, and those over the limit. */
export function encodeAnswer(
  key: Uint8Array,
  name: string,
  peer: PeerId,
  addresses: readonly Multiaddr[],
): Uint8Array {
  const dialled = addresses.flatMap((address) => bareAddress(address) ?? []);
  const kept = dialled.slice(0, netLimits.addressesPerPeerMax);
  const writer = new BinaryWriter().bytes(publicKeyOf(peer)).u8(kept.length);
  for (const address of kept) writer.prefixed(multiaddr(address).bytes);
  const padded = new Uint8Array(answerBytes);
  padded.set(writer.finish());
  return encrypt(key, padded, encodeUtf8(name));
}

/** Returns undefined for the answer of another network, or to another question. Throws if a member sent an invalid one. */
export function decodeAnswer(
  key: Uint8Array,
  name: string,
  bytes: Uint8Array,
): PeerInfo | undefined {
  const content = decrypt(key, bytes, encodeUtf8(name));
  if (content === undefined) return undefined;
  const reader = new BinaryReader(content);
  const id = peerIdFromString(peerIdOf(reader.bytes(authorBytes)));
  const multiaddrs = Array.from({ length: reader.u8() }, () =>
    multiaddr(reader.prefixed(answerBytes)),
  );
  return { id, multiaddrs };
}

type MdnsDeps = {
  readonly network: NetworkKeys;
  readonly self: PeerId;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  addresses(): readonly Multiaddr[];
  onPeer(peer: PeerInfo): void;
  /** Asked before each query; true by default. */
  shouldQueryMdns?(isFirst: boolean): boolean;
};

/** Started and stopped by libp2p. */
export class Mdns {
  readonly #deps: MdnsDeps;
  readonly #key: Uint8Array;
  readonly #answers = new TokenBucket({
    burst: netLimits.mdnsAnswersBurstMax,
    perSecond: netLimits.mdnsAnswersPerSecondMax,
  });
  readonly #sockets = new Set<MdnsSocket>();
  /** The socket code is loaded on demand; this is undefined unless the service runs. */
  #module: typeof import("./mdns-socket.ts") | undefined;
  /** The interfaces for which the sockets were opened. */
  #groups: readonly LinkGroup[] = [];
  /** Sockets are reopened after each network change, but each failure is logged once. */
  readonly #warnings = new Set<string>();
  /** A question may arrive on several interfaces, and in both families. */
  readonly #answered = new QuickLRU<string, true>({ maxSize: netLimits.mdnsAnswersBurstMax });
  /** The name that was asked for last. */
  #name = "";
  #cancelQuery = (): void => {};

  constructor(deps: MdnsDeps) {
    this.#deps = deps;
    this.#key = mdnsKey(deps.network);
  }

  async start(): Promise<void> {
    this.#module = await import("./mdns-socket.ts");
    this.#queryRegularly(true);
  }

  stop(): void {
    this.#module = undefined;
    this.#cancelQuery();
    this.#closeSockets();
  }

  /** Joins the multicast group anew on all interfaces, and asks for members at once. */
  onNetworkChanged(): void {
    if (this.#module === undefined) return;
    this.#closeSockets();
    this.#updateSockets();
    this.#query();
    // A link that has just come up may drop the first query.
    this.#queryAfter(netLimits.mdnsFirstQueryMs);
  }

  #updateSockets(): void {
    if (this.#module === undefined) return;
    const groups = this.#module.linkGroups();
    // An interface that was recreated can look the same, but needs a new membership.
    const looksSame = isDeepStrictEqual(groups, this.#groups);
    if (looksSame && [...this.#sockets].every((socket) => socket.join())) return;
    this.#closeSockets();
    this.#groups = groups;
    for (const group of groups) {
      const socket = new this.#module.MdnsSocket(group, this.#deps.log);
      this.#sockets.add(socket);
      socket.dns.on("error", (error) => this.#fail(socket, error));
      // A reflector may merge the packets of several machines (RFC 6762, sections 6.3 and 6.4).
      socket.dns.on("query", ({ questions = [] }, { address }) => {
        for (const { name } of questions) this.#answer(name, socket, address);
      });
      socket.dns.on("response", ({ answers = [] }) => {
        for (const answer of answers) this.#receive(answer);
      });
    }
  }

  #closeSockets(): void {
    for (const { dns } of this.#sockets) dns.destroy();
    this.#sockets.clear();
    this.#groups = [];
  }

  #fail(socket: MdnsSocket, error: Error): void {
    if (!this.#sockets.delete(socket)) return; // each failure to bind is reported twice
    socket.dns.destroy();
    if (this.#warnings.has(error.message)) return;
    this.#warnings.add(error.message);
    this.#deps.log.warn("cannot look for members on the local network", { reason: error.message });
  }

  #queryRegularly(isFirst: boolean): void {
    this.#updateSockets(); // A node that does not ask must still hear the questions of others.
    const isDue = this.#deps.shouldQueryMdns?.(isFirst) ?? true;
    if (isDue) this.#query();
    const pauseMs = isFirst && !isDue ? netLimits.mdnsFirstQueryMs : netLimits.mdnsQueryIntervalMs;
    this.#queryAfter(pauseMs);
  }

  #queryAfter(pauseMs: number): void {
    this.#cancelQuery();
    this.#cancelQuery = this.#deps.clock.after(pauseMs, () => this.#queryRegularly(false));
  }

  #query(): void {
    const { random } = this.#deps;
    this.#name = `${random.bytes(16).toHex()}.${serviceName}`;
    const questions = [{ name: this.#name, type: "TXT" as const }];
    for (const socket of this.#sockets) {
      socket.sendOn(socket.links, (done) => socket.dns.query({ questions }, done));
    }
  }

  #answer(name: string, socket: MdnsSocket, sender: string): void {
    const { self, clock, addresses } = this.#deps;
    if (!questionName.test(name) || name === this.#name || this.#answered.has(name)) return;
    if (!this.#answers.take(clock.monotonicMs())) return;
    this.#answered.set(name, true);
    const links = socket.linksTo(sender);
    const data = Buffer.from(encodeAnswer(this.#key, name, self, onLinksFirst(addresses(), links)));
    // nobody asks for this name again, but a TTL of 0 would withdraw the record (RFC 6762, section 10.1)
    socket.sendOn(links, (done) => socket.dns.respond([{ name, type: "TXT", ttl: 1, data }], done));
  }

  #receive(answer: NonNullable<ResponsePacket["answers"]>[number]): void {
    if (answer.type !== "TXT" || answer.name !== this.#name) return;
    const [data] = [answer.data].flat();
    if (!(data instanceof Uint8Array)) return;
    try {
      const peer = decodeAnswer(this.#key, this.#name, data);
      if (peer !== undefined) this.#deps.onPeer(peer);
    } catch (error) {
      this.#deps.log.debug("invalid mDNS answer", { reason: toCoterieError(error).message });
    }
  }
}

function onLinksFirst(
  addresses: readonly Multiaddr[],
  links: readonly InterfaceAddress[],
): Multiaddr[] {
  const near = interfaceAddresses().filter(({ name }) => links.some((link) => link.name === name));
  const isNear = (text: string): boolean => near.some(({ address }) => address === ipOf(text));
  const bare = addresses.flatMap((address) => bareAddress(address) ?? []);
  return Array.from(new Set([...bare.filter(isNear), ...bare]), (text) => multiaddr(text));
}
