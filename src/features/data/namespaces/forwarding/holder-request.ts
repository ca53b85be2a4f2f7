/** One forwarded request, and what follows from its failure. */
import { once } from "node:events";
import {
  type Agent,
  type ClientRequest,
  type IncomingMessage,
  request as httpRequest,
} from "node:http";
import { finished, pipeline } from "node:stream/promises";
import {
  type RawInput,
  refusalOf,
  streamedBody,
  toRequest,
} from "../../../../api/client/request.ts";
import { unknownOptionOf } from "../../../../api/client/write-options.ts";
import { valueTypes } from "../../../../api/plain-value.ts";
import type { ApiRequest, Reply, Route } from "../../../../api/route.ts";
import { untilConnected } from "../../../../api/tunnel-agent.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";

type AnyRequest = ApiRequest<string, unknown, unknown>;

/** Calls `giveUp` when the holder is gone, and returns a function that unsubscribes. Cheaper than a combined signal for each request. */
type Watch = (giveUp: (reason: Error) => void) => () => void;

/** The holder has changed nothing, so another may be asked. */
export class NotDone extends Error {}

const answerBytesMax = 64 * 1024 * 1024;

/** Rejects with the holder's error, with `NotDone`, or with `UNKNOWN` for a write whose answer was lost. */
export async function askHolder(
  agent: Agent,
  route: Route,
  request: AnyRequest,
  watch: Watch,
): Promise<Reply> {
  const input = inputOf(route, request);
  const { method, target, headers, body } = toRequest(route.name, input, request.headers.accept);
  const lastEventId = request.headers["last-event-id"];
  const { signal } = request;
  const sent = httpRequest({
    agent,
    method,
    path: target,
    headers: { ...headers, ...(lastEventId && { "last-event-id": lastEventId }) },
  });
  let gone: Error | undefined;
  const unwatch = watch((reason) => sent.destroy((gone = reason)));
  const onAbort = (): void => void sent.destroy(toCoterieError(signal.reason));
  signal.addEventListener("abort", onAbort);
  sent.on("error", () => undefined); // the waits below get its errors
  sent.once("close", () => {
    unwatch();
    signal.removeEventListener("abort", onAbort);
  });
  const upload = streamedBody(input);
  let isSent = false;
  let answer: Reply | CoterieError;
  try {
    await untilConnected(sent, signal);
    isSent = true;
    answer = await exchange(sent, route, upload ?? body);
  } catch (error) {
    sent.destroy();
    signal.throwIfAborted();
    const { message } = toCoterieError(gone ?? error);
    throw isSent && method !== "GET" ? unknownOutcome(message) : new NotDone(message);
  }
  if (!(answer instanceof CoterieError)) return answer;
  const option = unknownOptionOf(answer);
  if (option !== undefined && !upload)
    throw new NotDone(`it is too old for the option "${option}"`);
  if (answer.code !== "UNREACHABLE" && answer.code !== "SHUTTING_DOWN") throw answer;
  if (answer.code === "SHUTTING_DOWN" && method !== "GET") throw unknownOutcome(answer.message);
  // the start of an upload is gone
  if (upload)
    throw new CoterieError("UNREACHABLE", "the namespace has just moved", { hint: "try again" });
  throw new NotDone(answer.message);
}

function inputOf({ body: spec }: Route, { params, query, body, headers }: AnyRequest): RawInput {
  const input = { ...params, query: query as NonNullable<RawInput["query"]> };
  if (spec === undefined) return input;
  const { text, bytes } = body as { readonly text: string; readonly bytes: Uint8Array };
  const content = { json: text, bytes, stream: body as AsyncIterable<Uint8Array> }[spec.as];
  return { ...input, type: headers["content-type"]!, body: content };
}

async function exchange(
  sent: ClientRequest,
  route: Route,
  body: RawInput["body"],
): Promise<Reply | CoterieError> {
  const answered = once(sent, "response") as Promise<[IncomingMessage]>;
  if (typeof body === "object" && Symbol.asyncIterator in body) {
    sent.flushHeaders();
    pipeline(body, sent).catch(() => undefined); // it destroys the request, and the answer fails
  } else sent.end(body);
  const [response] = await answered;
  const { "content-type": type = "", "content-length": length } = response.headers;
  const isOk = response.statusCode === 200;
  if (isOk && length === undefined && route.response.as !== "json") {
    return { kind: "stream", type: streamType(route), chunks: chunksOf(response) };
  }
  if (!(Number(length) <= answerBytesMax)) throw new Error("its answer is too long");
  const chunks: Buffer[] = [];
  response.on("data", (chunk: Buffer) => chunks.push(chunk));
  await finished(response);
  const bytes = Buffer.concat(chunks);
  if (!isOk) return refusalOf(response.statusCode ?? 0, bytes.toString());
  if (type === valueTypes.json) return { kind: "json", text: bytes.toString() };
  const kind = response.headers["coterie-value-kind"];
  return {
    kind: "bytes",
    bytes,
    headers: typeof kind === "string" ? { "coterie-value-kind": kind } : {},
  };
}

/** Not the holder's word, since a browser may get it. */
function streamType({ response }: Route): string {
  if (response.as === "events") return "text/event-stream";
  return response.as === "lines" ? "application/x-ndjson" : valueTypes.bytes;
}

async function* chunksOf(response: IncomingMessage): AsyncGenerator<Uint8Array, void> {
  try {
    yield* response;
  } catch (error) {
    throw new CoterieError("UNREACHABLE", "the connection to the holder was lost", {
      cause: error,
    });
  }
}

function unknownOutcome(cause: string): CoterieError {
  return new CoterieError(
    "UNKNOWN",
    `the holder's answer was lost (${cause}), so the write may have happened`,
    {
      hint: "read the key before you repeat a write that must not count twice",
    },
  );
}
