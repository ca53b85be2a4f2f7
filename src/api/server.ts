/**
 * The control API server: HTTP/1.1 on a unix socket of mode 0600. Owns the sockets and their limits; `request.ts` handles
 * a single request, and the features define the routes.
 */
import { lstatSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { Server as NetServer, type Socket } from "node:net";
import { settledWithin } from "../core/concurrency.ts";
import { CoterieError, errorCodes } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Log, Metrics } from "../core/ports.ts";
import { CallServer, opensChannel } from "./call-server.ts";
import type { UntypedClient } from "./client/request.ts";
import { limitConnections } from "./connection-limit.ts";
import { withCurlDefaults } from "./curl-defaults.ts";
import { createDirectClient } from "./direct-client.ts";
import { apiLimits } from "./limits.ts";
import { enableLingeringClose } from "./lingering-close.ts";
import { openapiRoute } from "./openapi.ts";
import { createBodyMemoryLimiter } from "./request-body.ts";
import { handleRequest, rejectBrowserRequest, type ServerContext } from "./request.ts";
import type { Route } from "./route.ts";
import { createRouter } from "./router.ts";
import { listenOnPrivateSocket } from "../host/platform/network/control-socket.ts";

export type ApiServerDeps = {
  readonly routes: readonly Route[];
  readonly socketPath: string;
  /** False once the socket at the path may be a successor's. */
  readonly ownsPath?: () => boolean;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly clock: Clock;
  /** Of the program, for the OpenAPI document. */
  readonly version: string;
  /** See `ServerContext.warning`. */
  readonly warning?: () => string | undefined;
};

export type ApiServer = {
  /** For this process. */
  readonly client: UntypedClient;
  /** Refuses requests that are work, and returns how many are open. */
  drain(): number;
  /** False if the socket's file was deleted or replaced. */
  hasSocket(): boolean;
  /** Creates the socket anew, and keeps the open connections. */
  listenAgain(): Promise<void>;
  openStreams(): number;
  /** Ends streams, lets other requests finish for `apiLimits.controlStopMs`, then cuts what is left. */
  stop(): Promise<void>;
};

/** Listens when it resolves. Throws `ALREADY_RUNNING` or `BAD_DATA_DIR`. */
export async function startApiServer(options: ApiServerDeps): Promise<ApiServer> {
  const { clock, metrics, ownsPath = () => true, socketPath } = options;
  const stopping = new AbortController();
  const routes = [...options.routes, openapiRoute(options.routes, options.version)];
  const shared: ServerContext = {
    checkHeaders: rejectBrowserRequest,
    match: withCurlDefaults(createRouter(routes)),
    clock,
    metrics,
    warning: options.warning ?? (() => undefined),
    log: options.log,
    reserveBodyMemory: createBodyMemoryLimiter(limits.controlBodyBytesMax),
    stopping: stopping.signal,
    isDraining: false,
    working: 0,
    streamsMax: apiLimits.streamsMax,
    streamsReserved: apiLimits.streamsReserved,
    streams: 0,
  };
  const active = new Set<Promise<void>>();
  const track = (request: Promise<unknown>): void => {
    const ended: Promise<void> = request.then(() => void active.delete(ended));
    active.add(ended);
  };
  const server = createHttpServer(metrics, (request, response) => {
    enableLingeringClose(request, response, clock);
    track(handleRequest(shared, request, response));
  });
  const channels = serveChannels(server, shared);
  let withdraw = await listenOnPrivateSocket(server, socketPath);
  let made = lstatSync(socketPath);
  return {
    client: createDirectClient(shared, track),
    openStreams: () => shared.streams,
    hasSocket() {
      const found = lstatSync(socketPath, { throwIfNoEntry: false });
      // Some file systems renumber files, and `chmod` changes the time.
      return server.listening && (found?.ino === made.ino || found?.ctimeMs === made.ctimeMs);
    },
    async listenAgain() {
      withdraw();
      NetServer.prototype.close.call(server); // HTTP's `close` would also end idle connections.
      withdraw = await listenOnPrivateSocket(server, socketPath);
      made = lstatSync(socketPath);
    },
    drain() {
      shared.isDraining = true;
      return shared.working;
    },
    async stop() {
      stopping.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
      withdraw();
      for (const channel of channels) track(channel.end());
      await stopServer(server, active, channels, clock);
      if (ownsPath()) rmSync(socketPath, { force: true });
    },
  };
}

/** Returns the call channels that are open at any time. */
function serveChannels(server: Server, shared: ServerContext): ReadonlySet<CallServer> {
  const channels = new Set<CallServer>();
  const shouldUpgradeCallback = (request: IncomingMessage) => opensChannel(shared, request);
  Object.assign(server, { shouldUpgradeCallback });
  server.on("upgrade", (_request, socket: Socket, rest) => {
    const channel = new CallServer(shared, socket, rest, () => server.emit("idle", socket));
    channels.add(channel);
    socket.once("evict", () => void channel.end()).once("close", () => channels.delete(channel));
  });
  return channels;
}

/** An HTTP server that closes connections whose head does not arrive in time, and answers malformed requests. */
export function createHttpServer(
  metrics: Metrics,
  onRequest: (request: IncomingMessage, response: ServerResponse) => void,
): Server {
  const server = createServer({
    keepAliveTimeout: apiLimits.controlKeepAliveMs,
    headersTimeout: apiLimits.controlHeadersMs,
    // of the whole request: `request.ts` has deadlines by route, since uploads may last
    requestTimeout: 0,
    connectionsCheckingInterval: apiLimits.controlHeadersMs / 4,
    requireHostHeader: false, // the guard refuses with a readable error
  });
  limitConnections(server, apiLimits.controlSocketsMax, () =>
    metrics.count("control.sockets_dropped"),
  );
  server.on("request", closeAfterBrowser);
  server.on("request", onRequest);
  server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
    metrics.count("control.bad_http");
    if (socket.writable && error.code !== "ECONNRESET") socket.end(rawErrorResponse(error));
    else socket.destroy();
  });
  return server;
}

/** A browser silently repeats any request, also a write, if it loses a connection that it has used before. */
export function closeAfterBrowser({ headers }: IncomingMessage, response: ServerResponse): void {
  if (headers.origin !== undefined || headers["sec-fetch-site"] !== undefined)
    response.shouldKeepAlive = false;
}

/** For bytes that are not HTTP there is no response object to answer with. */
function rawErrorResponse(cause: NodeJS.ErrnoException): string {
  const error = httpParserError(cause.code);
  const body = JSON.stringify({ error: error.toBody() });
  return [
    `HTTP/1.1 ${errorCodes[error.code].http} Refused`,
    "Connection: close",
    "Content-Type: application/json",
    `Content-Length: ${Buffer.byteLength(body)}`,
    "",
    body,
  ].join("\r\n");
}

function httpParserError(code: string | undefined): CoterieError {
  if (code === "HPE_HEADER_OVERFLOW")
    return new CoterieError("TOO_LARGE", "the request headers are too large");
  if (code === "ERR_HTTP_REQUEST_TIMEOUT")
    return new CoterieError("TIMEOUT", "timed out reading the request headers");
  return new CoterieError("BAD_REQUEST", "this is not HTTP/1.1");
}

async function stopServer(
  server: Server,
  active: ReadonlySet<Promise<void>>,
  channels: ReadonlySet<CallServer>,
  clock: Clock,
): Promise<void> {
  const closed = new Promise<void>((resolve) => {
    server.close(() => resolve());
  });
  await settledWithin(clock, apiLimits.controlStopMs, Promise.all(active));
  server.closeAllConnections();
  for (const channel of channels) channel.destroy();
  await closed;
}
