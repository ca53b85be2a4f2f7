/** A call whose body and answer are in memory, as the embedded client and the call channel make them. */
import { raceSignal } from "../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { abortError, type HttpRequest } from "./client/request.ts";
import { admit, reportRefusal, runHandler, type ServerContext } from "./request.ts";
import type { Reply } from "./route.ts";
import { isStreamRoute, type RouteMatch } from "./router.ts";

export type WholeCall = Omit<HttpRequest, "body"> & { readonly bytes: Uint8Array };

/**
 * Has the checks and limits of a request by HTTP, and starts handlers in the order of the calls. Resolves with undefined, and does nothing,
 * if the route streams. Rejects with a `CoterieError`. `onMatch` may start a deadline.
 */
export async function answerCall(
  shared: ServerContext,
  call: WholeCall,
  signal: AbortSignal,
  onMatch?: (match: RouteMatch) => void,
): Promise<string | Uint8Array | undefined> {
  let match: RouteMatch | undefined;
  let release: (() => void) | undefined;
  try {
    match = shared.match(call.method, call.target);
    if (isStreamRoute(match.route) || match.route.body?.as === "stream") return undefined;
    shared.metrics.count("control.requests");
    release = admit(shared, match);
    onMatch?.(match);
    return bodyOf(await raceSignal(runHandler({ shared, request: call }, match, signal), signal));
  } catch (thrown) {
    if (match === undefined) shared.metrics.count("control.requests");
    const error = signal.aborted ? abortError(signal.reason) : toCoterieError(thrown);
    reportRefusal(shared, error, call.target);
    throw error;
  } finally {
    release?.();
  }
}

function bodyOf(reply: Reply): string | Uint8Array {
  if (reply.kind !== "stream") return reply.kind === "bytes" ? reply.bytes : reply.text;
  throw new CoterieError("INTERNAL", "the route answered with a stream, but does not declare one");
}
