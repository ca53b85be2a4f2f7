/**
 * The HTTP port for web applications: the part of the control API that a token allows (scope.ts), as `Authorization: Bearer`.
 *
 * - Browsers ask before they send that header to another origin. The answer allows origins that a token names.
 * - `Host` must be an IP address or `localhost`. A page whose own name leads here (DNS rebinding) would count as the same origin.
 * - A WebSocket cannot have that header, and names the token as a subprotocol (stream-sockets.ts).
 * - Connections that have not shown a valid token are few, and a new one takes the place of the oldest, so that silent ones
 *   cannot keep applications out.
 */
import type { IncomingHttpHeaders, IncomingMessage, Server, ServerResponse } from "node:http";
import { isIP, type Socket } from "node:net";
import { enableLingeringClose } from "../../../api/lingering-close.ts";
import { endpointText, LocalPort } from "../../../api/local-port.ts";
import { sendError } from "../../../api/reply.ts";
import { handleRequest } from "../../../api/request.ts";
import { createHttpServer } from "../../../api/server.ts";
import type { IpEndpoint } from "../../../config/ip-endpoint.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { StreamSockets } from "./stream-sockets.ts";
import { type SessionDeps, TokenSession } from "./token-session.ts";
import type { TokenInfo } from "./tokens.ts";

const strangersMax = 64;
/** How long browsers remember that an origin is allowed. */
const preflightSeconds = 600;

export class WebServer {
  readonly port: LocalPort;
  readonly #deps: SessionDeps;
  readonly #server: Server;
  readonly #sessions = new Map<string, TokenSession>();
  /** Connections without a valid token so far, the oldest first. */
  readonly #strangers = new Set<Socket>();
  #streamSockets: Promise<StreamSockets> | undefined;

  constructor(deps: SessionDeps, endpoint: IpEndpoint) {
    this.#deps = deps;
    this.#server = createHttpServer(deps.metrics, (request, response) =>
      this.#respond(request, response),
    );
    this.port = new LocalPort(this.#server, endpoint, deps);
    this.#server.on("connection", (socket: Socket) => this.#limitStrangers(socket));
    // Other upgrades, such as the one to HTTP/2 that Java asks for, stay ordinary requests.
    const shouldUpgradeCallback = ({ headers }: IncomingMessage): boolean =>
      headers.upgrade?.toLowerCase() === "websocket";
    Object.assign(this.#server, { shouldUpgradeCallback });
    this.#server.on(
      "upgrade",
      (request, socket, head) => void this.#upgrade(request, socket as Socket, head),
    );
  }

  /** Null while it does not listen. */
  get url(): string | null {
    return this.#server.listening ? `http://${endpointText(this.port.endpoint)}` : null;
  }

  /** Ends the streams of a token that was removed. */
  endSession({ name }: Pick<TokenInfo, "name">): void {
    this.#sessions.get(name)?.end(new CoterieError("REFUSED", "the token was removed"));
    this.#sessions.delete(name);
  }

  async stop(): Promise<void> {
    const reason = new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
    for (const session of this.#sessions.values()) session.end(reason);
    const closed = this.port.close();
    this.#server.closeAllConnections();
    (await this.#streamSockets)?.stop();
    await closed;
  }

  #limitStrangers(socket: Socket): void {
    this.#strangers.add(socket);
    socket.once("close", () => this.#strangers.delete(socket));
    const [oldest] = this.#strangers;
    if (this.#strangers.size <= strangersMax) return;
    this.#strangers.delete(oldest!); // Windows accepts more before it reports the close
    oldest!.destroy();
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    const { clock, log, metrics } = this.#deps;
    enableLingeringClose(request, response, clock);
    metrics.count("web.requests");
    try {
      checkHost(request.headers);
      const { origin } = request.headers;
      const isKnown = origin !== undefined && this.#deps.tokens.allowOrigin(origin);
      if (isKnown) allowOrigin(response, origin);
      if (request.method === "OPTIONS") return answerPreflight(response, isKnown);
      const session = this.#sessionOf(request.headers);
      this.#strangers.delete(request.socket);
      void handleRequest(session.context, request, response);
    } catch (thrown) {
      const error = toCoterieError(thrown);
      metrics.count(`web.refused.${error.code}`);
      log.debug("request refused", { path: request.url, reason: error.message });
      sendError(response, error);
    }
  }

  /** A page that is refused here asks again by HTTP, which tells it why. */
  async #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): Promise<void> {
    socket.on("error", () => socket.destroy());
    const [, secret = ""] = request.headers["sec-websocket-protocol"]?.split(/, */) ?? [];
    const authorization = `Bearer ${secret}`;
    try {
      checkHost(request.headers);
      this.#sessionOf({ ...request.headers, authorization });
    } catch {
      return void socket.end("HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n", () =>
        socket.destroy(),
      );
    }
    this.#strangers.delete(socket);
    this.#streamSockets ??= import("./stream-sockets.ts").then(
      ({ StreamSockets }) => new StreamSockets(this.#server),
    );
    (await this.#streamSockets).accept(request, socket, head, authorization);
  }

  /** Throws `REFUSED` without a valid token for this origin. */
  #sessionOf({ authorization = "", origin }: IncomingHttpHeaders): TokenSession {
    const [, secret] = /^Bearer (\S{1,128})$/i.exec(authorization) ?? [];
    const token = secret === undefined ? undefined : this.#deps.tokens.find(secret);
    if (token === undefined) {
      throw new CoterieError("REFUSED", "a valid token is needed, as Authorization: Bearer TOKEN", {
        hint: "create one with: coterie token create NAME --namespace NAMESPACE",
      });
    }
    if (origin !== undefined && !token.origins.includes(origin)) {
      throw new CoterieError("REFUSED", `token ${token.name} does not allow the origin ${origin}`, {
        hint: `create one with --origin ${origin}`,
      });
    }
    return this.#sessions.getOrInsertComputed(
      token.name,
      () => new TokenSession(this.#deps, token),
    );
  }
}

function checkHost({ host = "" }: IncomingHttpHeaders): void {
  const [, name = ""] = /^(.+?)(?::\d{1,5})?$/.exec(host) ?? [];
  if (name === "localhost" || isIP(name.replace(/^\[(.*)\]$/, "$1")) !== 0) return;
  throw new CoterieError("REFUSED", "the Host header must be an IP address or localhost");
}

function allowOrigin(response: ServerResponse, origin: string): void {
  response.setHeader("access-control-allow-origin", origin);
  response.setHeader("access-control-expose-headers", "coterie-value-kind, coterie-warning");
  response.setHeader("vary", "origin");
}

function answerPreflight(response: ServerResponse, isKnown: boolean): void {
  if (!isKnown) throw new CoterieError("REFUSED", "no token allows this origin");
  response.writeHead(204, {
    "access-control-allow-methods": "GET, PUT, POST, PATCH, DELETE",
    "access-control-allow-headers": "authorization, content-type, last-event-id",
    "access-control-allow-private-network": "true",
    "access-control-max-age": String(preflightSeconds),
  });
  response.end();
}
