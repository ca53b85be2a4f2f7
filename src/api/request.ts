/** One request from its head to the last byte of its answer. */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import { raceSignal } from "../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Log, Metrics } from "../core/ports.ts";
import { sendError, sendReply } from "./reply.ts";
import {
  type MemoryReservation,
  readBody,
  type RequestBody,
  type WholeBody,
} from "./request-body.ts";
import { type Reply } from "./route.ts";
import { isStreamRoute, isWork } from "./router.ts";
import type { RouteMatch } from "./router.ts";
import { parseQuery } from "./validate.ts";

/**
 * Keeps browsers away from the control socket, also behind a proxy: a page could send requests of its own (`Origin`) or point a
 * name of its own at it (`Host`). Throws `REFUSED`.
 */
export function rejectBrowserRequest(headers: IncomingHttpHeaders): void {
  if (headers.origin !== undefined) {
    throw new CoterieError("REFUSED", "requests from web pages are not accepted");
  }
  if (!/^(?:localhost|coterie)(?::\d{1,5})?$/i.test(headers.host ?? "")) {
    throw new CoterieError("REFUSED", "the Host header must be localhost or coterie");
  }
}

/** What the requests of a server share; on the port for web applications, those of a token. */
export type ServerContext = {
  /** Throws for requests that are refused whatever they ask for. */
  readonly checkHeaders: (headers: IncomingHttpHeaders) => void;
  readonly match: (method: string, target: string, headers?: IncomingHttpHeaders) => RouteMatch;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly reserveBodyMemory: () => MemoryReservation;
  /** Sent with answers to all requests but GET, for people to read; printable ASCII. */
  readonly warning: () => string | undefined;
  /** Aborts when the server stops, or the token is removed; the reason is the error for requests. */
  readonly stopping: AbortSignal;
  /** True when requests that are work are refused, since the server stops soon. */
  isDraining: boolean;
  /** Open requests that are work. */
  working: number;
  readonly streamsMax: number;
  /** Further streams for requests that are work. */
  readonly streamsReserved?: number;
  streams: number;
};

/** Name of the header with a warning about the node. */
const warningHeader = "coterie-warning";

type RequestContext = {
  readonly shared: ServerContext;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** Aborts when the client goes away or the deadline has passed. */
  readonly abort: AbortController;
};

/** Never rejects: whatever happens ends in an answer, or in a log line when nobody is there to be answered. */
export async function handleRequest(
  shared: ServerContext,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const startedMs = shared.clock.monotonicMs();
  const abort = new AbortController();
  const exchange: RequestContext = { shared, request, response, abort };
  const closed = waitForClose(exchange);
  shared.metrics.count("control.requests");
  try {
    await dispatch(exchange);
  } catch (error) {
    respondWithError(exchange, error);
  }
  await closed;
  const facts = { method: request.method, path: request.url, status: response.statusCode };
  logRequest(shared, facts, startedMs);
}

export function logRequest(
  { clock, log }: ServerContext,
  {
    method,
    path,
    status,
  }: { method: string | undefined; path: string | undefined; status: number },
  startedMs: number,
): void {
  log.debug("request", { method, path, status, ms: Math.round(clock.monotonicMs() - startedMs) });
}

/** Resolves when the answer has left or the connection is gone; the latter aborts the exchange. */
function waitForClose({ response, abort }: RequestContext): Promise<void> {
  response.on("error", () => undefined); // a broken pipe; "close" follows
  return new Promise((resolve) => {
    response.once("close", () => {
      if (!response.writableFinished) abort.abort(clientDisconnected());
      resolve();
    });
  });
}

export function clientDisconnected(): CoterieError {
  return new CoterieError("ABORTED", "the client closed the connection");
}

async function dispatch(exchange: RequestContext): Promise<void> {
  const { shared, request, response } = exchange;
  shared.checkHeaders(request.headers);
  if (shared.stopping.aborted) throw shared.stopping.reason;
  const match = shared.match(request.method ?? "", request.url ?? "", request.headers);
  if (match.assumedType !== undefined) request.headers["content-type"] = match.assumedType;
  const warning = request.method === "GET" ? undefined : shared.warning();
  if (warning !== undefined) response.setHeader(warningHeader, warning);
  const handle = isStreamRoute(match.route) ? handleStreamRequest : handlePlainRequest;
  const release = admit(shared, match);
  try {
    await handle(exchange, match);
  } finally {
    release();
  }
}

/** Counts a request until the returned function is called. Throws `SHUTTING_DOWN` or `OVERLOADED`. */
export function admit(shared: ServerContext, { route }: RouteMatch): () => void {
  const [work, streams] = [Number(isWork(route)), Number(isStreamRoute(route))];
  if (work > 0 && shared.isDraining)
    throw new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
  const streamsMax = shared.streamsMax + work * (shared.streamsReserved ?? 0);
  if (streams > 0 && shared.streams >= streamsMax) {
    throw new CoterieError("OVERLOADED", `${shared.streams} streams are already open`, {
      hint: "end the watchers and followers that you do not need",
    });
  }
  shared.working += work;
  shared.streams += streams;
  return () => {
    shared.working -= work;
    shared.streams -= streams;
  };
}

/** Under a deadline for the whole of it: reading the body, the work, and the client's reading of the answer. */
async function handlePlainRequest(exchange: RequestContext, match: RouteMatch): Promise<void> {
  const { shared, response, abort } = exchange;
  const cancel = startRequestDeadline(shared, match, abort, () => {
    if (response.headersSent) destroyUnreadResponse(exchange);
  });
  response.once("close", cancel);
  const reply = await raceSignal(runHandler(exchange, match, abort.signal), abort.signal);
  await sendReply(response, reply, shared.clock, abort.signal);
}

/** Returns a function that cancels it. */
export function startRequestDeadline(
  { clock }: ServerContext,
  { route, search }: RouteMatch,
  abort: AbortController,
  onLate?: () => void,
): () => void {
  const waitMs = search === "" ? 0 : (route.waitMs?.(parseQuery(search, route.query)) ?? 0);
  const withinMs = limits.requestMsMax + waitMs;
  return clock.after(withinMs, () => {
    abort.abort(requestTimeout(withinMs));
    onLate?.();
  });
}

export function requestTimeout(withinMs: number): CoterieError {
  return new CoterieError("TIMEOUT", `timed out after ${withinMs / 1000} s`);
}

/** The client has not read its answer in time. */
function destroyUnreadResponse({ shared, request, response }: RequestContext): void {
  shared.metrics.count("control.cut_off");
  shared.log.debug("answer not read", { path: request.url });
  response.destroy();
}

async function handleStreamRequest(exchange: RequestContext, match: RouteMatch): Promise<void> {
  const { shared, response, abort } = exchange;
  const signal = AbortSignal.any([abort.signal, shared.stopping]);
  const reply = await runHandler(exchange, match, signal);
  await sendReply(response, reply, shared.clock, signal);
}

export async function runHandler(
  exchange: { readonly shared: ServerContext; readonly request: RequestBody | WholeBody },
  match: RouteMatch,
  signal: AbortSignal,
): Promise<Reply> {
  const { shared, request } = exchange;
  const { route, params, search } = match;
  const hasQuery = search !== "" || route.query !== undefined;
  const query = hasQuery ? parseQuery(search, route.query) : {};
  using lease = shared.reserveBodyMemory();
  const body = await readBody(request, route.body, lease, signal);
  return await route.handle({ params, query, body, headers: request.headers, signal });
}

function respondWithError({ shared, request, response }: RequestContext, thrown: unknown): void {
  const gone = request.destroyed && !request.complete;
  const error = gone ? clientDisconnected() : toCoterieError(thrown);
  reportRefusal(shared, error, request.url);
  if (!response.headersSent) sendError(response, error);
}

export function reportRefusal(
  shared: ServerContext,
  error: CoterieError,
  path: string | undefined,
): void {
  shared.metrics.count(`control.refused.${error.code}`);
  const facts = { code: error.code, reason: error.message, path };
  if (error.code === "INTERNAL") {
    const cause = error.cause instanceof Error ? error.cause : error;
    shared.log.error("request failed", { ...facts, stack: cause.stack });
  } else {
    shared.log.debug("request refused", facts);
  }
}
