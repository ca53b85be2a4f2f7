/** Deletes a log or a document of any length without blocking the event loop. */
import { createYielder, settledWithin } from "../../core/concurrency.ts";
import { EpochSurvey } from "../../history/epoch-survey.ts";
import { withMarks } from "../../state/format/extensions.ts";
import type { LiveEntry } from "../../state/storage/live-entries.ts";
import { slicesOf } from "../../state/storage/slices.ts";
import { keyRefOf } from "../../state/storage/tables.ts";
import type { DeferredWrite } from "../../state/write.ts";
import type { OpenNamespace } from "../framework/namespace-resolver.ts";

/** The reply waits for the sweep, which frees the quota and fills the history, but not until the client gives up. */
const sweepWaitMs = 15_000;

/** Resolves with the timestamp of the deletion. What arrives during the survey gets no mark, and rightly counts as unseen. */
export async function deleteInSlices(
  { state, node, clock, namespace }: Pick<OpenNamespace, "state" | "node" | "clock" | "namespace">,
  deletion: DeferredWrite,
  signal?: AbortSignal,
  onErased?: (row: LiveEntry) => void,
): Promise<bigint> {
  const survey = new EpochSurvey(state.erasures.author);
  const breathe = createYielder(clock);
  for (const slice of slicesOf(
    state.live(keyRefOf(namespace, deletion)),
    state.commits.sweeper.slice,
  )) {
    survey.add(slice);
    for (const row of slice) if (!row.isDeletion) onErased?.(row);
    await breathe();
    signal?.throwIfAborted();
  }
  const make: DeferredWrite["make"] = (live, at) => {
    const entry = deletion.make(live, at);
    return entry && withMarks(entry, survey.marks);
  };
  const stamp = await node.write(namespace, [{ ...deletion, make }], signal);
  const { busy } = state.commits.sweeper;
  if (busy !== undefined) await settledWithin(clock, sweepWaitMs, busy);
  return stamp;
}
