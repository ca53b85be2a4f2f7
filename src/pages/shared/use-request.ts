import { useEffect, useRef, useState } from "preact/hooks";
import { type ErrorCode, toCoterieError } from "../../core/errors.ts";

export type Problem = { readonly problem?: string; readonly hint?: string | undefined };
export type Result<Reply> = Problem & { readonly reply?: Reply };

const pauseMs = 250;
const retryMs = 1_000;
/** These end by themselves, as when the daemon is back. */
const passingCodes: readonly ErrorCode[] = ["NOT_RUNNING", "SHUTTING_DOWN", "UNREACHABLE"];
const changes = new EventTarget();

/** Repeats the requests of everything on the page, after the user has changed something. */
export function refresh(): void {
  changes.dispatchEvent(new Event("change"));
}

export function problemOf(thrown: unknown): Problem {
  const { code, message, hint } = toCoterieError(thrown);
  if (code !== "NOT_RUNNING") return { problem: message, hint };
  return { problem: "Coterie does not answer", hint: "start it with: coterie up" };
}

/**
 * Calls `load` when `dependencies` change, on `refresh`, and with `everyMs` also that long after each reply while the page is visible.
 * Without an answer from the daemon, it tries again. The earlier reply is shown until the new one arrives.
 */
export function useRequest<Reply>(
  load: (signal: AbortSignal) => Promise<Reply>,
  dependencies: readonly unknown[],
  everyMs?: number,
): Result<Reply> {
  const [result, setResult] = useState<Result<Reply>>({});
  const beganMs = useRef(-Infinity);
  useEffect(() => {
    let closed = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const stop = (): void => {
      clearTimeout(timer);
      closed.abort();
    };
    const poll = (afterMs: number): void => {
      timer = setTimeout(() => (document.hidden ? poll(afterMs) : run()), afterMs);
    };
    const run = (): void => {
      stop();
      const { signal } = (closed = new AbortController());
      const show = (found: Result<Reply>, againMs = everyMs): void => {
        if (signal.aborted) return;
        setResult(found);
        if (againMs !== undefined) poll(againMs);
      };
      beganMs.current = performance.now();
      load(signal).then(
        (reply) => show({ reply }),
        (error: unknown) => {
          const isPassing = passingCodes.includes(toCoterieError(error).code);
          show(problemOf(error), isPassing ? retryMs : everyMs);
        },
      );
    };
    timer = setTimeout(run, Math.max(0, beganMs.current + pauseMs - performance.now()));
    changes.addEventListener("change", run);
    return () => {
      changes.removeEventListener("change", run);
      stop();
    };
  }, dependencies);
  return result;
}
