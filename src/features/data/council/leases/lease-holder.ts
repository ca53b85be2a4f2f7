/**
 * Holds a lease while a program runs under it. The lease lasts for `ttlMs` from before the last successful renewal was sent. When it
 * cannot be renewed, the program is told to end, and then ended, before anyone else can have the lease.
 */
import { CoterieError, type ErrorCode, toCoterieError } from "../../../../core/errors.ts";

export type HeldLease = {
  readonly token: string;
  readonly fence: number;
  readonly ttlMs: number;
  /** Before the request for it was sent. */
  readonly sinceMs: number;
};

export type LeaseHolderDeps = {
  /** Goes on while the machine sleeps. */
  nowMs(): number;
  /** Rejects when the signal aborts. */
  sleep(delayMs: number, signal: AbortSignal): Promise<void>;
  /** Rejects with `CONFLICT` while another one holds it. */
  acquire(): Promise<Omit<HeldLease, "sinceMs">>;
  /** Without it, the holder only tries again every second. */
  readonly queue?: {
    /** Takes or keeps a place, and waits a while for its turn. Returns how long to pause before the next `acquire`. */
    wait(signal: AbortSignal): Promise<number>;
    leave(): Promise<unknown>;
  };
  /** Rejects with `CONFLICT` if another one has it. */
  renew(token: string): Promise<unknown>;
  /** Gets the time at which the program must be killed: at the start, and after each renewal. */
  onDeadline?(atMs: number): void;
};

/** What is left of the time when the program is told to end, and when it is killed. */
const left = { renewed: 2 / 3, ended: 1 / 4, killed: 1 / 10 };
/** Timers do not count the time that the machine sleeps, so the holder looks at the clock this often. */
const lookMs = 200;
const retryMs = 1_000;

/** Waits until the lease is free. Rejects when the signal aborts, or with an error that will not pass. */
export async function waitForLease(
  deps: LeaseHolderDeps,
  /** Gets why it has to wait. */
  onWait: (reason: Error) => void,
  signal: AbortSignal,
): Promise<HeldLease> {
  try {
    return await tryUntilHeld(deps, onWait, signal);
  } catch (error) {
    await deps.queue?.leave().catch(() => undefined); // The others pass a waiter that is gone.
    throw error;
  }
}

async function tryUntilHeld(
  deps: LeaseHolderDeps,
  onWait: (reason: Error) => void,
  signal: AbortSignal,
): Promise<HeldLease> {
  for (;;) {
    const sinceMs = deps.nowMs();
    try {
      const lease = await deps.acquire();
      if (deps.nowMs() - sinceMs < lease.ttlMs / 2) return { ...lease, sinceMs };
      onWait(new CoterieError("TIMEOUT", "the lease was granted too late to be used"));
    } catch (error) {
      const { code } = toCoterieError(error);
      if (!passingCodes.has(code)) throw error;
      onWait(error as Error);
    }
    // A daemon of 0.9.0 has no queue, and a full council no room for one. The next try reports any other failure.
    const pauseMs = await deps.queue?.wait(signal).catch(() => undefined);
    await deps.sleep(pauseMs ?? retryMs, signal);
  }
}

/** Errors that do not last. */
const passingCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "CONFLICT",
  "NO_QUORUM",
  "UNKNOWN",
  "NOT_RUNNING",
  "SHUTTING_DOWN",
  "OVERLOADED",
  "TIMEOUT",
  "UNREACHABLE",
]);

/**
 * Renews the lease until the signal aborts. If that fails for too long, calls `end(false)` and, when there is no more time, `end(true)`,
 * after which it resolves.
 */
export async function keepLease(
  deps: LeaseHolderDeps,
  { token, ttlMs, sinceMs }: HeldLease,
  end: (isLast: boolean) => void,
  signal: AbortSignal,
): Promise<void> {
  let untilMs = 0;
  const extend = (fromMs: number): void => {
    untilMs = fromMs + ttlMs;
    deps.onDeadline?.(untilMs - ttlMs * left.killed);
  };
  extend(sinceMs);
  let isRenewing = false;
  let isEnding = false;
  const renew = async (): Promise<void> => {
    const sentMs = deps.nowMs();
    try {
      await deps.renew(token);
      extend(sentMs);
    } catch (error) {
      if (toCoterieError(error).code === "CONFLICT") untilMs = 0;
      else await deps.sleep(ttlMs / 30, signal).catch(() => undefined); // it is tried until the time is over
    } finally {
      isRenewing = false;
    }
  };
  while (!signal.aborted) {
    const leftMs = untilMs - deps.nowMs();
    if (leftMs <= ttlMs * left.killed) return end(true);
    if (leftMs <= ttlMs * left.ended && !isEnding) {
      isEnding = true;
      end(false);
    }
    if (leftMs <= ttlMs * left.renewed && !isRenewing && !isEnding) {
      isRenewing = true;
      void renew();
    }
    await deps.sleep(Math.min(lookMs, ttlMs / 30), signal).catch(() => undefined); // the loop ends
  }
}
