/** Shows the progress of a long operation on the terminal. */
import { withMemberNames } from "./author-names.ts";
import type { CommandContext } from "./context.ts";
import { humanBytes, humanDuration } from "./format.ts";
import { ProgressLine } from "./output.ts";
import { CoterieError } from "../core/errors.ts";

/** The last event has the result. */
type Progress<Result> = {
  readonly bytes: number;
  readonly total: number | null;
  readonly result?: Result;
};

export async function showProgress<Result>(
  call: CommandContext,
  progress: AsyncIterable<Progress<Result>>,
): Promise<Result> {
  const line = new ProgressLine(call.io.stderr);
  const startedAt = performance.now();
  try {
    for await (const { bytes, total, result } of progress) {
      if (result !== undefined) return result;
      line.show(() => progressText(bytes, total, performance.now() - startedAt));
    }
  } catch (cause) {
    throw await withMemberNames(call, cause);
  } finally {
    line.clear();
  }
  throw new CoterieError("UNREACHABLE", "the daemon stopped before the end");
}

function progressText(bytes: number, total: number | null, elapsedMs: number): string {
  const perMs = bytes / Math.max(elapsedMs, 1);
  const done = `${humanBytes(bytes)}, ${humanBytes(Math.round(perMs * 1_000))}/s`;
  if (total === null || total < bytes || perMs === 0) return done;
  const left = humanDuration((total - bytes) / perMs);
  return `${done}, ${Math.floor((100 * bytes) / Math.max(total, 1))} % of ${humanBytes(total)}, ${left} left`;
}
