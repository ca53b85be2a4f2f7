/** Waits for the jobs of one `coterie run`. Prints the output of each, and places its files, once it has ended. */
import { join } from "node:path";
import type { CommandContext } from "../../../../cli/context.ts";
import { plural } from "../../../../cli/format.ts";
import { ProgressLine } from "../../../../cli/output.ts";
import { requestNames } from "../../../../cli/request-names.ts";
import { CoterieError, errorCodes, exitCodes, toCoterieError } from "../../../../core/errors.ts";
import { lostContentCodes } from "../limits.ts";
import type { JobView } from "../submitter/routes.ts";
import type { Batch } from "./batch.ts";
import type { Hashes } from "./batch-record.ts";
import { DeliveryReports } from "./delivery-reports.ts";
import { pathsText } from "./job-requests.ts";
import { limitAdvice } from "./limit-advice.ts";
import { type OutFolder, placeFiles } from "./place-files.ts";
import { droppedOutput, printOutput, printStreams, waitingText } from "./print-job.ts";
import { removeSuperseded } from "./superseded-files.ts";

export type Delivery = {
  readonly batch: Batch | undefined;
  readonly folder: OutFolder | undefined;
  readonly label?: boolean;
  readonly keepOrder?: boolean;
  /** How many files of the batch got no job. */
  readonly refused?: number;
};

export function batchExitCode(failures: number, count: number): number {
  if (failures === 0) return exitCodes.ok;
  return failures < count ? exitCodes.partial : exitCodes.error;
}

/** Resolves with false if what was written has not left this process, as when the reader of a pipe has gone. */
function isFlushed(stream: NodeJS.WriteStream): Promise<boolean> {
  return new Promise((done) => stream.write("", (error) => done(!error)));
}

const noLenderAdvice = "raise --queue-timeout, or run on another machine: coterie lend --to MEMBER";

const reasonsEveryMs = 2_000;

/** Until it is disposed of, says whenever there is a new reason why the job that `jobOf` returns makes no progress. */
export function sayWhyWaiting(call: CommandContext, jobOf: () => JobView | undefined): Disposable {
  let said = "";
  const say = async (): Promise<void> => {
    const job = jobOf();
    if (job === undefined) return;
    const text = await waitingText(call, job).catch(() => said);
    if (text !== "" && text !== said) call.out.noteUnlessJson(text);
    said = text;
  };
  const timer = setInterval(() => void say(), reasonsEveryMs);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

export class Waiter {
  readonly #call: CommandContext;
  readonly #delivery: Delivery;
  /** In the order of their inputs. */
  readonly #jobs: Map<string, JobView>;
  /** The ids of the jobs that have yet to be delivered, in the same order. */
  readonly #undelivered: Set<string>;
  readonly #progress: ProgressLine;
  readonly #reports: DeliveryReports;
  /** Jobs that failed, or whose results could not be delivered. */
  #failures = 0;
  /** What a single job writes is printed at once on a terminal. */
  #live: Promise<void> | undefined;

  constructor(call: CommandContext, jobs: readonly JobView[], delivery: Delivery) {
    this.#call = call;
    this.#delivery = delivery;
    this.#jobs = new Map(jobs.map((job) => [job.id, job]));
    this.#undelivered = new Set(this.#jobs.keys());
    this.#progress = new ProgressLine(call.io.stderr);
    this.#reports = new DeliveryReports(call.client);
  }

  /** True if a batch has nothing to deliver but output, and nobody reads that any more. */
  get isPointless(): boolean {
    const { batch, folder } = this.#delivery;
    return batch !== undefined && folder === undefined && this.#call.out.readerGone;
  }

  unfinished(): JobView[] {
    return [...this.#jobs.values()].filter(({ endedAt }) => endedAt === null);
  }

  /** Resolves early if the signal aborts, or once it is pointless. */
  async wait(stopped: AbortSignal): Promise<void> {
    const [first] = this.#jobs.values();
    // elsewhere the output must not begin again if the job does
    if (this.#jobs.size === 1 && this.#call.out.tty && !this.#delivery.label)
      this.#live = printStreams(this.#call, first!, { follow: true, signal: stopped });
    this.#live?.catch(() => undefined); // awaited when the job has ended
    const reasons = sayWhyWaiting(this.#call, () => this.#firstWaiting());
    try {
      await this.#deliverEnded([...this.#jobs.values()], stopped);
      for (const [group, jobs] of Map.groupBy(this.unfinished(), (job) => job.group))
        await this.#follow(group, new Set(jobs.map(({ id }) => id)), stopped);
    } catch (error) {
      if (!stopped.aborted) throw error;
    } finally {
      reasons[Symbol.dispose]();
      this.#progress.clear();
      await this.#reports.flush();
    }
  }

  /** Returns the exit code: that of the program, or one for all of them. `doneBefore` counts what an earlier command delivered. */
  async finish(doneBefore: number): Promise<number> {
    const { out } = this.#call;
    const jobs = [...this.#jobs.values()];
    if (out.json) await this.#printJson(jobs);
    if (out.json && this.#delivery.folder === undefined) {
      // The document is the only delivery.
      for (const job of jobs)
        if (job.state === "succeeded") this.#delivery.batch?.onDelivered(job, {});
    }
    // The outcome of a cancelled job may or may not have arrived.
    const exitCode = jobs[0]?.state === "cancelled" ? undefined : jobs[0]?.outcome?.exitCode;
    const hasNoLender = jobs.length > 0 && jobs.every(({ errorCode }) => errorCode === "NO_LENDER");
    if (jobs.some(({ errorCode }) => errorCode === "NO_LENDER"))
      out.noteUnlessJson(this.#call.runnable(noLenderAdvice));
    if (hasNoLender && doneBefore === 0) return errorCodes.NO_LENDER.exit;
    if (this.#delivery.batch === undefined) return exitCode || this.#failures;
    const { refused = 0 } = this.#delivery;
    const [failures, count] = [this.#failures + refused, jobs.length + doneBefore + refused];
    if (failures > 0) out.note(`${failures} of ${plural(count, "job")} failed`);
    return batchExitCode(failures, count);
  }

  /** The group of an earlier command may have other jobs besides the awaited ones. */
  async #follow(group: string, awaited: Set<string>, stopped: AbortSignal): Promise<void> {
    if (this.isPointless) return;
    const changes = this.#call.client.stream("GET /v1/job-groups/{group}", {
      group,
      signal: stopped,
    });
    for await (const job of changes) {
      if (!awaited.has(job.id)) continue;
      await this.#sayWhereAgain(job);
      this.#jobs.set(job.id, job);
      if (job.endedAt !== null) awaited.delete(job.id);
      await this.#deliverEnded([job], stopped);
      if (awaited.size === 0 || this.isPointless) return;
      this.#showProgress();
    }
    throw new CoterieError("SHUTTING_DOWN", "the daemon stopped before the jobs had ended");
  }

  async #deliverEnded(changed: readonly JobView[], stopped: AbortSignal): Promise<void> {
    const { keepOrder } = this.#delivery;
    for (const id of keepOrder ? this.#undelivered : changed.map((job) => job.id)) {
      const job = this.#jobs.get(id)!;
      if (this.isPointless || (keepOrder && job.endedAt === null)) return;
      stopped.throwIfAborted();
      if (job.endedAt !== null && this.#undelivered.delete(id)) await this.#deliver(job);
    }
  }

  async #deliver(job: JobView): Promise<void> {
    const { io, out } = this.#call;
    const { batch } = this.#delivery;
    this.#progress.clear();
    const isWhole = await this.#print(job);
    const files = await this.#place(job);
    if (job.state === "succeeded" && files !== undefined) await this.#supersede(job, files);
    const isPrinted = isWhole && (this.#live !== undefined || !out.json);
    const hasArrived = {
      files: this.#delivery.folder !== undefined && files !== undefined,
      stdout: isPrinted && (await isFlushed(io.stdout)) && !out.readerGone,
      stderr: isPrinted && (await isFlushed(io.stderr)),
    };
    if (job.state !== "succeeded" || files === undefined || !isWhole) this.#failures++;
    else if (hasArrived.stdout || this.#delivery.folder !== undefined)
      batch?.onDelivered(job, files);
    const wantsNoFiles = job.state === "succeeded" && this.#delivery.folder === undefined;
    const hasOutput = hasArrived.stdout && hasArrived.stderr;
    await this.#reports.add(job, (part) => hasArrived[part], wantsNoFiles && hasOutput);
    for (const gap of droppedOutput(job)) out.note(`warning: ${prefixOf(job)}${gap}`);
    if (job.state !== "succeeded") await this.#sayWhyFailed(job);
  }

  /** Resolves with false if the output of a batch's job is lost. */
  async #print(job: JobView): Promise<boolean> {
    const { client, out } = this.#call;
    const { batch, label } = this.#delivery;
    try {
      if (this.#live !== undefined) await this.#live;
      else if (!out.json) await printOutput(this.#call, job, label ? job.name! : undefined);
      return true;
    } catch (error) {
      if (batch === undefined) throw error;
      // A stream of bytes breaks off in the same way if the daemon has stopped. Then this throws.
      await client.request("GET /v1/id");
      out.note(
        `error: ${prefixOf(job)}its output is incomplete, since the stored copy cannot be read`,
      );
      batch.onLost(job);
      return false;
    }
  }

  /** Resolves with the files that are in the folder now, or with undefined if not all are. */
  async #place(job: JobView): Promise<Hashes | undefined> {
    const { client, out } = this.#call;
    const { batch, folder } = this.#delivery;
    const files = job.outcome?.files;
    if (!files) return {};
    const command = this.#call.commandLine(`share get ${files.cid} -o FOLDER`);
    if (folder === undefined) {
      out.noteOnTerminal(`files: ${command}`);
      return {};
    }
    return placeFiles(client, job, folder, batch).catch((error: unknown) => {
      const { code, message } = toCoterieError(error);
      if (batch !== undefined && lostContentCodes.includes(code)) {
        out.note(`error: ${prefixOf(job)}the stored copy of its files cannot be read: ${message}`);
        batch.onLost(job);
        return undefined;
      }
      const isKeptOut = job.state !== "succeeded" && code === "BAD_FILE";
      const problem = isKeptOut ? `${message}, and a failed job replaces nothing` : message;
      out.note(`error: ${prefixOf(job)}${problem}; get its files with: ${command}`);
      return undefined;
    });
  }

  async #supersede(job: JobView, files: Hashes): Promise<void> {
    const { batch, folder } = this.#delivery;
    if (batch === undefined || folder === undefined) return;
    const { task } = batch.provenanceOf(job);
    const { removed, kept } = await removeSuperseded(folder, { name: job.name!, task, files });
    const inFolder = (path: string): string => join(folder.path, path);
    const { out } = this.#call;
    if (removed.length > 0)
      out.noteUnlessJson(
        `${prefixOf(job)}removed files of its earlier result: ${pathsText(removed.map(inFolder))}`,
      );
    if (kept.length > 0)
      out.note(
        `warning: ${prefixOf(job)}files of an earlier result remain: ${pathsText(kept.map(inFolder), Infinity)}`,
      );
  }

  async #sayWhyFailed(job: JobView): Promise<void> {
    const accepted = job.attempts.findLast(({ state }) => state === "accepted");
    // the program's own last words are above
    const problem =
      accepted?.problem?.replace(/^(exit code \d+): .*/s, "$1") ?? job.problem ?? job.state;
    const where = accepted === undefined ? "" : ` on ${await this.#workerOf(accepted)}`;
    const hasUnprinted = this.#live === undefined && job.attempts.some(({ output }) => output);
    const advice = hasUnprinted
      ? `see its output with: ${this.#call.commandLine(`jobs logs ${job.id.slice(0, 8)}`)}`
      : limitAdvice(accepted?.problem);
    this.#call.out.note(`error: ${prefixOf(job)}${problem}${where}${advice ? `; ${advice}` : ""}`);
  }

  async #printJson(jobs: readonly JobView[]): Promise<void> {
    const { io, out } = this.#call;
    await out.printJson({ jobs });
    if (!(await isFlushed(io.stdout)) || out.readerGone) return;
    for (const job of jobs) await this.#reports.addPrintedAsJson(job);
    await this.#reports.flush();
  }

  #showProgress(): void {
    const { size } = this.#jobs;
    if (size === 1) return;
    this.#progress.show(() => {
      const unfinished = this.unfinished();
      const running = unfinished.filter(({ state }) => state === "running").length;
      return `${size - unfinished.length} of ${size} done, ${running} running`;
    });
  }

  /** The output of a program that runs again begins again. */
  async #sayWhereAgain({ attempts, id }: JobView): Promise<void> {
    const [before, now] = [this.#jobs.get(id)?.attempts.length ?? 0, attempts.length];
    if (this.#live === undefined || before === 0 || now <= before) return;
    this.#call.out.note(`the job is being retried on ${await this.#workerOf(attempts.at(-1)!)}`);
  }

  async #workerOf({ peerId, name }: JobView["attempts"][number]): Promise<string> {
    return (await requestNames(this.#call))(peerId, name ?? peerId);
  }

  /** One job stands for all only while they are in the same state. */
  #firstWaiting(): JobView | undefined {
    const [job, ...others] = this.unfinished();
    return others.every(({ state }) => state === job?.state) ? job : undefined;
  }
}

function prefixOf({ name }: JobView): string {
  return name === null ? "" : `${name}: `;
}
