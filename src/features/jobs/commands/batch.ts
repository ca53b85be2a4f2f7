/** The jobs of one `run --each`, and what earlier commands have already done about them. */
import type { Client } from "../../../client/client.ts";
import { jobLimits } from "../limits.ts";
import type { JobView } from "../submitter/routes.ts";
import type { JobRequest } from "../submitter/submit.ts";
import type { BatchRecord, Hashes } from "./batch-record.ts";
import { hashOf } from "./job-keys.ts";

type BatchParts = {
  readonly requests: readonly JobRequest[];
  /** Those of the requests, in the same order. */
  readonly keys: readonly string[];
  /** The records of the folders of `--each` and of `--out`. */
  readonly source: BatchRecord;
  readonly target: BatchRecord | undefined;
};

export class Batch {
  readonly #parts: BatchParts;
  /** By the names of the inputs. */
  readonly #keys: ReadonlyMap<string, string>;

  constructor(parts: BatchParts) {
    this.#parts = parts;
    this.#keys = new Map(parts.requests.map(({ name }, index) => [name!, parts.keys[index]!]));
  }

  /** Returns the earlier jobs that still run or whose results wait, and the requests that have neither such a job nor a result. */
  async remaining(client: Client): Promise<{ earlier: JobView[]; requests: JobRequest[] }> {
    const { requests, source, target = source } = this.#parts;
    const open = requests.filter(({ name }) => !target.isDelivered(this.#deliveryKey(name!)));
    const { jobs } = await client.request("GET /v1/jobs", { query: { limit: jobLimits.jobsMax } });
    const usable = new Map(jobs.filter(isUsable).map((job) => [`${job.group} ${job.name}`, job]));
    const jobOf = ({ name }: JobRequest): JobView | undefined =>
      usable.get(`${source.submissionOf(this.#keys.get(name!)!)?.group} ${name}`);
    return {
      earlier: open.flatMap((request) => jobOf(request) ?? []),
      requests: open.filter((request) => jobOf(request) === undefined),
    };
  }

  onSubmitting(group: string, requests: readonly JobRequest[]): void {
    const lines = requests.map(({ name }) => ({
      submitted: this.#keys.get(name!)!,
      group,
      name: name!,
    }));
    this.#parts.source.add(lines);
  }

  onDelivered({ name }: JobView, files: Hashes): void {
    const { source, target = source } = this.#parts;
    target.add([{ delivered: this.#deliveryKey(name!), files }]);
  }

  /** A job that was only printed has not delivered its files, even if both folders are the same. */
  #deliveryKey(name: string): string {
    const key = this.#keys.get(name)!;
    return this.#parts.target === undefined ? hashOf([key, "printed"]) : key;
  }
}

function isUsable({ state, evicted }: JobView): boolean {
  return state !== "failed" && state !== "cancelled" && evicted === undefined;
}
