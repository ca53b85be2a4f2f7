/**
 * The libp2p transport for connections through a relay, at addresses such as `/p2p/<relay>/p2p-circuit/p2p/<peer>`. A connection is a
 * stream to the relay, which joins it with one to the peer. Both ends put the same encryption, gate and multiplexer on top as on TCP,
 * so the relay can neither read nor change anything, and knows only who is connected.
 *
 * The relay is named by its id alone. Its addresses are found like those of any other member, so nobody can make others dial an
 * address by a relayed one.
 */
import {
  type AbortOptions,
  type Connection,
  type CreateListenerOptions,
  type DialTransportOptions,
  type Listener,
  type ListenerEvents,
  type Logger,
  type PeerId as Libp2pPeerId,
  type Stream,
  type StreamHandler,
  type Transport,
  transportSymbol,
  TypedEventEmitter,
} from "@libp2p/interface";
import { peerIdFromString } from "@libp2p/peer-id";
import { AbstractMultiaddrConnection } from "@libp2p/utils";
import { multiaddr, type Multiaddr } from "@multiformats/multiaddr";
import type { Uint8ArrayList } from "uint8arraylist";
import { CoterieError } from "../../core/errors.ts";
import type { PeerId } from "../../core/ports.ts";
import { peerIn, relayedAddress, relayIn } from "../addresses.ts";
import { releaseWindow, useBulkWindow } from "../libp2p/patches/window-updates.ts";
import { netLimits } from "../limits.ts";
import {
  decodePeer,
  encodeRelayRequest,
  framesOf,
  relayedProtocol,
  relayProtocol,
  sendFirstFrame,
} from "./messages.ts";

/** Listens for relayed connections. */
export const relayedListenAddress = "/p2p-circuit";

type RelayTransportDeps = {
  /** Allows dials to addresses that members claim, until the returned function is called. */
  lookup(): () => void;
  /** As in `ConnectedPeers`. */
  directPath(peer: PeerId): Connection | undefined;
};

type RelayTransportComponents = {
  readonly connectionManager: {
    openConnection(peer: Libp2pPeerId, options: AbortOptions): Promise<Connection>;
  };
  readonly registrar: {
    handle(protocol: string, handler: StreamHandler, options: object): Promise<void>;
    unhandle(protocol: string): Promise<void>;
  };
  readonly logger: { forComponent(name: string): Logger };
};

export function relayTransport(deps: RelayTransportDeps) {
  return (components: RelayTransportComponents): RelayTransport =>
    new RelayTransport(components, deps);
}

export class RelayTransport implements Transport {
  readonly [transportSymbol] = true;
  readonly [Symbol.toStringTag] = "coterie/relay";
  /** Incomplete until all services are created. */
  readonly #components: RelayTransportComponents;
  readonly #deps: RelayTransportDeps;
  #listener: RelayedListener | undefined;

  constructor(components: RelayTransportComponents, deps: RelayTransportDeps) {
    this.#components = components;
    this.#deps = deps;
  }

  /** Replaces the relays in the addresses of this node. */
  announce(relays: readonly PeerId[]): void {
    this.#listener?.announce(relays);
  }

  async dial(address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    const [relay, peer] = [relayIn(address), peerIn(address)];
    if (relay === undefined || peer === undefined || relay === peer) {
      throw new CoterieError(
        "BAD_REQUEST",
        `not an address of a relayed peer: ${address.toString()}`,
      );
    }
    const connection = await this.#connect(peerIdFromString(relay), options.signal);
    const stream = await connection.newStream([relayProtocol], {
      signal: options.signal,
      maxOutboundStreams: netLimits.relayedConnectionsPerPeerMax,
    });
    const relayed = new RelayedConnection(stream, address, this.#components.logger);
    try {
      sendFirstFrame(stream, encodeRelayRequest({ kind: "connect", peer }));
      return await options.upgrader.upgradeOutbound(relayed, options);
    } catch (error) {
      const isDeclined = stream.status === "reset" && relayed.bytesRead === 0;
      relayed.abort(error as Error);
      if (!isDeclined) throw error;
      throw new CoterieError("UNREACHABLE", "the relay has no direct path to the peer, or is full");
    }
  }

  createListener({ upgrader }: CreateListenerOptions): Listener {
    const { registrar, logger } = this.#components;
    const handle: StreamHandler = async (stream, connection) => {
      const signal = AbortSignal.timeout(netLimits.handshakeMsMax);
      const relay = connection.remotePeer.toString();
      try {
        if (!connection.direct) throw new CoterieError("REFUSED", "a relay of a relay");
        const frames = framesOf(stream);
        const first = await frames.read({ signal: AbortSignal.timeout(netLimits.dialMs) });
        const peer = decodePeer(first.subarray());
        const address = multiaddr(`${relayedAddress(relay)}/p2p/${peer}`);
        const relayed = new RelayedConnection(frames.unwrap(), address, logger);
        await upgrader.upgradeInbound(relayed, { signal });
      } catch (error) {
        stream.abort(error as Error);
      }
    };
    this.#listener = new RelayedListener(registrar, handle);
    return this.#listener;
  }

  listenFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => address.toString() === relayedListenAddress);
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => relayIn(address) !== undefined);
  }

  async #connect(relay: Libp2pPeerId, signal: AbortSignal): Promise<Connection> {
    const { connectionManager } = this.#components;
    const open = this.#deps.directPath(relay.toString());
    if (open !== undefined) return open;
    const end = this.#deps.lookup();
    try {
      const opened = await connectionManager.openConnection(relay, { signal });
      if (opened.direct) return opened;
    } finally {
      end();
    }
    throw new CoterieError("UNREACHABLE", "the relay itself can only be reached through a relay");
  }
}

class RelayedListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #registrar: RelayTransportComponents["registrar"];
  readonly #handler: StreamHandler;
  #addresses: Multiaddr[] = [];

  constructor(registrar: RelayTransportComponents["registrar"], handler: StreamHandler) {
    super();
    this.#registrar = registrar;
    this.#handler = handler;
  }

  announce(relays: readonly PeerId[]): void {
    this.#addresses = relays.map((relay) => multiaddr(relayedAddress(relay)));
    this.safeDispatchEvent("listening");
  }

  async listen(): Promise<void> {
    await this.#registrar.handle(relayedProtocol, this.#handler, {
      maxInboundStreams: netLimits.relayedConnectionsMax,
    });
    this.safeDispatchEvent("listening");
  }

  getAddrs(): Multiaddr[] {
    return this.#addresses;
  }

  updateAnnounceAddrs(): void {}

  async close(): Promise<void> {
    await this.#registrar.unhandle(relayedProtocol);
    this.safeDispatchEvent("close");
  }
}

/** A stream as a connection, on which libp2p negotiates encryption and a multiplexer of their own. */
class RelayedConnection extends AbstractMultiaddrConnection {
  readonly #stream: Stream;
  /** Named as those of a socket. */
  bytesRead = 0;
  bytesWritten = 0;

  constructor(stream: Stream, remoteAddr: Multiaddr, logger: RelayTransportComponents["logger"]) {
    super({ remoteAddr, direction: stream.direction, log: logger.forComponent("relayed") });
    this.#stream = stream;
    useBulkWindow(stream);
    stream.addEventListener("close", ({ error }) => {
      releaseWindow(stream);
      this.onTransportClosed(error);
    });
    stream.addEventListener("remoteCloseWrite", () => {
      this.close().catch((error: Error) => this.abort(error));
    });
    stream.addEventListener("message", ({ data }) => {
      this.bytesRead += data.byteLength;
      this.onData(data);
    });
    stream.addEventListener("drain", () => this.safeDispatchEvent("drain"));
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    this.bytesWritten += data.byteLength;
    return { sentBytes: data.byteLength, canSendMore: this.#stream.send(data) };
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    await this.#stream.close(options);
  }

  sendReset(reason: Error): void {
    this.#stream.abort(reason);
  }

  sendPause(): void {
    if (this.#stream.readStatus === "readable") this.#stream.pause();
  }

  sendResume(): void {
    if (this.#stream.readStatus === "paused") this.#stream.resume();
  }
}
