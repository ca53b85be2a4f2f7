/** Tells the daemon which parts of results have reached the user, so that they may make room for others. */
import type { CommandContext } from "../../../../cli/context.ts";
import { type Job, type ResultPart, storedParts, undeliveredParts } from "../submitter/job.ts";

/** Each report waits for an fsync, which concurrent ones share. */
const pendingMax = 32;

export class DeliveryReports {
  readonly #client: CommandContext["client"];
  readonly #pending: Promise<unknown>[] = [];

  constructor(client: CommandContext["client"]) {
    this.#client = client;
  }

  /** `isPrinted`: the user has all that the command asked for, even if the job has left files. */
  async add(job: Job, hasArrived: (part: ResultPart) => boolean, isPrinted = false): Promise<void> {
    const parts = undeliveredParts(job).filter(hasArrived);
    const hasStrayFiles = isPrinted && undeliveredParts(job).includes("files");
    if (parts.length === 0 && !hasStrayFiles) return;
    const report = this.#client.request("POST /v1/jobs/{id}/delivered", {
      id: job.id,
      json: { parts, ...(hasStrayFiles && { isPrinted }) },
    });
    // If this fails, as with an older daemon, the result is merely kept for longer.
    this.#pending.push(report.catch(() => undefined));
    if (this.#pending.length >= pendingMax) await this.#pending.shift();
  }

  /** A job that was printed as JSON includes its small output, but only the CIDs of the other parts. */
  async addPrintedAsJson(job: Job): Promise<void> {
    const stored = storedParts(job).map(({ part }) => part);
    await this.add(job, (part) => !stored.includes(part));
  }

  async flush(): Promise<void> {
    await Promise.all(this.#pending.splice(0));
  }
}
