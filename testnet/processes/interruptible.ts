/** Work that cleans up after itself when it is interrupted. */
import { constants } from "node:os";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * The first signal aborts the work and gives the exit code of a process that died of it; a second one ends us at
 * once, as if we had never listened.
 */
export async function runInterruptibly(
  work: (signal: AbortSignal) => Promise<number>,
): Promise<number> {
  const interrupted = new AbortController();
  let by: (typeof signals)[number] | undefined;
  const listeners = signals.map((name) => {
    const listener = (): void => {
      by ??= name;
      interrupted.abort();
    };
    process.once(name, listener);
    return () => process.off(name, listener);
  });
  try {
    return await work(interrupted.signal);
  } catch (error) {
    if (by === undefined) throw error;
    return 128 + constants.signals[by];
  } finally {
    for (const off of listeners) off();
  }
}

/** Rejects with the signal's reason when it comes first. The work itself goes on, and ends with the testnet. */
export async function raceSignal<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise: never, reject } = Promise.withResolvers<never>();
  const abort = (): void => reject(signal.reason);
  signal.addEventListener("abort", abort);
  try {
    signal.throwIfAborted();
    return await Promise.race([work, never]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}
