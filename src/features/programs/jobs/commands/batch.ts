/** The jobs of one `run --each`, and what earlier commands have already done about them. */
import { relative } from "node:path";
import type { Client } from "../../../../client/client.ts";
import { jobLimits } from "../limits.ts";
import type { JobView } from "../submitter/routes.ts";
import type { JobRequest } from "../submitter/submit.ts";
import type { BatchRecord, Hashes, Placed } from "./batch-record.ts";
import { hashOf } from "./job-keys.ts";

type BatchParts = {
  readonly requests: readonly JobRequest[];
  /** Both are by the names of the inputs. */
  readonly keys: ReadonlyMap<string, string>;
  readonly tasks: ReadonlyMap<string, string>;
  /** The records of the folders of `--each` and of `--out`. */
  readonly source: BatchRecord;
  readonly target: BatchRecord | undefined;
};

/** What the record says about the job that wrote a file; see batch-record.ts. */
export type Provenance = { readonly task: string; readonly each: string };

export class Batch {
  readonly #parts: BatchParts;
  /** By the names of the inputs. */
  readonly #keys: Map<string, string>;

  constructor(parts: BatchParts) {
    this.#parts = parts;
    this.#keys = new Map(parts.keys);
  }

  get requests(): readonly JobRequest[] {
    return this.#parts.requests;
  }

  provenanceOf({ name }: JobView): Provenance {
    const { tasks, source, target = source } = this.#parts;
    return { task: tasks.get(name!)!, each: relative(target.folder, source.folder) };
  }

  /** True if the file is a result of one of these jobs. Those of an earlier command count only if this one resumes it. */
  hasResult(file: Placed, isResumed: boolean): boolean {
    const { target, tasks } = this.#parts;
    const isOfTask = file.task !== undefined && file.task === tasks.get(file.name!);
    return isOfTask && (isResumed || target!.isNew(file));
  }

  /**
   * Returns the earlier jobs that still run or whose results wait, and the requests that have neither such a job nor a result. With
   * `onlyFailed`, the last job for an input counts, whatever has changed since.
   */
  async remaining(
    client: Client,
    onlyFailed = false,
  ): Promise<{ earlier: JobView[]; requests: JobRequest[] }> {
    const { requests, source, target = source } = this.#parts;
    const { jobs } = await client.request("GET /v1/jobs", { query: { limit: jobLimits.jobsMax } });
    const usable = new Map(jobs.filter(isUsable).map((job) => [`${job.group} ${job.name}`, job]));
    const isDone = (key: string): boolean => target.isDelivered(this.#deliveryKey(key));
    for (const { name, group, submitted, task } of onlyFailed
      ? source.lastSubmissions.values()
      : []) {
      const key = this.#keys.get(name);
      if (key === undefined || isDone(key)) continue;
      // A job of another task may belong to another batch over the same files.
      const isCollectable = task === this.#parts.tasks.get(name) && usable.has(`${group} ${name}`);
      if (isDone(submitted) || isCollectable) this.#keys.set(name, submitted);
    }
    const open = requests.filter(({ name }) => !isDone(this.#keys.get(name!)!));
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
      task: this.#parts.tasks.get(name!)!,
    }));
    this.#parts.source.add(lines);
  }

  /** Forgets which job was submitted for an input, so that `--resume` runs it again instead of collecting the lost result. */
  onLost({ name }: JobView): void {
    this.onSubmitting(
      "",
      this.requests.filter((request) => request.name === name),
    );
  }

  onDelivered({ name }: JobView, files: Hashes): void {
    const { source, target, tasks } = this.#parts;
    const delivered = this.#deliveryKey(this.#keys.get(name!)!);
    (target ?? source).add([{ delivered, files, ...(target && { task: tasks.get(name!)! }) }]);
  }

  /** A job that was only printed has not delivered its files, even if both folders are the same. */
  #deliveryKey(key: string): string {
    return this.#parts.target === undefined ? hashOf([key, "printed"]) : key;
  }
}

function isUsable({ state, evicted }: JobView): boolean {
  return state !== "failed" && state !== "cancelled" && evicted === undefined;
}
