import type { Clock } from "../core/ports.ts";

/** As `AbortSignal.timeout`, on a clock that the simulator can replace. */
export function timeoutSignal(delayMs: number, clock: Clock): AbortSignal {
  const late = new AbortController();
  clock.after(delayMs, () => late.abort(timeoutError()));
  return late.signal;
}

/** The reason of `AbortSignal.timeout`, which libp2p and `dialError` recognize. */
export function timeoutError(): Error {
  return new DOMException("The operation was aborted due to timeout", "TimeoutError");
}
