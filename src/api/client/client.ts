/**
 * The typed client of the control API, used by the command line, the testnet and other programs. Its types derive from
 * the routes; at run time it loads nothing but `node:http`, so that a call costs little more than the start of Node.
 */
import { Agent } from "node:http";
import type { Static, TObject, TSchema } from "typebox";
import { withCheckedInput } from "./check-input.ts";
import type { CallChannel, SendByHttp } from "./call-channel.ts";
import { fetchResponse, idleConnectionMs } from "./http.ts";
import {
  type CallOptions,
  type HttpRequest,
  type HttpResponse,
  type Parse,
  parseJsonResponse,
  type RawInput,
  startDeadline,
  streamedBody,
  toRequest,
  toWholeRequest,
  type UntypedClient,
} from "./request.ts";
import type { Opening } from "./stream.ts";
import type { PathParameter, ResponseSpec, Route, RouteName } from "../route.ts";
import { parseExactly } from "../stored-json.ts";
import { valueTypes } from "../plain-value.ts";

export { type CallOptions, valueBody } from "./request.ts";

type QueryInput<Query> = Query extends TObject
  ? {} extends Static<Query>
    ? { readonly query?: Static<Query> }
    : { readonly query: Static<Query> }
  : unknown;

/** What the client accepts may be read-only at any depth. */
type Immutable<T> = T extends readonly (infer Item)[]
  ? readonly Immutable<Item>[]
  : T extends object
    ? { readonly [Key in keyof T]: Immutable<T[Key]> }
    : T;

type BodyInput<Body> = Body extends { as: "json"; schema: infer Schema extends TSchema }
  ? { readonly json: Immutable<Static<Schema>> }
  : Body extends { as: "bytes" }
    ? { readonly type: string; readonly body: Uint8Array | string }
    : Body extends { as: "stream" }
      ? { readonly type: string; readonly body: AsyncIterable<Uint8Array> }
      : unknown;

/** Path parameters by name, then `query`, and `json` or `type` and `body`, as the route has them. */
export type Input<R> =
  R extends Route<infer Name, infer Query, infer Body>
    ? Readonly<Record<PathParameter<Name>, string>> &
        QueryInput<Query> &
        BodyInput<Body> &
        CallOptions
    : never;
type InputArguments<R> = {} extends Input<R> ? [input?: Input<R>] : [input: Input<R>];

export type Named<Routes, Name> = Extract<Routes, { readonly name: Name }>;
type Responding<Routes extends Route, As extends ResponseSpec["as"]> = Extract<
  Routes,
  { readonly response: { readonly as: As } }
>["name"];
export type Output<R> = R extends {
  readonly response: { readonly schema: infer Schema extends TSchema };
}
  ? Static<Schema>
  : Uint8Array;

/** `AsyncIterable` comes first, so that the `value` of its iterator's results needs no narrowing. */
type Stream<Item> = AsyncIterable<Item> & AsyncGenerator<Item, void>;

/**
 * Calls routes by their names: `client.request("GET /v1/kv/{ns}/{key}", { ns: "default", key: "a" })`. Every call rejects
 * with a `CoterieError`: the daemon's own code and message, `NOT_RUNNING` when nothing listens on the socket, `UNKNOWN`
 * when the connection is lost during a write, `TIMEOUT` after `timeoutMs`, `ABORTED` when the signal aborts.
 */
export interface Client<Routes extends Route> {
  /** The JSON of the answer. */
  request<Name extends Responding<Routes, "json">>(
    name: Name,
    ...input: InputArguments<Named<Routes, Name>>
  ): Promise<Output<Named<Routes, Name>>>;
  /** Headers and bytes of an answer that is text, or also available as `application/octet-stream`. */
  requestBytes<Name extends Responding<Routes, "json" | "text">>(
    name: Name,
    ...input: InputArguments<Named<Routes, Name>>
  ): Promise<HttpResponse>;
  /**
   * Events or lines as they arrive, while a streamed body goes up. The request opens when the stream is first read, and
   * closes when the loop is left or the stream is disposed of.
   */
  stream<Name extends Responding<Routes, "events" | "lines">>(
    name: Name,
    ...input: InputArguments<Named<Routes, Name>>
  ): Stream<Output<Named<Routes, Name>>>;
  /** The same as raw chunks. */
  streamBytes<Name extends Responding<Routes, "lines" | "bytes">>(
    name: Name,
    ...input: InputArguments<Named<Routes, Name>>
  ): Stream<Uint8Array>;
}

/** Returns the same client, typed with a plugin's routes. A function that makes them is not called. */
export function clientFor<Own extends Route>(
  client: Record<keyof UntypedClient, unknown>,
  _routes: readonly Own[] | ((...given: never) => readonly Own[]),
): Client<Own> {
  return client as Client<Own>;
}

export type ClientOptions = {
  /**
   * Returns stored JSON values as `StoredJson`, which has their text. Otherwise they are parsed, so that large integers lose
   * digits.
   */
  readonly exactJson?: boolean;
  /** Called with what the daemon warns of when it is told to change something, such as a wrong clock. */
  readonly onWarning?: (text: string) => void;
  /** @internal Called when the daemon has accepted a request that may write. */
  readonly onWrite?: () => void;
};

/**
 * Connections are kept for some seconds between calls; they do not keep a process alive. A path that changes while the client
 * is used is given as a function. With `makeChannel`, `request` uses that channel, which knows none of the settings.
 */
export function createClient<Routes extends Route>(
  socketPath: string | (() => string),
  settings: ClientOptions = {},
  makeChannel?: (sendByHttp: SendByHttp) => CallChannel,
): Client<Routes> {
  const { exactJson = false, onWarning, onWrite } = settings;
  const currentPath = typeof socketPath === "string" ? () => socketPath : socketPath;
  const parse: Parse = exactJson ? parseExactly : JSON.parse;
  const keeping = new Agent({ keepAlive: true, maxSockets: 64, timeout: idleConnectionMs });
  // the daemon may close a kept connection just when it is used again, and a POST must not be sent twice
  const closing = new Agent({ maxSockets: 64 });
  const send = (sent: HttpRequest, signal: AbortSignal) => {
    const agent = sent.method === "POST" ? closing : keeping;
    return fetchResponse({ socketPath: currentPath(), agent, signal, onWarning, onWrite }, sent);
  };
  const channel = makeChannel?.(async (sent, signal) => (await send(sent, signal)).bytes);
  const fetch = async (name: RouteName, input: RawInput, accept?: string) => {
    const { signal, cancel } = startDeadline(input);
    try {
      return await send(toWholeRequest(name, input, accept), signal);
    } finally {
      cancel();
    }
  };
  const opening =
    (options: CallOptions): Opening =>
    () => {
      const path = currentPath(); // may throw, which must not leave a timer running
      const { signal, cancel } = startDeadline(options);
      return {
        connection: { socketPath: path, agent: false, signal, onWarning, onWrite },
        opened: cancel,
      };
    };
  const client: UntypedClient = {
    request: (name, input = {}) =>
      channel?.request(name, input) ??
      fetch(name, input).then(({ bytes }) => parseJsonResponse(bytes.toString(), parse)),
    requestBytes: (name, input = {}) => fetch(name, input, valueTypes.bytes),
    stream: async function* (name, input = {}) {
      const { streamItems } = await import("./stream.ts");
      const request = toRequest(name, input);
      yield* streamItems(opening(input), request, parse, streamedBody(input), input.onOpen);
    },
    streamBytes: async function* (name, input = {}) {
      const { streamChunks } = await import("./stream.ts");
      yield* streamChunks(opening(input), toRequest(name, input), streamedBody(input));
    },
  };
  return withCheckedInput(client) as Client<Routes>;
}
