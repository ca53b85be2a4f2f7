/** Runs a function while a lease is held, on the schedule by which `lease run` holds one. Runs in browsers too. */
import { refusal } from "../api/client/check-options.ts";
import { abortError, startDeadline } from "../api/client/request.ts";
import { raceSignal } from "../core/concurrency.ts";
import { CoterieError } from "../core/errors.ts";
import {
  type HeldLease,
  keepLease,
  waitForLease,
} from "../features/data/council/leases/lease-holder.ts";
import {
  type LeaseRequests,
  leaseRequests,
} from "../features/data/council/leases/lease-requests.ts";
import { councilLimits } from "../features/data/council/limits.ts";
import type { Client } from "./client.ts";

/** What the work of `withLease` gets. */
export type Lease = {
  /** The fencing token, which increases with every acquisition. Storage should refuse tokens below the largest that it has seen. */
  readonly fence: number;
  /** Aborts when the work must stop: the lease cannot be renewed or is lost, or the caller's signal has aborted. */
  readonly signal: AbortSignal;
};

export type LeaseOptions = {
  /** `main` by default. */
  readonly council?: string;
  /** How long the lease lasts without renewal; 30 seconds by default. */
  readonly ttlMs?: number;
  /** False rejects at once instead of waiting: with `CONFLICT` if the lease is held, or others wait for it. */
  readonly wait?: boolean;
  /** Limits the wait for the lease, and not the work. By default there is no limit, and 0 tries once. */
  readonly timeoutMs?: number;
  /** Ends the wait, or aborts the work's signal. */
  readonly signal?: AbortSignal;
};

export async function runWithLease<Result>(
  client: Client,
  name: string,
  work: (lease: Lease) => Result | Promise<Result>,
  options: LeaseOptions,
  closed: AbortSignal | undefined,
): Promise<Result> {
  const { council = "main", ttlMs = councilLimits.leaseMsDefault } = options;
  if (typeof work !== "function")
    throw refusal("withLease", "work that is not a function", "call withLease(name, work)");
  if (!Number.isInteger(ttlMs))
    throw refusal("withLease", "a ttlMs that is not an integer", "give milliseconds");
  const signal = AbortSignal.any([options.signal ?? [], closed ?? []].flat());
  if (signal.aborted) throw abortError(signal.reason);
  const waiter = crypto.getRandomValues(new Uint8Array(16)).toHex();
  const requests = leaseRequests(client, { council, name, ttlMs, waiter }, clockWithSleep());
  const lease = await takeLease(requests, name, { ...options, signal });

  const lost = new AbortController();
  const over = new AbortController();
  const lostError = (details?: { readonly cause: unknown }): CoterieError =>
    new CoterieError("NO_QUORUM", `the lease ${name} could not be renewed`, details);
  const lose = (): void => lost.abort(lostError());
  let deadlineMs = Infinity;
  const onDeadline = (atMs: number): void => void (deadlineMs = atMs);
  const kept = keepLease({ ...requests, onDeadline }, lease, lose, over.signal);
  const start = async (): Promise<Result> =>
    work({ fence: lease.fence, signal: AbortSignal.any([signal, lost.signal]) });
  const working = start();
  const [outcome] = await Promise.allSettled([working]);
  if (requests.nowMs() >= deadlineMs) lose(); // The work has blocked the timers.
  over.abort();
  await kept;
  await releaseOrLetExpire(requests, lease);
  if (lost.signal.aborted && outcome.status === "rejected" && outcome.reason !== lost.signal.reason)
    throw lostError({ cause: outcome.reason });
  lost.signal.throwIfAborted();
  return working;
}

async function takeLease(
  requests: LeaseRequests,
  name: string,
  { wait = true, timeoutMs, signal }: LeaseOptions & { readonly signal: AbortSignal },
): Promise<HeldLease> {
  const deadline = timeoutMs ? startDeadline({ signal, timeoutMs }) : undefined;
  const waiting = deadline?.signal ?? signal;
  let reason = "the first request had no answer yet";
  const lateText = (): string => `did not get the lease ${name} in time: ${reason}`;
  const onWait = (error: Error): void => {
    if (!wait) throw error;
    reason = error.message;
    if (timeoutMs === 0) throw new CoterieError("TIMEOUT", lateText());
  };
  const taking = waitForLease(requests, onWait, waiting);
  try {
    return await raceSignal(taking, waiting);
  } catch (error) {
    if (!waiting.aborted) throw error;
    // A request that is under way may still be granted.
    taking.then((lease) => releaseOrLetExpire(requests, lease)).catch(() => undefined);
    if (signal.aborted) throw abortError(signal.reason, lateText());
    throw new CoterieError("TIMEOUT", lateText());
  } finally {
    deadline?.cancel();
  }
}

/** A failed release only delays the next holder, so it must not replace the result of the work. */
function releaseOrLetExpire(requests: LeaseRequests, { token }: HeldLease): Promise<void> {
  return requests.release(token).catch(() => undefined);
}

/**
 * Returns a clock that advances as the faster of two: the monotonic clock may stop while the machine sleeps, and the wall clock may be set
 * back. Setting that one forward can end a lease early, which is safe. Browsers have no uptime, which `msWithSleep` uses.
 */
function clockWithSleep(): () => number {
  let last = { wallMs: Date.now(), awakeMs: performance.now() };
  let passedMs = 0;
  return () => {
    const now = { wallMs: Date.now(), awakeMs: performance.now() };
    passedMs += Math.max(now.wallMs - last.wallMs, now.awakeMs - last.awakeMs);
    last = now;
    return passedMs;
  };
}
