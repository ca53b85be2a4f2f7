/** Requests and errors of the API as all clients have them, in Node and in browsers. */
import { CoterieError, isErrorCode } from "../../core/errors.ts";
import type { RouteName } from "../route.ts";
import { stringifyExactly } from "../stored-json.ts";
import { valueTypes } from "../plain-value.ts";
import { typeTagOf } from "../value-json.ts";
import { badBodyError, checkedBody, checkJsonValues } from "./request-values.ts";

export type CallOptions = {
  readonly signal?: AbortSignal;
  /** 30 seconds unless given; of a stream only its opening is timed. */
  readonly timeoutMs?: number;
};

/** @internal Asks for a listing without values. */
export const namesType = "application/vnd.coterie.names+json";

export type HttpRequest = {
  readonly method: string;
  /** Path and query, encoded. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
};

export type HttpResponse = {
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly bytes: Uint8Array;
};

type QueryValue = string | number | boolean | undefined;
/** A list is given as its name several times. */
type QueryValues = Readonly<Record<string, QueryValue | readonly QueryValue[]>>;

function queryString(query: QueryValues = {}): string {
  const pairs = Object.entries(query).flatMap(([name, given]) =>
    [given]
      .flat()
      .flatMap((value) => (value === undefined ? [] : [`${name}=${encode(textOf(name, value))}`])),
  );
  return pairs.length === 0 ? "" : `?${pairs.join("&")}`;
}

/** Throws `BAD_REQUEST` for a value that would name the key `null` or `[object Object]`, such as options in place of a key. */
function textOf(name: string, value: unknown): string {
  if (typeof value === "string") return value;
  const text = String(value);
  if (value !== null && !text.startsWith("[object ")) return text;
  throw new CoterieError("BAD_REQUEST", `"${name}" cannot be of type ${typeTagOf(value)}`, {
    hint: "give a string",
  });
}

/**
 * Percent-encodes a path parameter, so that keys may hold anything; `.` and `..` too, which would otherwise be taken for
 * directories. Throws `BAD_KEY` for text that UTF-8 cannot carry.
 */
function encodeSegment(segment: string): string {
  return segment === "." || segment === ".." ? segment.replaceAll(".", "%2E") : encode(segment);
}

function encode(text: string): string {
  if (text.isWellFormed()) return encodeURIComponent(text);
  throw new CoterieError("BAD_KEY", "not well-formed Unicode (it has a lone surrogate)");
}

/** The input of any route. */
export type RawInput = CallOptions & {
  /** @internal The header `Accept`. */
  readonly accept?: string;
  /** @internal Called when the daemon has accepted a stream. */
  readonly onOpen?: () => void;
  readonly query?: QueryValues;
  readonly json?: unknown;
  readonly type?: string;
  readonly body?: Uint8Array | string | AsyncIterable<Uint8Array>;
};

/** A `Client` without the types of its routes. */
export type UntypedClient = {
  request(name: RouteName, input?: RawInput): Promise<unknown>;
  requestBytes(name: RouteName, input?: RawInput): Promise<HttpResponse>;
  stream(name: RouteName, input?: RawInput): AsyncIterable<unknown>;
  streamBytes(name: RouteName, input?: RawInput): AsyncIterable<Uint8Array>;
};

export function toRequest(name: RouteName, input: RawInput, accept = input.accept): HttpRequest {
  const [method = "", pattern = ""] = name.split(" ");
  const parameters = input as Readonly<Record<string, unknown>>;
  const path = pattern.replaceAll(/\{(\w+)\}/g, (_, parameter: string) => {
    const value = parameters[parameter];
    if (value !== undefined) return encodeSegment(textOf(parameter, value));
    throw new CoterieError(
      "BAD_REQUEST",
      `${name} needs "${parameter}" as a property of its input`,
    );
  });
  checkJsonValues(
    name,
    textOf("key", parameters["key"] ?? parameters["topic"] ?? name),
    input.json,
  );
  const type = input.json === undefined ? input.type : valueTypes.json;
  const body = input.json === undefined ? input.body : stringifyExactly(input.json);
  return {
    method,
    target: path + queryString(input.query),
    headers: {
      ...(type === undefined ? {} : { "content-type": type }),
      ...(accept === undefined ? {} : { accept }),
    },
    ...(body === undefined || isStreamed(body) ? {} : { body: checkedBody(body) }),
  };
}

/** As `toRequest`, for a call that cannot upload a stream, and would send an empty body instead. */
export function toWholeRequest(name: RouteName, input: RawInput, accept?: string): HttpRequest {
  if (isStreamed(input.body)) throw badBodyError(input.body);
  return toRequest(name, input, accept);
}

export function streamedBody({ body }: RawInput): AsyncIterable<Uint8Array> | undefined {
  return isStreamed(body) ? body : undefined;
}

function isStreamed(body: RawInput["body"]): body is AsyncIterable<Uint8Array> {
  return typeof body === "object" && Symbol.asyncIterator in body;
}

/** A value with its kind: `json` is JSON text, `text` UTF-8. */
export type ClientValue = { readonly kind: keyof typeof valueTypes; readonly bytes: Uint8Array };

/** The value as the body of a request. */
export function valueBody({ kind, bytes }: ClientValue): { type: string; body: Uint8Array } {
  return { type: valueTypes[kind], body: bytes };
}

export const defaultTimeoutMs = 30_000;
/** setTimeout fires at once for anything longer than this. */
export const timerMsMax = 2 ** 31 - 1;

/** A signal that aborts with the caller's, or with `TIMEOUT`. */
export function startDeadline(options: CallOptions): { signal: AbortSignal; cancel: () => void } {
  const late = new AbortController();
  const timer = startTimer(options, (reason) => late.abort(reason));
  if (typeof timer === "object") timer.unref(); // in browsers it is a number
  const signal = options.signal ? AbortSignal.any([options.signal, late.signal]) : late.signal;
  return { signal, cancel: () => clearTimeout(timer) };
}

/** @internal As `startDeadline`, without the cost of a signal. It keeps the process alive until the returned function is called. */
export function onDeadline(options: CallOptions, giveUp: (reason: unknown) => void): () => void {
  // Node warns of a leak if many calls listen to the caller's own signal.
  const signal = options.signal ? AbortSignal.any([options.signal]) : undefined;
  const timer = startTimer(options, giveUp);
  const onAbort = (): void => giveUp(signal?.reason);
  signal?.addEventListener("abort", onAbort);
  return () => {
    clearTimeout(timer);
    signal?.removeEventListener("abort", onAbort);
  };
}

function startTimer(
  { timeoutMs = defaultTimeoutMs }: CallOptions,
  giveUp: (reason: CoterieError) => void,
): ReturnType<typeof setTimeout> {
  const onLate = (): void => {
    giveUp(
      new CoterieError("TIMEOUT", `the daemon did not answer within ${timeoutMs} ms`, {
        hint: "wait longer with --timeout, or find out why with: coterie doctor",
      }),
    );
  };
  return setTimeout(onLate, Math.min(timeoutMs, timerMsMax));
}

/** True for the reason of an `AbortSignal.timeout`. */
export function isTimeout(reason: unknown): boolean {
  return reason instanceof DOMException && reason.name === "TimeoutError";
}

/** The error for what a signal has ended. `lateText` explains an `AbortSignal.timeout`, as the error after `timeoutMs` would. */
export function abortError(
  reason: unknown,
  lateText = "the daemon did not answer in time",
): CoterieError {
  if (reason instanceof CoterieError) return reason;
  const message = isTimeout(reason) ? lateText : "the request was cancelled";
  return new CoterieError("ABORTED", message, { cause: reason });
}

/** The error in the answer to a request that failed. */
export function refusalOf(status: number, text: string): CoterieError {
  const unexpected = new CoterieError("INTERNAL", `unexpected response with status ${status}`);
  try {
    return parseErrorBody(JSON.parse(text)) ?? unexpected;
  } catch {
    return unexpected; // no JSON, so no daemon; the status is all there is to tell
  }
}

/** Parses the JSON of an answer. */
export type Parse = (text: string) => unknown;

/** Throws `INTERNAL` when the text is not JSON. */
export function parseJsonResponse(text: string, parse: Parse): unknown {
  try {
    return parse(text);
  } catch {
    throw unexpectedResponseError();
  }
}

export function unexpectedResponseError(): CoterieError {
  return new CoterieError("INTERNAL", "cannot parse the daemon's response");
}

/** The error of `{"error":{...}}`. A code of a newer daemon becomes `INTERNAL`, with the message kept. */
export function parseErrorBody(body: unknown): CoterieError | undefined {
  const error = (body as { error?: unknown } | null | undefined)?.error;
  const { code, message, hint } = (error ?? {}) as Record<string, unknown>;
  if (typeof message !== "string") return undefined;
  const options = typeof hint === "string" ? { hint } : {};
  return new CoterieError(isErrorCode(code) ? code : "INTERNAL", message, options);
}
