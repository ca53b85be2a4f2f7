/** What the program of a job writes: from its worker while it runs, then from the accepted result, which has everything. */
import { encodeJsonLine } from "../../../../api/json-lines.ts";
import { withDeadline } from "../../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { BulkChannel } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import type { ContentStore } from "../../../files/content-store.ts";
import { type Attempt, type Job, outcomeAttempt } from "./job.ts";
import type { Jobs } from "./jobs.ts";
import { jobLimits } from "../limits.ts";
import type { LocalWorker } from "../worker/local-worker.ts";
import { jobLogsPurpose, type LogRequest, type Outcome } from "../protocol.ts";

export type OutputDeps = Pick<FeatureContext, "clock" | "log" | "members" | "net"> & {
  readonly content: Pick<ContentStore, "read">;
  readonly jobs: Pick<Jobs, "get">;
  readonly localWorker: Pick<LocalWorker, "readOutput">;
};

type OutputOptions = { readonly stream: "stdout" | "stderr"; readonly follows: boolean };

/**
 * Yields the output from its beginning; with `follows` until the job has ended. If the job runs again elsewhere, the output of the next
 * attempt follows that of the last one. Without `follows`, throws `UNREACHABLE` or `NOT_FOUND` if there is output that cannot be had.
 */
export async function* readJobOutput(
  deps: OutputDeps,
  id: string,
  { follows, stream }: OutputOptions,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void> {
  const { clock, jobs, log } = deps;
  let [attemptId, sentBytes] = ["", 0];
  let deadlineMs: number | undefined;
  for (;;) {
    const job = jobs.get(id);
    const isOver = job.endedAt !== null; // it may end while what it wrote before is read
    const waits = follows && !isOver;
    // A follower does not begin with the result of an attempt that is being retried.
    const attempt =
      job.attempts.findLast(hasOutputOnWorker) ?? (waits ? undefined : outcomeAttempt(job));
    if (attempt !== undefined && attempt.id !== attemptId) {
      [attemptId, sentBytes] = [attempt.id, 0];
    }
    if (attempt !== undefined && hasOutputOnWorker(attempt)) {
      try {
        const chunks = liveOutput(deps, job, attempt, { stream, follows }, signal);
        for await (const chunk of skipBytes(chunks, sentBytes)) {
          yield chunk;
          sentBytes += chunk.length;
        }
        if (!follows) return;
      } catch (error) {
        const { message: reason } = toCoterieError(error);
        log.debug("the output of a job is interrupted", { peer: attempt.peerId, reason });
        if (!waits) deadlineMs ??= clock.monotonicMs() + jobLimits.outputWaitMs;
        if (clock.monotonicMs() >= (deadlineMs ?? Infinity)) {
          if (follows) return; // The stream has begun, and so cannot carry a reason.
          throw onWorkerError(deps, job, attempt, reason);
        }
      }
    } else if (!waits) {
      if (job.outcome === null && isOver && !follows) refuseLostOutput(job);
      const { [stream]: output = null, droppedBytes } = job.outcome ?? {};
      const seenBytes = Math.max(0, sentBytes - (droppedBytes?.[stream] ?? 0));
      yield* skipBytes(finalOutput(deps, output, signal), seenBytes);
      return;
    }
    await clock.sleep(jobLimits.logPollMs, signal);
  }
}

function hasOutputOnWorker({ state, output }: Attempt): boolean {
  return ["running", "paused", "ended"].includes(state) || output === "awaited";
}

function onWorkerError(
  { members }: OutputDeps,
  job: Job,
  { peerId }: Attempt,
  reason: string,
): CoterieError {
  const worker = members.label(peerId);
  const message = `the output of job ${job.id.slice(0, 8)} is still on ${worker}: ${reason}`;
  return new CoterieError("UNREACHABLE", message, { hint: "try again later" });
}

/** Throws unless the job, which has ended without a result, never ran. */
function refuseLostOutput({ id, attempts }: Job): void {
  const last = attempts.findLast(({ state }) => state === "unneeded" || state === "lost");
  if (last === undefined) return;
  const reason = last.output === "lost" ? last.problem : "its output was not kept";
  throw new CoterieError(
    "NOT_FOUND",
    `job ${id.slice(0, 8)} ended without a result, and ${reason}`,
  );
}

async function* finalOutput(
  { content }: OutputDeps,
  output: Outcome["stdout"],
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void> {
  if (output === null) return;
  if ("cid" in output) yield* content.read(output.cid, signal);
  else yield Buffer.from(output.base64, "base64");
}

/** Throws if the worker cannot be reached, or the program has ended. */
async function* liveOutput(
  { clock, localWorker, net }: OutputDeps,
  job: Job,
  { id, peerId, state }: Attempt,
  options: OutputOptions,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void> {
  if (state !== "running" && state !== "paused")
    throw new CoterieError("UNREACHABLE", job.problem ?? "it has not been fetched yet");
  const request: LogRequest = { id, ...options };
  if (peerId === net.self) {
    yield* localWorker.readOutput(net.self, request, signal);
    return;
  }
  let channel: BulkChannel | undefined;
  const abort = (): void => channel?.abort(toCoterieError(signal.reason));
  try {
    channel = await withDeadline(clock, jobLimits.connectMs, undefined, (inTime) =>
      net.bulk.open(peerId, jobLogsPurpose, inTime, "libp2p"),
    );
    signal.addEventListener("abort", abort); // the program may write nothing for hours
    await channel.write(encodeJsonLine(request));
    await channel.end();
    yield* channel.chunks;
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

async function* skipBytes(
  chunks: AsyncIterable<Uint8Array>,
  count: number,
): AsyncGenerator<Uint8Array, void> {
  let left = count;
  for await (const chunk of chunks) {
    if (chunk.length > left) yield chunk.subarray(left);
    left = Math.max(0, left - chunk.length);
  }
}
