import { type TSchema, Type } from "typebox";
import { Count } from "../../../api/schema.ts";
import { settledWithin } from "../../../core/concurrency.ts";
import type { Clock } from "../../../core/ports.ts";
import { transferLimits } from "./limits.ts";

/** Progress of a long operation, in bytes. `total` is null while unknown; the last item has the result. */
export type FilesProgress<Result> = {
  readonly bytes: number;
  readonly total: number | null;
  readonly result?: Result;
};

export function progressSchema<Result extends TSchema>(result: Result) {
  return Type.Object({
    bytes: Count,
    total: Type.Union([Count, Type.Null()]),
    result: Type.Optional(result),
  });
}

/** Updated by the operation while it runs. */
export type ProgressCount = { bytes: number; total: number | null };

/**
 * Runs a long operation and yields its progress at most four times a second, then its result. Ending the iteration early
 * aborts the operation and waits until it has stopped.
 */
export async function* reportProgress<Result>(
  clock: Clock,
  signal: AbortSignal,
  work: (progress: ProgressCount, signal: AbortSignal) => Promise<Result>,
): AsyncGenerator<FilesProgress<Result>, void> {
  const progress: ProgressCount = { bytes: 0, total: null };
  const over = new AbortController();
  const running = work(progress, AbortSignal.any([signal, over.signal]));
  try {
    const { filesProgressMs } = transferLimits;
    while (!(await settledWithin(clock, filesProgressMs, running))) yield { ...progress };
    yield { ...progress, result: await running };
  } finally {
    over.abort();
    await Promise.allSettled([running]);
  }
}

export async function* countBytes(
  chunks: AsyncIterable<Uint8Array>,
  progress: ProgressCount,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    progress.bytes += chunk.length;
    yield chunk;
  }
}
