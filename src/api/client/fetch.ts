/**
 * The client for browsers: the same calls and errors over HTTP, with a token. It uses only what browsers have. They repeat a
 * request themselves if a kept connection was closed, so the daemon keeps none of theirs (server.ts).
 */
import { CoterieError } from "../../core/errors.ts";
import { withCheckedInput } from "./check-input.ts";
import type { Client } from "./client.ts";
import { eventParser } from "./events.ts";
import { lostWriteError, mayWrite } from "./lost-write.ts";
import {
  abortError,
  type HttpRequest,
  type HttpResponse,
  type Parse,
  parseJsonResponse,
  type RawInput,
  refusalOf,
  startDeadline,
  toRequest,
  toWholeRequest,
  type UntypedClient,
} from "./request.ts";
import type { Route, RouteName } from "../route.ts";
import { fetchOverSocket } from "./socket-stream.ts";
import { valueTypes } from "../plain-value.ts";

export type ConnectOptions = {
  /** Where the daemon serves web applications, such as `http://127.0.0.1:8781`. */
  readonly url: string;
  /** From `coterie token create`. */
  readonly token: string;
};

/** Pages of the daemon's own servers have a cookie instead of a token. */
type FetchOptions = Pick<ConnectOptions, "url"> &
  Partial<ConnectOptions> & {
    /** Of replies; `JSON.parse` by default. */
    readonly parse?: Parse;
  };

/** A response that has begun. */
type Opened = {
  readonly request: HttpRequest;
  readonly response: Response;
  readonly signal: AbortSignal;
  cancel(): void;
};

/** `isAnswering` is true if the last request got a response, other than one of `gatewayStatuses`. */
type Endpoint = { readonly options: FetchOptions; isAnswering: boolean };
type Send = (endpoint: Endpoint, request: HttpRequest, signal: AbortSignal) => Promise<Response>;

/** What a proxy answers when it has lost the daemon. */
const gatewayStatuses: readonly number[] = [502, 503, 504];

/** `hasSockets`: the server also takes streams over WebSockets. */
export function createFetchClient<Routes extends Route>(
  options: FetchOptions,
  hasSockets = false,
): Client<Routes> {
  const endpoint = { options, isAnswering: false };
  const streamBytes = async function* (name: RouteName, input: RawInput = {}) {
    const opened = await openRequest(endpoint, name, input, {
      via: hasSockets ? sendOverSocket : send,
    });
    opened.cancel();
    input.onOpen?.();
    yield* chunksOf(opened);
  };
  const client: UntypedClient = {
    request: async (name, input = {}) => {
      const { bytes } = await collect(await openRequest(endpoint, name, input));
      return parseJsonResponse(new TextDecoder().decode(bytes), options.parse ?? JSON.parse);
    },
    requestBytes: async (name, input = {}) => {
      return collect(await openRequest(endpoint, name, input, { accept: valueTypes.bytes }));
    },
    stream: async function* (name, input) {
      const parse = eventParser();
      for await (const chunk of streamBytes(name, input)) yield* parse(chunk);
    },
    streamBytes,
  };
  return withCheckedInput(client) as Client<Routes>;
}

async function openRequest(
  endpoint: Endpoint,
  name: RouteName,
  input: RawInput,
  { accept, via = send }: { readonly accept?: string; readonly via?: Send } = {},
): Promise<Opened> {
  const request = toWholeRequest(name, input, accept);
  if (/\/(?:%2E){1,2}(?=[/?]|$)/.test(request.target)) {
    throw new CoterieError("BAD_KEY", "browsers cannot request a key that is . or ..");
  }
  const { signal, cancel } = startDeadline(input);
  let mayHaveWritten = false;
  try {
    // Browsers do not say whether a request was sent. Any answer to a read shows that a write is worth the doubt.
    // Firefox delays WebSockets by up to a minute after failed ones, so a socket also waits for an answer.
    if (!endpoint.isAnswering && (mayWrite(request) || via === sendOverSocket))
      await (await send(endpoint, probeFor(input), signal)).body?.cancel();
    mayHaveWritten = mayWrite(request);
    const response = await via(endpoint, request, signal);
    if (response.ok) return { request, response, signal, cancel };
    const refusal = refusalOf(response.status, await response.text());
    const isLost = refusal.code === "INTERNAL" && gatewayStatuses.includes(response.status);
    throw isLost && mayHaveWritten ? lostWriteError(refusal) : refusal;
  } catch (cause) {
    cancel();
    if (signal.aborted) throw abortError(signal.reason);
    if (cause instanceof CoterieError) throw cause;
    endpoint.isAnswering = false;
    if (mayHaveWritten && !isRefusedConnection(cause)) throw lostWriteError(cause);
    throw new CoterieError("NOT_RUNNING", `no daemon answers at ${endpoint.options.url}`, {
      hint:
        "start it with web.listen set, and create the token with --origin for this page; " +
        "if it runs, allow the page local network access in Chrome, or serve the page over HTTP for Safari",
      cause,
    });
  }
}

/** A read that the token allows, if it allows the request. A refusal would do as well, but browsers log it as an error. */
function probeFor(input: RawInput & { readonly ns?: string }): HttpRequest {
  const listing = { ns: input.ns, query: { limit: 1 } };
  return input.ns === undefined
    ? toRequest("GET /v1/id", {})
    : toRequest("GET /v1/kv/{ns}", listing);
}

async function send(
  endpoint: Endpoint,
  { method, target, headers, body }: HttpRequest,
  signal: AbortSignal,
): Promise<Response> {
  const { url, token } = endpoint.options;
  const response = await fetch(url.replace(/\/$/, "") + target, {
    method,
    headers: token === undefined ? headers : { ...headers, authorization: `Bearer ${token}` },
    credentials: token === undefined ? "same-origin" : "omit",
    signal,
    ...(body === undefined ? {} : { body: body as Uint8Array<ArrayBuffer> | string }),
  });
  endpoint.isAnswering = !gatewayStatuses.includes(response.status);
  return response;
}

const sendOverSocket: Send = async (endpoint, request, signal) => {
  const { url, token = "" } = endpoint.options;
  const address = url.replace(/\/$/, "") + request.target;
  const mayUseSocket = request.method === "GET" && endpoint.isAnswering;
  const response = mayUseSocket ? await fetchOverSocket(address, token, signal) : undefined;
  return response ?? send(endpoint, request, signal);
};

/** Node's `fetch` says so, and browsers do not. */
function isRefusedConnection(error: unknown): boolean {
  return (error as { cause?: { code?: unknown } } | undefined)?.cause?.code === "ECONNREFUSED";
}

async function collect(opened: Opened): Promise<HttpResponse> {
  const { response, cancel } = opened;
  try {
    const bytes = new Uint8Array(await response.arrayBuffer());
    return { headers: Object.fromEntries(response.headers), bytes };
  } catch (cause) {
    throw brokenOff(cause, opened);
  } finally {
    cancel();
  }
}

/** The body as it arrives. Leaving the loop closes the connection. */
async function* chunksOf(opened: Opened): AsyncGenerator<Uint8Array, void> {
  const reader = opened.response.body!.getReader();
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) yield read.value;
  } catch (cause) {
    throw brokenOff(cause, opened);
  } finally {
    reader.cancel().catch(() => undefined); // it has ended
  }
}

function brokenOff(cause: unknown, { request, signal }: Opened): CoterieError {
  if (signal.aborted) return abortError(signal.reason);
  if (mayWrite(request)) return lostWriteError(cause);
  return new CoterieError("UNREACHABLE", "lost the connection to the daemon", { cause });
}
