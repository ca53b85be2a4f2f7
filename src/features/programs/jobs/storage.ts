/** What jobs keep on this node, for `coterie usage`. */
import { join } from "node:path";
import { contentOf } from "./content-uses.ts";
import { type Job, storedParts } from "./submitter/job.ts";
import type { LocalWorker } from "./worker/local-worker.ts";
import { inputsFolder } from "./worker/workplace.ts";

export type JobContent = "result" | "output" | "input" | "delivered" | "lent";

export type JobStorage = {
  /** Why each CID is kept. */
  readonly content: ReadonlyMap<string, JobContent>;
  /** The unpacked inputs of the jobs that run here. */
  readonly inputs: string;
  readonly workplaces: readonly string[];
};

/** `folder` is where jobs run. Of several reasons for a CID, the one that lasts longest counts. */
export function storageOf(jobs: readonly Job[], worker: LocalWorker, folder: string): JobStorage {
  const content = new Map<string, JobContent>();
  const stored = jobs.flatMap(storedParts);
  for (const { cid, isDelivered } of stored) if (isDelivered) content.set(cid, "delivered");
  for (const { cid } of worker.outcomes().flatMap(contentOf)) content.set(cid, "lent");
  for (const { endedAt, spec } of jobs) {
    if (endedAt === null) for (const { cid } of spec.inputs) content.set(cid, "input");
  }
  for (const { cid, isDelivered, part } of stored) {
    if (!isDelivered) content.set(cid, part === "files" ? "result" : "output");
  }
  const workplaces = worker.running().map(({ report }) => join(folder, report.id));
  return { content, inputs: join(folder, inputsFolder), workplaces };
}
