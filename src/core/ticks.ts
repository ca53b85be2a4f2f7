/** Periodic work runs at whole seconds of the monotonic clock, since waking an idle process costs more than most checks do. */
import type { Clock } from "./ports.ts";

export const tickMs = 1_000;

/** The time until the clock next shows a multiple of `intervalMs`. */
export function alignedDelayMs(clock: Clock, intervalMs: number): number {
  return intervalMs - (clock.monotonicMs() % intervalMs);
}

export function nearestTickMs(atMs: number): number {
  return Math.round(atMs / tickMs) * tickMs;
}

type Ticker = { readonly listeners: Set<() => void>; cancel?: () => void };

const tickers = new WeakMap<Clock, Ticker>();

/** Calls `listener` every second until the returned function is called. All listeners of a clock share one timer. */
export function onTick(clock: Clock, listener: () => void): () => void {
  const ticker = tickers.getOrInsert(clock, { listeners: new Set() });
  if (ticker.listeners.size === 0) schedule(clock, ticker);
  ticker.listeners.add(listener);
  return () => {
    ticker.listeners.delete(listener);
    if (ticker.listeners.size === 0) ticker.cancel?.();
  };
}

function schedule(clock: Clock, ticker: Ticker): void {
  ticker.cancel = clock.after(alignedDelayMs(clock, tickMs), () => {
    schedule(clock, ticker);
    for (const listener of ticker.listeners) listener();
  });
}
