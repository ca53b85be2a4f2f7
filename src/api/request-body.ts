/**
 * The memory that bodies of requests may take, over all requests together.
 *
 * The body of a request: its type, its limits, and its JSON.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import { decodeUtf8 } from "../core/codec.ts";
import { abortable } from "../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { parseEnvelope, parseJson } from "../core/value.ts";
import { closedSchema } from "./closed-schema.ts";
import { apiLimits } from "./limits.ts";
import type { BodySpec } from "./route.ts";
import { validate } from "./validate.ts";

export type RequestBody = Readable & { readonly headers: IncomingHttpHeaders };

/** A body that has already arrived. */
export type WholeBody = { readonly headers: IncomingHttpHeaders; readonly bytes: Uint8Array };

export type MemoryReservation = {
  /** Throws `OVERLOADED` when all requests together would hold too much. */
  take(bytes: number): void;
  /** Gives back all that was taken. */
  [Symbol.dispose](): void;
};

export function createBodyMemoryLimiter(bytesMax: number): () => MemoryReservation {
  let held = 0;
  return () => {
    let mine = 0;
    return {
      take(bytes) {
        if (held + bytes > bytesMax) {
          throw new CoterieError("OVERLOADED", "too many large requests at once");
        }
        held += bytes;
        mine += bytes;
      },
      [Symbol.dispose]() {
        held -= mine;
        mine = 0;
      },
    };
  };
}

/** Whatever the row's `BodyOf` says; throws `UNSUPPORTED_TYPE`, `TOO_LARGE`, `OVERLOADED` or `BAD_REQUEST`. */
export async function readBody(
  request: RequestBody | WholeBody,
  spec: BodySpec | undefined,
  lease: MemoryReservation,
  signal: AbortSignal,
): Promise<unknown> {
  if (spec === undefined) return requireNoBody(request);
  const type = checkType(request, spec.as === "json" ? ["application/json"] : spec.types);
  if (spec.as === "stream") return chunksOf(request as RequestBody, signal);
  const bytesMax = spec.bytesMax ?? apiLimits.requestBodyBytesMax;
  const bytes =
    "bytes" in request
      ? takeBytes(request, bytesMax, lease)
      : await readBytes(request, bytesMax, lease, signal);
  return spec.as === "json" ? parseBody(bytes, spec) : { type, bytes };
}

function requireNoBody(request: RequestBody | WholeBody): undefined {
  const { "content-length": length, "transfer-encoding": encoding } = request.headers;
  const isEmpty = "bytes" in request ? request.bytes.length === 0 : (length ?? "0") === "0";
  if (encoding === undefined && isEmpty) return undefined;
  throw new CoterieError("BAD_REQUEST", "this request takes no body", {
    hint: "its options, if it has any, go in the query",
  });
}

function checkType(request: RequestBody | WholeBody, allowed: readonly string[]): string {
  const { "content-type": given = "", "content-encoding": encoding = "identity" } = request.headers;
  const [type = "", ...parameters] = given
    .toLowerCase()
    .split(";")
    .map((part) => part.trim());
  const charset = parameters.find((parameter) => parameter.startsWith("charset="));
  const isUtf8 = charset === undefined || /^charset="?utf-?8"?$/.test(charset);
  if (allowed.includes(type) && isUtf8 && encoding === "identity") return type;
  const what =
    encoding === "identity" ? `content-type "${given}"` : `content-encoding "${encoding}"`;
  throw new CoterieError("UNSUPPORTED_TYPE", `${what} is not accepted here`, {
    hint: `supported: ${allowed.join(", ")} (UTF-8, not compressed)`,
  });
}

/** Leaving the loop early does not cut the connection, so that an answer can still be sent. */
function chunksOf(request: RequestBody, signal: AbortSignal): AsyncIterable<Uint8Array> {
  const chunks = { [Symbol.asyncIterator]: () => request.iterator({ destroyOnReturn: false }) };
  return abortable(chunks, signal);
}

function takeBytes({ bytes }: WholeBody, bytesMax: number, lease: MemoryReservation): Uint8Array {
  if (bytes.length > bytesMax) throw bodyTooLarge(bytesMax);
  lease.take(bytes.length);
  return bytes;
}

/** By events, since an asynchronous iterator costs more than a small body. */
function readBytes(
  request: RequestBody,
  bytesMax: number,
  lease: MemoryReservation,
  signal: AbortSignal,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const pieces: Uint8Array[] = [];
    let length = 0;
    const onData = (piece: Uint8Array): void => {
      length += piece.length;
      try {
        if (length > bytesMax) throw bodyTooLarge(bytesMax);
        lease.take(piece.length);
        pieces.push(piece);
      } catch (error) {
        fail(error as Error);
      }
    };
    const onEnd = (): void => {
      settle();
      resolve(pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces, length));
    };
    const fail = (reason: Error): void => {
      settle();
      request.pause(); // the answer can still be sent
      reject(reason);
    };
    const onAbort = (): void => fail(signal.reason as Error);
    const settle = (): void => {
      request.off("data", onData).off("end", onEnd).off("error", fail);
      signal.removeEventListener("abort", onAbort);
    };
    if (Number(request.headers["content-length"] ?? 0) > bytesMax) throw bodyTooLarge(bytesMax);
    signal.throwIfAborted();
    signal.addEventListener("abort", onAbort);
    request.on("data", onData).on("end", onEnd).on("error", fail);
  });
}

function bodyTooLarge(bytesMax: number): CoterieError {
  return new CoterieError("TOO_LARGE", `the request body must be at most ${bytesMax} bytes`);
}

type JsonBodySpec = Extract<BodySpec, { as: "json" }>;

function parseBody(bytes: Uint8Array, spec: JsonBodySpec): { value: unknown; text: string } {
  const [text, value] = parseUtf8(bytes, spec.valueDepth);
  validate(closedSchema(spec.schema), value, "body");
  return { value, text };
}

function parseUtf8(bytes: Uint8Array, valueDepth?: number): [text: string, value: unknown] {
  try {
    const text = decodeUtf8(bytes);
    if (valueDepth !== undefined) return [text, parseEnvelope(text, valueDepth)];
    return [text, parseJson(text, apiLimits.requestBudget)];
  } catch (error) {
    if (toCoterieError(error).code === "TOO_LARGE") throw error;
    throw new CoterieError("BAD_REQUEST", `the body is ${toCoterieError(error).message}`);
  }
}
