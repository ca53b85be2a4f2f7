/** Waits for agreement in short rounds, since the driver cannot be interrupted, and only a round that ends says what differs. */
import { abortError } from "../../../src/api/client/request.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";

const roundMs = 2_000;

/** Rejects at the end of the round in which the signal aborts. */
export async function convergeUntilAborted(
  wait: (timeoutMs: number) => Promise<void>,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) throw abortError(signal.reason, "no agreement in time");
  // A round that fails also takes the time to find what differs.
  const deadline = performance.now() + timeoutMs;
  for (let leftMs = timeoutMs; ; leftMs = Math.max(1, Math.ceil(deadline - performance.now()))) {
    const failure = await wait(Math.min(leftMs, roundMs)).catch(toCoterieError);
    if (!failure) return;
    if (failure.code !== "TIMEOUT") throw failure;
    const message = failure.message.replace(/within [\d.]+ s/, "in time");
    if (signal.aborted) throw abortError(signal.reason, message);
    const { hint } = failure;
    if (leftMs <= roundMs) throw new CoterieError("TIMEOUT", message, hint ? { hint } : {});
  }
}
