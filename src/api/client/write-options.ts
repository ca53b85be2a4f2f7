/**
 * Options of writes travel as query parameters, because every release refuses an unknown one before
 * it writes. An older daemon would ignore a header, and report a success that it has not checked.
 */
import { CoterieError } from "../../core/errors.ts";
import {
  abortError,
  type CallOptions,
  defaultTimeoutMs,
  isTimeout,
  timerMsMax,
} from "./request.ts";

export type WriteOptions = CallOptions & {
  /**
   * Waits until this many other members have the write on disk. After `timeoutMs` the call rejects
   * with `TIMEOUT`, but the write is not undone.
   */
  readonly copies?: number | undefined;
};

export type PutOptions = WriteOptions & {
  /** The values expire after this time. Only keys of public namespaces can have a lifetime. */
  readonly ttlMs?: number | undefined;
};

export type WriteInput = CallOptions & {
  readonly query?: {
    readonly copies?: number;
    readonly timeoutMs?: number;
    readonly ttlMs?: number;
  };
};

/** The daemon keeps the deadline, and says who lacks the write. This is for a daemon that hangs. */
const graceMs = 10_000;

/** Calls a route with the options. Rejects with `BAD_RUNTIME` if the daemon is too old for one. */
export async function sendWrite<Result>(
  options: PutOptions,
  send: (input: WriteInput) => Promise<Result>,
): Promise<Result> {
  try {
    return await send(writeInputOf(options));
  } catch (error) {
    const { copies, signal } = options;
    if (copies && error instanceof CoterieError && isTimeout(error.cause)) {
      const late = `the write was not confirmed on ${copies} other ${copies === 1 ? "member" : "members"} in time, and is not undone`;
      throw abortError(signal?.reason, late);
    }
    const option = unknownOptionOf(error);
    if (option === undefined) throw error;
    const message = `the running daemon is too old for the option "${option}"; nothing was written`;
    const hint = "to upgrade it, run: coterie restart";
    throw new CoterieError("BAD_RUNTIME", message, { hint, cause: error });
  }
}

/** Returns the query parameter for which a daemon has refused a request, if that is the error. */
export function unknownOptionOf(error: unknown): string | undefined {
  if (!(error instanceof CoterieError) || error.code !== "BAD_REQUEST") return undefined;
  return /^unknown query parameter "(\w+)"$/.exec(error.message)?.[1];
}

export function writeInputOf({ copies, ttlMs, ...call }: PutOptions): WriteInput {
  const query = ttlMs === undefined ? {} : { ttlMs };
  if (copies === undefined) return { ...call, query };
  const timeoutMs = Math.min(Math.ceil(call.timeoutMs ?? defaultTimeoutMs), timerMsMax);
  return { ...call, query: { ...query, copies, timeoutMs }, timeoutMs: timeoutMs + graceMs };
}
