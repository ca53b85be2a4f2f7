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
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId } from "../../core/ports.ts";
import type { Endpoint } from "../../core/proxy-url.ts";
import { isWeb, webUrl } from "../addresses.ts";
import type { TrafficShaper } from "../faults/fault-injection.ts";
import { gateRefusedPrefix } from "../libp2p/gate.ts";
import { netLimits } from "../limits.ts";
import type { WebRoute } from "../types.ts";
import { type OpenWebSocket, WebConnection } from "./connection.ts";
import { failure, hints } from "./failures.ts";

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

type WebProbe = WebRoute & { readonly connection?: Connection };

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
  /** The value of `network.proxy` whose refusal is in the log. */
  #refusedSetting: string | undefined;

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
        const signal = AbortSignal.timeout(netLimits.handshakeMsMax);
        await this.#components.upgrader.upgradeInbound(connection, { signal });
      },
    });
  }

  stop(): void {
    this.#stopListening?.();
  }

  async dial(address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    return this.#upgrade(await this.#open(address.toString(), options.signal), address, options);
  }

  /**
   * Completes a handshake with the member at this address, which may be this node. For another member, the result has the new connection.
   * Throws `UNREACHABLE`, naming the step that failed.
   */
  async probe(address: string, peer: PeerId, signal: AbortSignal): Promise<WebProbe> {
    const opened = await this.#open(address, signal);
    const route = { proxy: opened.proxy, proxyProblem: opened.proxyProblem };
    const options = { upgrader: this.#components.upgrader, signal };
    try {
      const target = multiaddr(`${address}/p2p/${peer}`);
      return { ...route, connection: await this.#upgrade(opened, target, options) };
    } catch (error) {
      const { message } = toCoterieError(error);
      // libp2p says this only after Noise has proved the expected identity.
      if (message === "Can not dial self") return route;
      const isRefused = message.startsWith(gateRefusedPrefix);
      const problem = isRefused ? `it was ${message}` : "the member is not what answers there";
      throw failure(
        `${webUrl(address).href} accepts WebSockets, but ${problem}`,
        hints.otherServer,
      );
    }
  }

  async #open(address: string, signal: AbortSignal): Promise<OpenWebSocket> {
    const { connectWeb } = await import("./connect.ts");
    const setting = this.#deps.proxy?.() ?? "auto";
    return connectWeb(webUrl(address), setting, signal).catch((error: unknown) => {
      const { hint, message: reason } = toCoterieError(error);
      if (hint === hints.password && setting !== this.#refusedSetting) {
        this.#refusedSetting = setting;
        this.#deps.log.warn("the proxy refuses this node", { reason, hint });
      }
      throw error;
    });
  }

  #upgrade(
    opened: OpenWebSocket,
    address: Multiaddr,
    options: DialTransportOptions,
  ): Promise<Connection> {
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
