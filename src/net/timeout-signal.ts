import type { Clock } from "../core/ports.ts";
import { systemClock } from "../host/system.ts";

/**
 * Use this instead of `AbortSignal.timeout`. If a signal combined from one of those is passed to `AbortSignal.any` again, Node 24 keeps
 * it forever, with its abort reason and all that the reason's stack refers to.
 */
export function timeoutSignal(delayMs: number, clock: Clock = systemClock): AbortSignal {
  const late = new AbortController();
  clock.after(delayMs, () => late.abort(timeoutError()));
  return late.signal;
}

/** The reason of `AbortSignal.timeout`, which libp2p and `dialError` recognize. */
export function timeoutError(): Error {
  return new DOMException("The operation was aborted due to timeout", "TimeoutError");
}
