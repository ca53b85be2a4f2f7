/**
 * Use this instead of `AbortSignal.timeout`. If a signal combined from one of those is passed to `AbortSignal.any` again, Node 24 keeps
 * it forever, with its abort reason and all that the reason's stack refers to.
 */
export function timeoutSignal(delayMs: number): AbortSignal {
  const late = new AbortController();
  setTimeout(() => {
    late.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
  }, delayMs).unref();
  return late.signal;
}
