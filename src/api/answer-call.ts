/** One call of a channel, with the checks, limits and deadline of a request by HTTP. */
import { raceSignal } from "../core/concurrency.ts";
import { CoterieError, errorCodes, toCoterieError } from "../core/errors.ts";
import type { WholeBody } from "./request-body.ts";
import {
  admit,
  logRequest,
  reportRefusal,
  runHandler,
  type ServerContext,
  startRequestDeadline,
} from "./request.ts";
import { isStreamRoute } from "./router.ts";

export type WholeCall = WholeBody & { readonly method: string; readonly target: string };

/**
 * Resolves with the body of the answer, or rejects with a `CoterieError`. Handlers start in the order of the calls. If the route streams,
 * it does nothing and resolves with undefined.
 */
export async function answerCall(
  shared: ServerContext,
  call: WholeCall,
  abort: AbortController,
): Promise<string | Uint8Array | undefined> {
  const { method, target: path } = call;
  const { signal } = abort;
  const startedMs = shared.clock.monotonicMs();
  let release: (() => void) | undefined;
  let cancel: (() => void) | undefined;
  let status = 200;
  shared.metrics.count("control.requests");
  try {
    const match = shared.match(method, path);
    if (isStreamRoute(match.route) || match.route.body?.as === "stream") return undefined;
    release = admit(shared, match);
    cancel = startRequestDeadline(shared, match, abort);
    const reply = await raceSignal(runHandler({ shared, request: call }, match, signal), signal);
    if (reply.kind !== "stream") return reply.kind === "bytes" ? reply.bytes : reply.text;
    throw new CoterieError("INTERNAL", "the route answered with a stream, but declares none");
  } catch (thrown) {
    const error = toCoterieError(thrown);
    status = errorCodes[error.code].http;
    reportRefusal(shared, error, path);
    throw error;
  } finally {
    cancel?.();
    release?.();
    logRequest(shared, { method, path, status }, startedMs);
  }
}
