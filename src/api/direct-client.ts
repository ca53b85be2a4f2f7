/** The client of an embedded node. It calls the handlers itself, with the checks and limits of requests by HTTP. */
import { Readable } from "node:stream";
import { abortable, createYielder, raceSignal } from "../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { Semaphores } from "../core/semaphore.ts";
import { kindOf } from "./client/call-queue.ts";
import { withCheckedInput } from "./client/check-input.ts";
import {
  abortError,
  type HttpRequest,
  type RawInput,
  startDeadline,
  streamedBody,
  toRequest,
  type UntypedClient,
} from "./client/request.ts";
import { itemParser } from "./client/stream.ts";
import { apiLimits } from "./limits.ts";
import { valueTypes } from "./plain-value.ts";
import type { RequestBody, WholeBody } from "./request-body.ts";
import { admit, reportRefusal, runHandler, type ServerContext } from "./request.ts";
import type { Reply, Route, RouteName } from "./route.ts";
import { isStreamRoute } from "./router.ts";

/** A part of an answer, with the headers of the whole. */
type Chunk = { readonly headers: Readonly<Record<string, string>>; readonly bytes: Buffer };

/** `track` gets each request that a stopping server should wait for. */
export function createDirectClient(
  shared: ServerContext,
  track: (request: Promise<unknown>) => void,
): UntypedClient {
  // As in `CallQueue`, a burst waits instead of overloading the node, and holds up no other kind of call.
  const queue = new Semaphores<string>(apiLimits.openCallsOfKindMax);
  const fetch = async (name: RouteName, input: RawInput, accept?: string): Promise<Chunk> => {
    const answered = Array.fromAsync(answer(shared, queue, toRequest(name, input, accept), input));
    track(Promise.allSettled([answered]));
    const chunks = await answered;
    return {
      headers: chunks[0]?.headers ?? {},
      bytes: Buffer.concat(chunks.map(({ bytes }) => bytes)),
    };
  };
  return withCheckedInput({
    request: async (name, input = {}) => JSON.parse((await fetch(name, input)).bytes.toString()),
    requestBytes: (name, input = {}) => fetch(name, input, valueTypes.bytes),
    async *stream(name, input = {}) {
      let itemsOf: ReturnType<typeof itemParser> | undefined;
      for await (const { headers, bytes } of answer(shared, queue, toRequest(name, input), input)) {
        itemsOf ??= itemParser(headers["content-type"], JSON.parse);
        yield* itemsOf(bytes);
      }
    },
    async *streamBytes(name, input = {}) {
      for await (const { bytes } of answer(shared, queue, toRequest(name, input), input))
        yield bytes;
    },
  });
}

async function* answer(
  shared: ServerContext,
  queue: Semaphores<string>,
  sent: HttpRequest,
  input: RawInput,
): AsyncGenerator<Chunk> {
  if (shared.stopping.aborted) throw new CoterieError("NOT_RUNNING", "the node was stopped");
  shared.metrics.count("control.requests");
  const match = shared.match(sent.method, sent.target);
  if (input.signal?.aborted) throw abortError(input.signal.reason);
  const release = admit(shared, match);
  const deadline = startDeadline(input);
  const left = isStreamRoute(match.route) ? new AbortController() : undefined;
  const signal = left
    ? AbortSignal.any([deadline.signal, shared.stopping, left.signal])
    : deadline.signal;
  if (left) signal.addEventListener("abort", release); // even if the caller stops iterating
  try {
    const request = bodyOf(sent, input, match.route);
    await shared.clock.sleep(0, signal); // a program that polls in a loop must not starve its node
    const run = (): Promise<Reply> => runHandler({ shared, request }, match, signal);
    const replied = left ? run() : queue.run(kindOf(match.route.name), run, signal);
    const reply = await raceSignal(replied, signal);
    deadline.cancel();
    input.onOpen?.();
    yield* chunksOf(shared, reply, signal);
  } catch (thrown) {
    const error = signal.aborted ? abortError(signal.reason) : toCoterieError(thrown);
    reportRefusal(shared, error, sent.target);
    throw error;
  } finally {
    deadline.cancel();
    if (left) left.abort(abortError(undefined));
    else release();
  }
}

/** Bytes are copied in both directions, so that the program and the node never share an array. */
function bodyOf(
  { headers, body }: HttpRequest,
  input: RawInput,
  route: Route,
): RequestBody | WholeBody {
  const streamed = streamedBody(input);
  // Reading a stream takes turns, in which a later call without a body would start first.
  if (!streamed && route.body?.as !== "stream") return { headers, bytes: Buffer.from(body ?? "") };
  const stream = streamed
    ? Readable.from(streamed).map((chunk: Uint8Array) => Buffer.from(chunk))
    : Readable.from(Buffer.from(body ?? ""));
  // As over HTTP, a route that takes no body must see that there is one.
  const hasBody = streamed !== undefined || Boolean(body?.length);
  const framing = hasBody && { "transfer-encoding": "chunked" };
  return Object.assign(stream, { headers: { ...headers, ...framing } });
}

async function* chunksOf(
  { clock }: ServerContext,
  reply: Reply,
  signal: AbortSignal,
): AsyncGenerator<Chunk> {
  const headers = {
    "content-type": "type" in reply ? reply.type : valueTypes[reply.kind],
    ...("headers" in reply && reply.headers),
  };
  if (reply.kind !== "stream") {
    const bytes = Buffer.from(reply.kind === "bytes" ? reply.bytes : reply.text);
    yield { headers: { ...headers, "content-length": `${bytes.length}` }, bytes };
    return;
  }
  const breathe = createYielder(clock);
  let hasBegun = false;
  try {
    for await (const chunk of abortable(reply.chunks, signal)) {
      hasBegun = true;
      yield { headers, bytes: Buffer.from(chunk) };
      await breathe();
    }
  } catch (error) {
    if (!hasBegun || signal.aborted || reply.errorChunk === undefined) throw error;
    yield { headers, bytes: Buffer.from(reply.errorChunk(toCoterieError(error).toBody())) };
  }
}
