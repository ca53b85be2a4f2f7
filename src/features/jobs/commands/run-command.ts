/** `coterie run`: submits jobs, waits for them, and brings back what they wrote. */
import { randomBytes } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { resolve } from "node:path";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, plural } from "../../../cli/format.ts";
import { requestNames } from "../../../cli/request-names.ts";
import {
  collectOption,
  countTo,
  parseBytesOption,
  parseCountOption,
} from "../../../cli/options.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { stopSignals } from "../../../cli/stop-signals.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../core/errors.ts";
import { leftOutWarning, refuseDataDir } from "../../../host/data-dir/guard.ts";
import { jobLimits } from "../limits.ts";
import { placeFiles } from "./place-files.ts";
import { type RequestOptions, requestsOf, saveStdin } from "./job-requests.ts";
import { printOutput, printStreams, waitingText } from "./print-job.ts";
import { type ResultPart, storedParts } from "../submitter/job.ts";
import type { JobView } from "../submitter/routes.ts";
import type { JobRequest } from "../submitter/submit.ts";

export function runCommand(command: Command): void {
  command
    .argument("<command...>", "the program and its arguments, after --")
    .option("--on <member>", "a name, a peer id, tag:KEY, tag:KEY=VALUE, or any (any)")
    .option("--in <path|cid>", "read-only input; - is stdin (repeatable)", collectOption)
    .option("--out <folder>", "where to put the files that it writes")
    .option("--replace", "replace files of the same names in that folder")
    .option("--each <folder>", "run the command once for each file of this folder")
    .option("--cpus <n>", "CPU limit (1)", countTo(jobLimits.cpusMax))
    .option("--memory <size>", "memory limit (1GiB)", parseBytesOption)
    .option("--retries <n>", "retries on other members after a failure (3)", parseCountOption)
    .option("-d, --detach", "print the id of the job, and do not wait for it")
    .description(
      "Runs a program on a member whose owner allows it with coterie lend. It runs in an empty folder and without network. Files and folders given by --in are in that folder, and can only be read. --timeout limits how long the program runs (10m). With --each, {} is the name of the file and {.} the same without its extension. The exit code is that of the program. Ctrl-C cancels it.",
    )
    .examples(
      "coterie run --in report.csv -- sort report.csv",
      "cat *.csv | coterie run --in - -- sort",
      "coterie run --each photos --out small -- convert {} -resize 50% {.}.jpg",
      "coterie run --on tag:gpu --memory 8GiB --timeout 2h --in model -- model/train",
    )
    .run(run);
}

type RunOptions = RequestOptions & {
  readonly out?: string;
  readonly replace?: boolean;
  readonly detach?: boolean;
};

async function run(
  call: CommandContext,
  words: readonly string[],
  options: RunOptions,
): Promise<number> {
  const { client, out } = call;
  if (options.detach === true && options.out !== undefined) {
    throw new CoterieError("USAGE", "--out needs a command that waits for the job", {
      hint: "leave out --detach; or get the files later with the CID that coterie jobs show prints",
    });
  }
  if (options.out !== undefined) refuseDataDir("write", options.out);
  await using stdin = await saveStdin(call, options.in ?? []);
  const requests = await requestsOf(call, words, { ...options, stdin: stdin.path });
  if (options.out !== undefined) await mkdir(options.out, { recursive: true }); // before anything runs
  const stopped = stopSignals();
  const group = randomBytes(16).toString("hex");
  const cancel = async (): Promise<number> => {
    const { cancelled } = await client.request("DELETE /v1/job-groups/{group}", { group });
    if (cancelled > 0) out.note(`cancelled ${plural(cancelled, "job")}`);
    return Number(stopped.reason);
  };
  const jobs: JobView[] = [];
  try {
    for await (const job of submit(call, { group, requests }, stopped)) jobs.push(job);
  } catch (error) {
    const exitCode = await cancel();
    if (stopped.aborted) return exitCode;
    throw error;
  }
  if (options.detach === true) {
    if (out.json) await out.printJson({ jobs });
    else for (const { id } of jobs) await out.printLine(id);
    return exitCodes.ok;
  }
  const waiter = new Waiter(call, jobs, options);
  await waiter.wait(stopped);
  return stopped.aborted ? cancel() : waiter.finish();
}

type Submission = { readonly group: string; readonly requests: readonly JobRequest[] };

async function* submit(
  { client, io, out }: CommandContext,
  { group, requests }: Submission,
  signal: AbortSignal,
): AsyncGenerator<JobView, void> {
  const progress = new ProgressLine(io.stderr);
  let count = 0;
  try {
    for (let at = 0; at < requests.length; at += jobLimits.submittedMax) {
      const json = { group, jobs: requests.slice(at, at + jobLimits.submittedMax) };
      for await (const job of client.stream("POST /v1/jobs", { json, signal })) {
        if (job.leftOut !== undefined) progress.clear();
        for (const path of job.leftOut ?? []) out.note(leftOutWarning(path));
        yield job;
        count++;
        if (requests.length > 1)
          progress.show(() => `${count} of ${requests.length} jobs submitted`);
      }
    }
  } finally {
    progress.clear();
  }
}

/** Resolves with false if what was written has not left this process, as when the reader of a pipe has gone. */
function isFlushed(stream: NodeJS.WriteStream): Promise<boolean> {
  return new Promise((done) => stream.write("", (error) => done(!error)));
}

const reasonsEveryMs = 2_000;

/** Waits for the jobs of one command. Prints the output of each, and places its files, once it has ended. */
class Waiter {
  readonly #call: CommandContext;
  readonly #options: RunOptions;
  readonly #jobs: Map<string, JobView>;
  readonly #progress: ProgressLine;
  /** Jobs whose files could not be put into the folder. */
  readonly #unplaced = new Set<string>();
  /** What a single job writes is printed at once on a terminal. */
  #live: Promise<void> | undefined;
  /** What was said last about jobs that wait. */
  #waitingFor = "";

  constructor(call: CommandContext, jobs: readonly JobView[], options: RunOptions) {
    this.#call = call;
    this.#options = options;
    this.#jobs = new Map(jobs.map((job) => [job.id, job]));
    this.#progress = new ProgressLine(call.io.stderr);
  }

  unfinished(): JobView[] {
    return [...this.#jobs.values()].filter(({ endedAt }) => endedAt === null);
  }

  async wait(stopped: AbortSignal): Promise<void> {
    const { client, out } = this.#call;
    const [{ group, id }] = this.#jobs.values() as unknown as [JobView];
    // elsewhere the output must not begin again if the job does
    if (this.#jobs.size === 1 && out.tty) {
      this.#live = printStreams(this.#call, id, { follow: true, signal: stopped });
    }
    this.#live?.catch(() => undefined); // awaited when the job has ended
    const reasons = setInterval(() => void this.#sayWhyWaiting(), reasonsEveryMs);
    try {
      const changes = client.stream("GET /v1/job-groups/{group}", { group, signal: stopped });
      for await (const job of changes) {
        await this.#sayWhereAgain(job);
        this.#jobs.set(job.id, job);
        if (job.endedAt !== null) await this.#ended(job);
        else this.#showProgress();
      }
    } catch (error) {
      if (stopped.aborted) return;
      const hint = this.#call.commandLine(`jobs show ${id.slice(0, 8)}`);
      this.#call.out.note(`the job is not lost; see: ${hint}`);
      throw error;
    } finally {
      clearInterval(reasons);
      this.#progress.clear();
    }
  }

  /** Returns the exit code: that of the program, or one for all of them. */
  async finish(): Promise<number> {
    const { out } = this.#call;
    const jobs = [...this.#jobs.values()];
    if (out.json) await out.printJson({ jobs });
    const failed = jobs.filter(({ id, state }) => {
      return state !== "succeeded" || this.#unplaced.has(id);
    });
    if (this.#options.each === undefined) return jobs[0]?.outcome?.exitCode || failed.length;
    if (failed.length === 0) return exitCodes.ok;
    out.note(`${failed.length} of ${plural(jobs.length, "job")} failed`);
    return failed.length < jobs.length ? exitCodes.partial : exitCodes.error;
  }

  async #ended(job: JobView): Promise<void> {
    const { out } = this.#call;
    const { out: folder, replace: replaces = false } = this.#options;
    this.#progress.clear();
    if (this.#live !== undefined) await this.#live;
    else if (!out.json) await printOutput(this.#call, job);
    const what = job.name === null ? "" : `${escapeText(job.name)}: `;
    const files = job.outcome?.files;
    if (files) {
      const command = this.#call.commandLine(`share get ${files.cid} -o FOLDER`);
      if (folder === undefined) out.noteOnTerminal(`files: ${command}`);
      else {
        const place = { folder: resolve(folder), replaces };
        await placeFiles(this.#call, files.cid, place).catch((error: unknown) => {
          this.#unplaced.add(job.id);
          const { message } = toCoterieError(error);
          out.note(`error: ${what}${escapeText(message)}; get its files with: ${command}`);
        });
      }
    }
    await this.#confirmDelivery(job);
    if (job.state === "succeeded") return;
    const accepted = job.attempts.findLast(({ state }) => state === "accepted");
    // the program's own last words are above
    const problem = accepted?.problem?.replace(/^(exit code \d+): .*/s, "$1") ?? job.state;
    const where = accepted === undefined ? "" : ` on ${await this.#workerOf(accepted)}`;
    out.note(`error: ${what}${escapeText(problem + where)}`);
  }

  /** Tells the daemon which parts of the result have reached the user, so that it may evict them. */
  async #confirmDelivery(job: JobView): Promise<void> {
    const { client, io, out } = this.#call;
    const isPrinted = this.#live !== undefined || !out.json;
    const hasArrived = {
      files: async () => this.#options.out !== undefined && !this.#unplaced.has(job.id),
      stdout: async () => isPrinted && isFlushed(io.stdout),
      stderr: async () => isPrinted && isFlushed(io.stderr),
    };
    const parts: ResultPart[] = [];
    for (const { part } of storedParts(job)) if (await hasArrived[part]()) parts.push(part);
    if (parts.length === 0) return;
    // If this fails, as with an older daemon, the result is merely kept for longer.
    await client
      .request("POST /v1/jobs/{id}/delivered", { id: job.id, json: { parts } })
      .catch(() => undefined);
  }

  #showProgress(): void {
    const jobs = [...this.#jobs.values()];
    if (jobs.length === 1) return;
    const count = (state: string): number => jobs.filter((job) => job.state === state).length;
    this.#progress.show(() => {
      return `${jobs.length - this.unfinished().length} of ${jobs.length} done, ${count("running")} running`;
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

  async #sayWhyWaiting(): Promise<void> {
    const [job, ...others] = this.unfinished();
    if (job === undefined || others.some(({ state }) => state !== job.state)) return;
    const text = await waitingText(this.#call, job).catch(() => this.#waitingFor);
    if (text !== "" && text !== this.#waitingFor) this.#call.out.noteUnlessJson(text);
    this.#waitingFor = text;
  }
}
