/** The streams of the client: server-sent events, NDJSON lines and raw chunks, down and up. */
import type { ClientRequest, IncomingMessage } from "node:http";
import { decodeUtf8 } from "../../core/codec.ts";
import { abortable } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { LineSplitter } from "../../core/line-splitter.ts";
import { eventParser } from "./events.ts";
import { chunksOf, type Connection, openRequest } from "./http.ts";
import {
  type HttpRequest,
  type Parse,
  parseJsonResponse,
  unexpectedResponseError,
} from "./request.ts";

/** Starts the time a stream has to open; `opened` stops it. */
export type Opening = () => { readonly connection: Connection; readonly opened: () => void };

/** The items of the response, by its content type, while the body goes up; an event named `error` is thrown. */
export async function* streamItems(
  opening: Opening,
  request: HttpRequest,
  parse: Parse,
  body?: AsyncIterable<Uint8Array>,
  onOpen?: () => void,
): AsyncGenerator<unknown, void> {
  let itemsOf: ((chunk: Uint8Array) => Iterable<unknown>) | undefined;
  const onResponse = ({ headers }: IncomingMessage): void => {
    itemsOf = itemParser(headers["content-type"], parse);
    onOpen?.();
  };
  for await (const chunk of streamChunks(opening, request, body, onResponse)) {
    yield* itemsOf!(chunk);
  }
}

/** Raw chunks of the response, while the body goes up. */
export async function* streamChunks(
  opening: Opening,
  request: HttpRequest,
  body?: AsyncIterable<Uint8Array>,
  onResponse?: (response: IncomingMessage) => void,
): AsyncGenerator<Uint8Array, void> {
  const { connection, opened } = opening();
  const begun = openRequest(connection, request);
  const over = new AbortController();
  let failure: CoterieError | undefined;
  if (body === undefined) begun.request.end(request.body);
  else {
    begun.request.flushHeaders(); // or they would wait for the first chunk, however long that takes
    upload(begun.request, abortable(body, over.signal)).catch((error: unknown) => {
      failure = toCoterieError(error);
      begun.request.destroy();
    });
  }
  try {
    const response = await begun.response;
    opened();
    onResponse?.(response);
    yield* chunksOf(response, connection, request);
  } catch (error) {
    throw failure ?? error;
  } finally {
    opened();
    over.abort();
    begun.request.destroy();
  }
}

export function itemParser(
  type: string | undefined,
  parse: Parse,
): (chunk: Uint8Array) => Iterable<unknown> {
  return type === "text/event-stream" ? eventParser(parse) : lineParser(parse);
}

function lineParser(parse: Parse): (chunk: Uint8Array) => Iterable<unknown> {
  const splitter = new LineSplitter(limits.importLineBytesMax);
  return function* (chunk) {
    for (const line of splitter.push(chunk)) {
      if (line === undefined) throw unexpectedResponseError();
      yield parseJsonResponse(decodeUtf8(line), parse);
    }
  };
}

/** Rejects only when the source fails; what happens to the request, its response tells. */
async function upload(request: ClientRequest, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const chunk of chunks) {
    if (request.destroyed) return;
    if (!request.write(chunk)) await drained(request);
  }
  request.end();
}

function drained(request: ClientRequest): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      request.off("drain", done).off("close", done);
      resolve();
    };
    if (request.closed) done();
    else request.on("drain", done).on("close", done);
  });
}
