/** Repeats a check until it holds: programs need a moment until they are ready, and until they have recovered. */
import { toCoterieError } from "../../../src/core/errors.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import type { CheckResult } from "./check-result.ts";

/** Between two runs. */
const pauseMs = 100;
/** Most programs are ready by then. Later, people wonder what the test is waiting for. */
const quietMs = 1_000;
/** A program may create the command of a check while it starts. */
const cannotRunMs = 2_000;

export type EventualOptions = {
  readonly withinMs: number;
  readonly signal: AbortSignal;
  /** Is told once why the check does not hold yet. */
  readonly onNotYet: (seen: string) => Promise<void>;
};

/** Resolves with the last result, which failed if the time is up. What is `NOT_FOUND` may appear later. */
export async function runEventually(
  check: (timeoutMs: number) => Promise<CheckResult>,
  { withinMs, signal, onNotYet }: EventualOptions,
): Promise<CheckResult> {
  const startedAt = performance.now();
  const passedMs = (): number => performance.now() - startedAt;
  let last: CheckResult = { ok: false, seen: "" };
  let isTold = false;
  const isOver = async (): Promise<boolean> => {
    const result = await check(Math.max(1, Math.ceil(withinMs - passedMs()))).catch(notFound);
    // one that the deadline cuts short says less than the one before
    if (result.ok || last.seen === "" || passedMs() < withinMs) last = result;
    if (!result.ok && !isTold && passedMs() > quietMs) {
      isTold = true;
      await onNotYet(result.seen);
    }
    return result.ok || (result.cannotRun === true && passedMs() > cannotRunMs);
  };
  await waitUntil(isOver, { timeoutMs: withinMs, everyMs: pauseMs, signal });
  return last;
}

function notFound(error: unknown): CheckResult {
  const { code, message } = toCoterieError(error);
  if (code !== "NOT_FOUND") throw error;
  return { ok: false, seen: message };
}
