/** What `kv import` and `import` do alike once `ImportLines` has read their input. Each groups its writes and reports in its own way. */
import { backoffDelayMs } from "../../core/backoff.ts";
import { settledWithin } from "../../core/concurrency.ts";
import { toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Clock } from "../../core/ports.ts";

const progressMs = 250;

/** Repeats `write` while the daemon is `OVERLOADED`, for as long as a request may take. */
export async function retryWhileOverloaded(
  clock: Clock,
  write: () => Promise<unknown>,
  signal?: AbortSignal,
): Promise<unknown> {
  const untilMs = clock.monotonicMs() + limits.requestMsMax;
  for (let retry = 0; ; retry++) {
    try {
      return await write();
    } catch (error) {
      const canRetry = toCoterieError(error).code === "OVERLOADED";
      if (!canRetry || clock.monotonicMs() >= untilMs) throw error;
    }
    await clock.sleep(backoffDelayMs(retry, 10, 500), signal);
  }
}

/** Yields a report at intervals, and the last one when the import has finished. Throws if `finished` rejects. */
export async function* reportLines(
  clock: Clock,
  finished: Promise<void>,
  report: (done: boolean) => string,
): AsyncGenerator<string, void> {
  while (!(await settledWithin(clock, progressMs, finished))) yield report(false);
  await finished;
  yield report(true);
}
