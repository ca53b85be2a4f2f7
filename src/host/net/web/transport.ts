/**
 * The libp2p transport for web addresses. Noise, the gate and yamux run inside the WebSocket, so
 * whatever ends TLS reads nothing. It speaks the protocol of `@libp2p/websockets`, which itself has
 * no proxies, read backpressure or message limit.
 */
import {
  type ComponentLogger,
  type Connection,
  type DialTransportOptions,
  type MessageStreamDirection,
  type Transport,
  transportSymbol,
  type Upgrader,
} from "@libp2p/interface";
import { multiaddr, type Multiaddr } from "@multiformats/multiaddr";
import { CoterieError } from "../../../core/errors.ts";
import type { Clock, Log, Metrics } from "../../../core/ports.ts";
import type { Endpoint } from "../../../core/proxy-url.ts";
import { isWeb, webUrl } from "../addresses.ts";
import type { TrafficShaper } from "../faults/fault-injection.ts";
import { netLimits } from "../limits.ts";
import { timeoutSignal } from "../timeout-signal.ts";
import { type OpenWebSocket, WebConnection } from "./connection.ts";

export type WebSettings = {
  readonly websocket?: Endpoint | undefined;
  /** Returns the current value of `network.proxy`. */
  readonly proxy?: (() => string) | undefined;
};

type WebTransportDeps = WebSettings & {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly shaper: TrafficShaper | undefined;
};

type WebComponents = { readonly upgrader: Upgrader; readonly logger: ComponentLogger };

/** Returns the URL, without credentials, of the proxy through which this node dialled. */
export function proxyOf(connection: Connection): string | undefined {
  const { maConn } = connection as { readonly maConn?: unknown };
  return maConn instanceof WebConnection ? maConn.proxy : undefined;
}

/** It listens by itself, since libp2p would advertise a listener's address and blur its errors. */
export class WebTransport implements Transport {
  readonly [transportSymbol] = true;
  readonly [Symbol.toStringTag] = "coterie/websocket";
  readonly #components: WebComponents;
  readonly #deps: WebTransportDeps;
  #stopListening: (() => void) | undefined;

  constructor(components: WebComponents, deps: WebTransportDeps) {
    this.#components = components;
    this.#deps = deps;
  }

  async start(): Promise<void> {
    if (this.#deps.websocket === undefined) return;
    const { listenWeb } = await import("./listener.ts");
    this.#stopListening = await listenWeb(this.#deps.websocket, {
      ...this.#deps,
      accept: async (opened, address) => {
        const connection = this.#adopt(opened, multiaddr(address), "inbound");
        const signal = timeoutSignal(netLimits.pendingUpgradeMs);
        await this.#components.upgrader.upgradeInbound(connection, { signal });
      },
    });
  }

  stop(): void {
    this.#stopListening?.();
  }

  async dial(address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    const { connectWeb } = await import("./connect.ts");
    const url = webUrl(address.toString());
    const opened = await connectWeb(url, this.#deps.proxy?.() ?? "auto", options.signal);
    const connection = this.#adopt(opened, address, "outbound");
    return options.upgrader.upgradeOutbound(connection, options).catch((error: Error) => {
      connection.abort(error);
      throw error;
    });
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => isWeb(address));
  }

  listenFilter(): Multiaddr[] {
    return [];
  }

  createListener(): never {
    throw new CoterieError("INTERNAL", "only network.websocket opens a WebSocket listener");
  }

  #adopt(
    opened: OpenWebSocket,
    remoteAddr: Multiaddr,
    direction: MessageStreamDirection,
  ): WebConnection {
    const log = this.#components.logger.forComponent("websocket");
    const connection = new WebConnection(opened, { remoteAddr, direction, log });
    this.#deps.shaper?.adopt(connection);
    return connection;
  }
}
