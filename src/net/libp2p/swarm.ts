/** The `Swarm` of a daemon. */
import type { Connection, PeerId as Libp2pPeerId } from "@libp2p/interface";
import { peerIdFromString } from "@libp2p/peer-id";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { badFormat } from "../../core/codec.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { Log, PeerId } from "../../core/ports.ts";
import { bareAddress, dialableAddress, directAddress } from "../addresses.ts";
import { dialError } from "../connections/dialer.ts";
import type { TrafficShaper } from "../faults/fault-injection.ts";
import { netLimits } from "../limits.ts";
import {
  encodeRelayRequest,
  framesOf,
  relayProtocol,
  type RelayQuestion,
} from "../nat/messages.ts";
import { RelayTransport } from "../nat/relay-transport.ts";
import { probeAddress } from "../paths/tcp-probe.ts";
import { partProtocol } from "../protocol-ids.ts";
import type { DialOptions, Identification, Swarm } from "../swarm.ts";
import type { Libp2pNode, PingableConnection } from "./libp2p.ts";
import { socketOf, trafficOf } from "./socket-counters.ts";

type Libp2pSwarmDeps = {
  readonly node: Libp2pNode;
  readonly log: Log;
  readonly shaper: TrafficShaper | undefined;
  punch(relayed: Connection): Promise<void>;
};

export class Libp2pSwarm implements Swarm<Connection> {
  readonly #deps: Libp2pSwarmDeps;
  readonly #node: Libp2pNode;
  /** Of the connected peers. Parsing an id for each stream would be slow. */
  readonly #ids = new Map<PeerId, Libp2pPeerId>();

  constructor(deps: Libp2pSwarmDeps) {
    this.#deps = deps;
    this.#node = deps.node;
    this.onOpen(({ remotePeer }) => this.#ids.set(remotePeer.toString(), remotePeer));
    this.onDisconnect((peer) => this.#ids.delete(peer));
  }

  async probe(address: string, withinMs?: number, peer?: PeerId): Promise<void> {
    await this.#deps.shaper?.untilReachable(peer).catch((error: unknown) => {
      throw dialError(error);
    });
    await probeAddress(address, withinMs);
  }

  connections(peer?: PeerId): Connection[] {
    if (peer === undefined) return this.#node.getConnections();
    const id = this.#ids.get(peer);
    return id === undefined ? [] : this.#node.getConnections(id);
  }

  onOpen(handler: (connection: Connection) => void): void {
    this.#node.addEventListener("connection:open", ({ detail }) => handler(detail));
  }

  onIdentify(handler: (identification: Identification<Connection>) => void): void {
    this.#node.addEventListener("peer:identify", ({ detail }) => {
      const { connection, protocols, agentVersion, observedAddr } = detail;
      handler({
        connection,
        protocols,
        agent: agentVersion,
        observedAddress: observedAddr && bareAddress(observedAddr),
      });
    });
  }

  onDisconnect(handler: (peer: PeerId) => void): void {
    this.#node.addEventListener("peer:disconnect", ({ detail }) => handler(detail.toString()));
  }

  onClose(handler: (connection: Connection) => void): void {
    this.#node.addEventListener("connection:close", ({ detail }) => handler(detail));
  }

  dial(addresses: readonly string[], options: DialOptions): Promise<Connection> {
    const targets = addresses.map((address) => multiaddr(address));
    return this.#node.dial(targets, options);
  }

  pendingDials(): number {
    return this.#node.getDialQueue().length;
  }

  punch(relayed: Connection): Promise<void> {
    return this.#deps.punch(relayed);
  }

  ping(connection: Connection, signal?: AbortSignal): Promise<number> {
    return (connection as PingableConnection).muxer.ping(signal === undefined ? {} : { signal });
  }

  /** The muxer also knows the pings of `SendWindow`. */
  roundTripMs(connection: Connection): number {
    return (connection as PingableConnection).muxer.getRTT();
  }

  bytesSent(connection: Connection): number {
    return trafficOf(socketOf(connection)).bytesOut;
  }

  onArrival(connection: Connection, handler: (bytes: number) => void): void {
    socketOf(connection).addEventListener("message", ({ data }) => handler(data.byteLength));
  }

  async claimedAddresses(peer: PeerId): Promise<string[]> {
    return dialableAddresses((await this.#addressesOf(peer)).map((address) => address.multiaddr));
  }

  async signedAddresses(peer: PeerId): Promise<string[]> {
    const signed = (await this.#addressesOf(peer)).filter(({ isCertified }) => isCertified);
    return signed.flatMap(
      ({ multiaddr: address }) =>
        dialableAddress(address) ?? directAddress(address.toString()) ?? [],
    );
  }

  async findNode(
    peer: PeerId,
    key: Uint8Array,
    signal: AbortSignal,
  ): Promise<Map<PeerId, string[]> | undefined> {
    const to = this.#ids.get(peer);
    if (to === undefined) return undefined;
    const request = { type: "FIND_NODE", key } as const;
    const { network } = this.#node.services.dht;
    for await (const event of network.sendRequest(to, request, { signal })) {
      if (event.name === "QUERY_ERROR")
        this.#deps.log.debug("a DHT request failed", { peer, reason: event.error.message });
      if (event.name !== "PEER_RESPONSE") continue;
      const closer = event.closer.slice(0, netLimits.dhtAnswerPeersMax);
      return new Map(closer.map((one) => [one.id.toString(), dialableAddresses(one.multiaddrs)]));
    }
    return undefined;
  }

  listeningAddresses(): string[] {
    const addresses = this.#node.services.inner.transportManager.getAddrs();
    return addresses.flatMap((address) => bareAddress(address) ?? []);
  }

  announceRelays(relays: readonly PeerId[]): void {
    const { identifyPush, inner } = this.#node.services;
    for (const transport of inner.transportManager.getTransports()) {
      if (transport instanceof RelayTransport) transport.announce(relays);
    }
    void identifyPush.push();
  }

  askRelay(connection: Connection, question: RelayQuestion, signal: AbortSignal): Promise<boolean> {
    return ask(connection, relayProtocol, encodeRelayRequest(question), signal);
  }

  askToPart(connection: Connection, isReferral: boolean, signal: AbortSignal): Promise<boolean> {
    return ask(connection, partProtocol, encodeFlag(isReferral), signal);
  }

  /** Call this before the node listens: identify sends the list of protocols. */
  async answerPartRequests(
    agrees: (connection: Connection, isReferral: boolean) => boolean,
  ): Promise<void> {
    await this.#node.handle(
      partProtocol,
      async (stream, connection) => {
        const signal = AbortSignal.timeout(netLimits.partMs);
        const frames = framesOf(stream);
        try {
          const isReferral = decodeFlag((await frames.read({ signal })).subarray());
          await frames.write(encodeFlag(agrees(connection, isReferral)), { signal });
          await stream.close({ signal });
        } catch (error) {
          stream.abort(toCoterieError(error));
        }
      },
      { maxInboundStreams: 2 },
    );
  }

  async #addressesOf(peer: PeerId): Promise<{ multiaddr: Multiaddr; isCertified: boolean }[]> {
    const known = await this.#node.peerStore.get(peerIdFromString(peer)).catch(() => undefined);
    return known?.addresses ?? [];
  }
}

/** Sends one frame on a new stream, and reads a yes or a no. */
async function ask(
  connection: Connection,
  protocol: string,
  frame: Uint8Array,
  signal: AbortSignal,
): Promise<boolean> {
  const stream = await connection.newStream([protocol], { signal });
  const frames = framesOf(stream);
  try {
    await frames.write(frame, { signal });
    const isYes = decodeFlag((await frames.read({ signal })).subarray());
    await stream.close({ signal });
    return isYes;
  } catch (error) {
    stream.abort(toCoterieError(error));
    throw error;
  }
}

function encodeFlag(flag: boolean): Uint8Array {
  return Uint8Array.of(Number(flag));
}

function decodeFlag(frame: Uint8Array): boolean {
  if (frame.length !== 1 || frame[0]! > 1) badFormat("neither 0 nor 1");
  return frame[0] === 1;
}

function dialableAddresses(addresses: readonly Multiaddr[]): string[] {
  return addresses.flatMap((address) => dialableAddress(address) ?? []);
}
