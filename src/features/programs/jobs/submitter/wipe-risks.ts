/** What this node's jobs would lose if the machine were wiped, for `coterie sync`. */
import { plural } from "../../../../cli/format.ts";
import type { WipeRisk } from "../../../framework/feature.ts";
import { namesText, onThisMachine } from "../../../safety/sync/text.ts";
import { type Job, undeliveredParts } from "./job.ts";

/** More ids than this are of no use in a command. */
const idsShownMax = 8;

export function jobWipeRisks(jobs: readonly Job[]): WipeRisk[] {
  const unfinished = jobs.filter(({ endedAt }) => endedAt === null);
  // The user has given up a cancelled job, and what remains of it is only the end of its output.
  const undelivered = jobs
    .filter(({ endedAt, state }) => endedAt !== null && state !== "cancelled")
    .filter((job) => undeliveredParts(job).length > 0);
  const idsOf = (isPrinted?: true): string[] =>
    undelivered.flatMap((job) => (job.isPrinted === isPrinted ? job.id.slice(0, 8) : []));
  const [ids, printed] = [idsOf(), idsOf(true)];
  const risks: WipeRisk[] = [];
  if (unfinished.length > 0) {
    risks.push({
      message: `${plural(unfinished.length, "unfinished job")}, whose results only this machine can receive`,
    });
  }
  if (printed.length > 0) {
    risks.push({
      message: `jobs: the files of ${namesText(printed)}, which ran without --out; see them with: coterie jobs show ${printed[0]}`,
    });
  }
  if (ids.length === 0) return risks;
  const id = ids.length === 1 ? ids[0]! : "JOB";
  const removed = ids.length > idsShownMax ? "--ended" : ids.join(" ");
  return risks.concat({
    message: `jobs: only this machine has the undelivered results of ${namesText(ids)}`,
    fix: `${onThisMachine}see them with: coterie jobs show ${id}; save output with: coterie jobs logs ${id}; save files with: coterie share get CID -o PATH; then run: coterie jobs rm ${removed}`,
  });
}
