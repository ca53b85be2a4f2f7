/** Helpers for long-running work: yielding to the event loop, and waiting that ends when a signal aborts. */
import { raceSignal } from "race-signal";
import { CoterieError } from "./errors.ts";
import type { Clock } from "./ports.ts";

/** @internal */
export { raceSignal } from "race-signal";

/** Returns a function to await between steps of work. It yields to the event loop once a turn has lasted `turnMs`. */
export function createYielder(clock: Clock, turnMs = 8): () => Promise<void> {
  let since = clock.monotonicMs();
  return async () => {
    if (clock.monotonicMs() - since < turnMs) return;
    await clock.sleep(0);
    since = clock.monotonicMs();
  };
}

/** Resolves with true once `work` has settled either way, or with false after `withinMs`. */
export function settledWithin(
  clock: Clock,
  withinMs: number,
  work: Promise<unknown>,
): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const cancel = clock.after(withinMs, () => resolve(false));
  const settled = (): void => resolve(true);
  work.then(settled, settled);
  return promise.finally(cancel);
}

/** Runs `work` with a signal that aborts when the given one does, or with `TIMEOUT` after `withinMs`. */
export async function withDeadline<T>(
  clock: Clock,
  withinMs: number,
  signal: AbortSignal | undefined,
  work: (signal: AbortSignal) => Promise<T>,
  timeoutMessage = "no answer in time",
): Promise<T> {
  signal?.throwIfAborted();
  const own = new AbortController();
  const cancel = clock.after(withinMs, () =>
    own.abort(new CoterieError("TIMEOUT", timeoutMessage)),
  );
  const onAbort = (): void => own.abort(signal?.reason);
  signal?.addEventListener("abort", onAbort);
  try {
    return await work(own.signal);
  } finally {
    cancel();
    signal?.removeEventListener("abort", onAbort);
  }
}

/** Yields the same items; throws the signal's reason as soon as it aborts. */
export async function* abortable<T>(
  items: AsyncIterable<T>,
  signal: AbortSignal,
): AsyncGenerator<T, void> {
  const iterator = items[Symbol.asyncIterator]();
  let done = false;
  try {
    for (;;) {
      const result = await raceSignal(iterator.next(), signal);
      done = result.done === true;
      if (result.done === true) return;
      yield result.value;
    }
  } finally {
    // not awaited, since an iterator that ignores the signal might never return
    if (!done) iterator.return?.().then(undefined, () => undefined);
  }
}

/** Work that is split into slices, so that other inputs can be handled between them. */
export type SlicedWork<T> = Generator<void, T, void>;
