import { createParser } from "eventsource-parser";
import { CoterieError } from "../../core/errors.ts";
import {
  type Parse,
  parseErrorBody,
  parseJsonResponse,
  unexpectedResponseError,
} from "./request.ts";

/**
 * A document for an editor is one event, and as large as an answer may be. Here, since all of `limits` would be a third of the library
 * for browsers.
 */
const eventCharsMax = 64 * 1024 * 1024;

/** Parses the JSON data of server-sent events. Throws `TOO_LARGE` for an event over `charsMax`. */
export function eventParser(
  parse: Parse = JSON.parse,
  charsMax = eventCharsMax,
): (chunk: Uint8Array) => Iterable<unknown> {
  const text = new TextDecoder("utf-8", { fatal: true });
  let ready: unknown[] = [];
  let failure: CoterieError | undefined;
  const parser = createParser({
    maxBufferSize: charsMax,
    onEvent: ({ event, data }) => {
      const value = parseJsonResponse(data, parse);
      if (event === "error") failure ??= parseErrorBody(value) ?? unexpectedResponseError();
      else ready.push(value);
    },
    onError: ({ type }) => {
      if (type !== "max-buffer-size-exceeded") return; // unknown fields are ignored, as the standard says
      failure = new CoterieError("TOO_LARGE", "the daemon sent an event over the limit");
    },
  });
  return function* (chunk) {
    parser.feed(decodeChunk(text, chunk));
    yield* ready;
    ready = [];
    if (failure !== undefined) throw failure;
  };
}

function decodeChunk(decoder: InstanceType<typeof TextDecoder>, chunk: Uint8Array): string {
  try {
    return decoder.decode(chunk, { stream: true });
  } catch {
    throw unexpectedResponseError(); // no UTF-8
  }
}
