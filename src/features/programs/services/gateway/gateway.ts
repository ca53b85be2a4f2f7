/**
 * The HTTP gateway: `http://NAME.localhost:PORT/` on this machine leads to the service NAME, and `NAME.MEMBER.localhost` to one
 * member's. Requests are parsed strictly by
 * Node, validated (rules.ts) and written anew for the provider. No part of a request's head is copied as text, so gateway and
 * provider cannot disagree about where a request ends.
 */
import { request as ask, createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { enableLingeringClose } from "../../../../api/lingering-close.ts";
import { ProviderAgent, TunnelSocket, untilConnected } from "../../../../api/tunnel-agent.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import type { PickOptions } from "../balancer.ts";
import type { ServiceBindings } from "../bindings.ts";
import { type Connector, type ProviderAttempt, TunnelRefusedError } from "../connector.ts";
import type { TcpEndpoint } from "../endpoint.ts";
import { endpointText, LocalPort } from "../../../../api/local-port.ts";
import { findingText } from "../health-finding.ts";
import { LanPort, type LanPortDeps } from "../lan/lan-port.ts";
import type { Lan } from "../lan/lans.ts";
import { serviceLimits } from "../limits.ts";
import type { ServiceRegistry } from "../registry.ts";
import { parseSelection, type Selection, splitSelection } from "../selection.ts";
import { proxyRequest, proxyWebSocket, refuseUpgrade, validateUpgrade } from "./proxy.ts";
import {
  errorPage,
  type ForwardedInfo,
  GatewayError,
  requestHeaders,
  validateRequest,
} from "./rules.ts";
import { type ServedShares, shareDomain } from "./shares.ts";

type GatewayDeps = Pick<FeatureContext, "admission" | "members" | "net"> &
  LanPortDeps & {
    readonly answerMs: number;
    readonly bindings: ServiceBindings;
    readonly connector: Connector;
    readonly registry: ServiceRegistry;
    readonly shares: ServedShares;
  };

export type GatewaySettings = {
  readonly listen: TcpEndpoint;
  /** Takes the place of `localhost` in host names. */
  readonly domain?: string;
  readonly lan?: Lan;
};

export class Gateway {
  readonly port: LocalPort;
  readonly domain: string;
  readonly #deps: GatewayDeps;
  readonly #stopWatching: () => void;
  readonly #agents = new Map<string, ProviderAgent>();
  readonly #running = new Map<string, number>();
  readonly #upgraded = new Set<Duplex>();
  readonly #server = createServer({
    insecureHTTPParser: false,
    requireHostHeader: true,
    maxHeaderSize: serviceLimits.gatewayHeaderBytesMax,
    headersTimeout: serviceLimits.gatewayHeadersMs,
    requestTimeout: 0, // uploads may be slow; `gatewayIdleMs` limits them
    keepAliveTimeout: serviceLimits.gatewayKeepAliveMs,
    connectionsCheckingInterval: serviceLimits.gatewayKeepAliveMs,
    noDelay: true,
    // servers may ignore other upgrades, such as to HTTP/2
    shouldUpgradeCallback: ({ headers }) => headers.upgrade?.toLowerCase() === "websocket",
  });

  constructor({ listen, domain = "localhost", lan }: GatewaySettings, deps: GatewayDeps) {
    this.domain = domain;
    this.#deps = deps;
    const server = this.#server;
    this.port = lan ? new LanPort(server, listen, lan, deps) : new LocalPort(server, listen, deps);
    server.maxConnections = serviceLimits.gatewayConnectionsMax;
    server.maxHeadersCount = serviceLimits.gatewayHeadersMax;
    server.on("request", (request, response) => void this.#serve(request, response));
    // whether to continue is up to the provider; without this, Node answers `100 Continue`
    server.on("checkContinue", (request, response) => void this.#serve(request, response));
    server.on("upgrade", (request, socket, head) => void this.#upgrade(request, socket, head));
    server.on("drop", () => deps.metrics.count("services.gateway_over_limit"));
    server.on("clientError", (error, socket) => this.#refuseMalformed(error, socket));
    this.#stopWatching = deps.registry.onChange(() => this.#removeAgents());
  }

  get lanPort(): LanPort | undefined {
    return this.port instanceof LanPort ? this.port : undefined;
  }

  /** Null while it does not listen. */
  get address(): string | null {
    return this.#server.listening ? endpointText(this.port.endpoint) : null;
  }

  url(service: string): string | null {
    return this.#server.listening
      ? `http://${service}.${this.domain}:${this.port.endpoint.port}/`
      : null;
  }

  /** Includes open WebSockets. */
  get activeRequests(): number {
    return [...this.#running.values()].reduce((sum, count) => sum + count, 0);
  }

  close(): void {
    this.#stopWatching();
    void this.port.close();
    this.#server.closeIdleConnections();
  }

  closeAllConnections(): void {
    this.#server.closeAllConnections();
    for (const socket of this.#upgraded) socket.destroy();
    for (const agent of this.#agents.values()) agent.destroy();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    enableLingeringClose(request, response, this.#deps.clock);
    const closed = new AbortController();
    response.on("error", () => closed.abort());
    response.once("close", () => closed.abort());
    this.#deps.metrics.count("services.gateway_requests");
    const exchange = { request, response, signal: closed.signal };
    try {
      if (this.lanPort && !(await this.lanPort.admits(request.socket))) return;
      const byPath = this.#deps.shares.serveByPath(exchange, this.port.endpoint);
      if (byPath !== undefined) return await byPath;
      const { service: named, host } = validateRequest(request, {
        port: this.port.endpoint.port,
        domain: this.domain,
        isUpgrade: false,
      });
      const { name, member } = splitSelection(named);
      if (member === shareDomain) {
        return await this.#withinLimit(named, () => this.#deps.shares.serve(name, exchange));
      }
      await this.#withService(named, async (service) => {
        const from = { address: request.socket.remoteAddress ?? "unknown", host };
        const proxy = async (mayReuse: boolean): Promise<void> => {
          const options = { service, from, mayReuse, signal: closed.signal };
          const { lease, upstream } = await this.#openRequest(request, options);
          const { clock, answerMs } = this.#deps;
          await proxyRequest(request, response, upstream, {
            clock,
            lease,
            answerMs,
            from: this.#forProvider(from, service, lease),
          });
        };
        if (!isRepeatable(request)) return proxy(false);
        await proxy(true).catch((error: unknown) => {
          const isLost = error instanceof GatewayError && error.code === "PROVIDER_FAILED";
          if (!isLost || closed.signal.aborted) throw error;
          return proxy(false);
        });
      });
    } catch (error) {
      this.#refuse(response, request, this.#toGatewayError(error));
    }
  }

  /**
   * Opens a request to a provider. It is connected, but nothing has been sent yet. With `mayReuse` the connection may be an
   * earlier one, which the provider may be closing at this moment.
   */
  async #openRequest(
    request: IncomingMessage,
    { service, from, mayReuse, signal: closed }: OpenRequestOptions,
  ) {
    const begin = async (lease: ProviderAttempt, signal: AbortSignal) => {
      const agent = this.#agent(service.name, lease.peer);
      const forwarded = this.#forProvider(from, service, lease);
      const headers = [
        ...requestHeaders(request.rawHeaders, forwarded),
        ...framingHeaders(request),
      ];
      const upstream = ask({
        method: request.method,
        path: request.url,
        headers,
        ...(mayReuse ? { agent } : { createConnection: agent.createConnection.bind(agent) }),
        maxHeaderSize: serviceLimits.gatewayHeaderBytesMax,
        insecureHTTPParser: false,
      });
      await untilConnected(upstream, signal);
      return upstream;
    };
    const found = await this.#deps.connector.tryProviders(
      service,
      this.#pickOptions(from),
      begin,
      closed,
    );
    return { lease: found.lease, upstream: found.result };
  }

  async #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const closed = new AbortController();
    socket.on("error", () => closed.abort());
    socket.once("close", () => closed.abort());
    this.#upgraded.add(socket);
    socket.once("close", () => this.#upgraded.delete(socket));
    this.#deps.metrics.count("services.gateway_requests");
    try {
      if (this.lanPort && !(await this.lanPort.admits(request.socket))) return;
      const { service: named, host } = validateRequest(request, {
        port: this.port.endpoint.port,
        domain: this.domain,
        isUpgrade: true,
      });
      validateUpgrade(request);
      if (head.length > 0) socket.unshift(head);
      await this.#withService(named, async (service) => {
        const from = { address: request.socket.remoteAddress ?? "unknown", host };
        const { clock, connector, answerMs } = this.#deps;
        const options = this.#pickOptions(from);
        const { lease, channel } = await connector.connect(service, options, closed.signal);
        const provider = new TunnelSocket(channel);
        try {
          await proxyWebSocket(request, socket, provider, {
            from: this.#forProvider(from, service, lease),
            clock,
            answerMs,
          });
        } finally {
          provider.destroy();
          lease.end();
        }
      });
    } catch (error) {
      const reason = this.#toGatewayError(error);
      this.#count(reason);
      if (!socket.writableEnded) refuseUpgrade(socket, reason, request.headers.accept);
    }
  }

  /** Refuses requests to unknown or ambiguous members, and to services without HTTP. */
  #withService(named: string, work: (service: Selection) => Promise<void>): Promise<void> {
    let service: Selection;
    try {
      service = parseSelection(named, this.#deps);
    } catch (error) {
      throw new GatewayError("BAD_HOST", toCoterieError(error).message);
    }
    const providers = this.#deps.bindings.providers(service);
    if (providers.length > 0 && !providers.some(({ http }) => http)) {
      throw new GatewayError("NOT_HTTP", `the service ${named} does not speak HTTP`);
    }
    return this.#withinLimit(service.name, () => work(service)).catch((error: unknown) => {
      throw this.#withFinding(this.#toGatewayError(error), service);
    });
  }

  /** A slow provider is tried as a last resort, so its timeout has to say what the health check found. */
  #withFinding(error: GatewayError, service: Selection): GatewayError {
    const [found, ...others] = this.#deps.bindings.providers(service).map((each) => each.found);
    if (error.code !== "TIMEOUT" || found === undefined || others.includes(undefined)) return error;
    const message = `${error.message}; the service fails its health check: ${findingText(found)}`;
    return new GatewayError("TIMEOUT", message);
  }

  /** Refuses requests over the limit of a service or share. */
  async #withinLimit(service: string, work: () => Promise<void>): Promise<void> {
    const running = this.#running.get(service) ?? 0;
    if (running >= serviceLimits.gatewayRequestsPerServiceMax) {
      throw new GatewayError("BUSY", "there are too many open requests to this service");
    }
    this.#running.set(service, running + 1);
    try {
      await work();
    } finally {
      const left = (this.#running.get(service) ?? 1) - 1;
      if (left > 0) this.#running.set(service, left);
      else this.#running.delete(service);
    }
  }

  #forProvider(from: ForwardedInfo, { name }: Selection, { peer }: ProviderAttempt): ForwardedInfo {
    return { ...from, hostHeader: this.#deps.registry.provider(name, peer)?.hostHeader };
  }

  #pickOptions({ address }: ForwardedInfo): PickOptions {
    return { policy: "latency", client: `${this.#deps.net.self} ${address}` };
  }

  #agent(service: string, peer: PeerId): ProviderAgent {
    const { connector, clock } = this.#deps;
    const key = `${service} ${peer}`;
    const known = this.#agents.get(key);
    if (known !== undefined) return known;
    const agent = new ProviderAgent(clock, async () => {
      // without the signal of the request, because the connection is reused by later ones
      const channel = await connector.openTunnel(service, peer, new AbortController().signal);
      return new TunnelSocket(channel);
    });
    this.#agents.set(key, agent);
    return agent;
  }

  /** Removes the agents of members that no longer provide the service. */
  #removeAgents(): void {
    for (const [key, agent] of this.#agents) {
      const [service = "", peer = ""] = key.split(" ");
      if (this.#deps.registry.provider(service, peer) !== undefined) continue;
      if (Object.keys(agent.sockets).length > 0) continue; // removed after a later change
      agent.destroy();
      this.#agents.delete(key);
    }
  }

  #toGatewayError(error: unknown): GatewayError {
    if (error instanceof GatewayError) return error;
    if (error instanceof TunnelRefusedError) return refusalError(error);
    const { code, message, hint } = toCoterieError(error);
    if (code === "CONFLICT") {
      const hosts = `on the gateway, NAME@MEMBER is NAME.MEMBER.${this.domain}`;
      return new GatewayError("AMBIGUOUS", `${message}; ${hint} (${hosts})`);
    }
    if (code === "NOT_FOUND") return new GatewayError("NO_PROVIDER", message);
    if (code === "TIMEOUT") return new GatewayError("TIMEOUT", message);
    if (code === "OVERLOADED") return new GatewayError("BUSY", message);
    return new GatewayError("PROVIDER_FAILED", "no provider of the service can be reached");
  }

  #refuse(response: ServerResponse, request: IncomingMessage, error: GatewayError): void {
    this.#count(error);
    if (response.headersSent || response.destroyed) {
      response.destroy();
      return;
    }
    const { status, headers, body } = errorPage(error, request.headers.accept);
    // a client that waits for `100 Continue` sends no body, so its next request could be taken for one
    response.writeHead(status, request.complete ? headers : { ...headers, connection: "close" });
    response.end(request.method === "HEAD" ? undefined : body);
  }

  #count({ code }: GatewayError): void {
    this.#deps.metrics.count(`services.gateway_${code.toLowerCase()}`);
  }

  #refuseMalformed(error: Error, socket: Duplex): void {
    this.#deps.metrics.count("services.gateway_unreadable");
    const isLong = "code" in error && error.code === "HPE_HEADER_OVERFLOW";
    const status = isLong ? "431 Request Header Fields Too Large" : "400 Bad Request";
    if (socket.writable) socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`);
    else socket.destroy();
  }
}

type OpenRequestOptions = {
  readonly service: Selection;
  readonly from: ForwardedInfo;
  readonly mayReuse: boolean;
  readonly signal: AbortSignal;
};

/** True if the request may be sent once more when the provider closes the connection without an answer. */
function isRepeatable({ method, headers }: IncomingMessage): boolean {
  const hasBody = headers["transfer-encoding"] !== undefined || Number(headers["content-length"]);
  return (method === "GET" || method === "HEAD") && !hasBody;
}

/** Headers that make Node frame the body as the client did: with its length, or chunked. */
function framingHeaders({ method, headers }: IncomingMessage): string[] {
  if (headers["transfer-encoding"] !== undefined) return ["Transfer-Encoding", "chunked"];
  if (headers["content-length"] !== undefined || method === "GET" || method === "HEAD") return [];
  return ["Content-Length", "0"];
}

function refusalError({ refusal, message }: TunnelRefusedError): GatewayError {
  if (refusal === "forbidden") return new GatewayError("REFUSED", message);
  if (refusal === "busy") return new GatewayError("BUSY", message);
  return new GatewayError("PROVIDER_FAILED", message);
}
