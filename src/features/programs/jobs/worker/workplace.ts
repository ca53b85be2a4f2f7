/**
 * Where jobs run: gets their inputs, lets an executor run their programs, and adds what these write to the content of this node. The folder
 * has one for each job, and one for inputs.
 */
import { mkdirSync } from "node:fs";
import { appendFile, open, rm, symlink } from "node:fs/promises";
import { join, relative } from "node:path";
import { CoterieError, type ErrorCode, toCoterieError } from "../../../../core/errors.ts";
import type { Clock, Log, PeerId } from "../../../../core/ports.ts";
import { leftOutNotes } from "../../../files/shares/left-out.ts";
import { errnoOf } from "../../../../host/files.ts";
import type { Content, ContentStore } from "../../../files/content-store.ts";
import type { Executor, ExecutorReport, JobExit, JobToRun } from "../executors/executor.ts";
import { isEmptyFolder, removeIfSmall, removeJobFolder } from "../executors/job-folder.ts";
import { diskReason } from "../executors/usage.ts";
import { collectOutput } from "./collect-output.ts";
import { InputCache } from "./input-cache.ts";
import { jobLimits } from "../limits.ts";
import { followFile } from "./output-reader.ts";
import { type JobSpec, type LogRequest, type Outcome, stdinName } from "../protocol.ts";
import { checkClaim } from "../../../../host/data-dir/claim.ts";

type AttemptToRun = Pick<JobToRun, "id" | "diskBytes" | "isUnsandboxed"> & {
  readonly spec: JobSpec;
  readonly submitter: PeerId;
  /** The inputs are here, and the program begins. */
  onRunning(): void;
};

type WorkplaceDeps = {
  readonly clock: Clock;
  readonly content: ContentStore;
  readonly executor: Executor;
  readonly folder: string;
  readonly log: Log;
};

export const inputsFolder = "inputs";
/** The exit code of a program that SIGXFSZ has ended. */
const fileTooLarge = 153;

/** A job that is aborted for this reason ends with what it has printed so far. */
export const cancellation = new CoterieError("ABORTED", "it was cancelled");
/** As SIGKILL is reported. */
const cancelledExit = { exitCode: 137, reason: cancellation.message, files: null };

export function notRunning(): CoterieError {
  return new CoterieError("NOT_FOUND", "the job does not run here any more");
}

export class Workplace {
  readonly #deps: WorkplaceDeps;
  readonly #inputs: InputCache;
  readonly #stopping = new AbortController();
  /** The attempts whose folders have their output. */
  readonly #readable = new Set<string>();

  constructor(deps: WorkplaceDeps) {
    this.#deps = deps;
    this.#inputs = new InputCache({
      content: deps.content,
      folder: join(deps.folder, inputsFolder),
      bytesMax: jobLimits.inputCacheBytesMax,
      signal: this.#stopping.signal,
    });
  }

  /** Removes the inputs of earlier jobs, except for those of jobs that go on. */
  start(resumed: readonly JobSpec[]): Promise<void> {
    return this.#inputs.start(resumed.flatMap(({ inputs }) => inputs));
  }

  /** Ends the transfers of inputs. */
  stop(): void {
    this.#stopping.abort();
  }

  /** See `Executor`. */
  get outlivesDaemon(): boolean {
    return this.#deps.executor.outlivesDaemon;
  }

  get canPause(): boolean {
    return this.#deps.executor.setPaused !== undefined;
  }

  setPaused(isPaused: boolean): void {
    this.#deps.executor.setPaused?.(isPaused);
  }

  examine(): Promise<ExecutorReport> {
    return this.#deps.executor.examine();
  }

  /** Rejects if the job could not run here, through no fault of its own, or with the signal's reason. */
  async run(
    { id, onRunning, spec, submitter, ...job }: AttemptToRun,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { content, executor } = this.#deps;
    const folder = this.#folderOf(id);
    const used: string[] = [];
    this.#readable.add(id);
    try {
      const inputs: JobToRun["inputs"][number][] = [];
      for (const input of spec.inputs) {
        const path = await this.#inputs.use(input, submitter, signal);
        used.push(input.cid);
        inputs.push({ name: input.name, path });
      }
      checkClaim(folder);
      mkdirSync(join(folder, "work"), { recursive: true });
      const stdin = inputs.findIndex(({ name }) => name === stdinName);
      if (stdin >= 0) await linkStdin(inputs.splice(stdin, 1)[0]!.path, folder);
      onRunning();
      const exit = await executor.run({ ...job, ...spec, id, folder, inputs }, signal);
      // The kernel ends a program that makes one file too large, before any measurement sees that.
      const reason =
        exit.reason ?? (exit.exitCode === fileTooLarge ? diskReason(job.diskBytes) : null);
      return await collect(content, folder, { ...exit, reason }, signal);
    } catch (error) {
      if (signal.reason !== cancellation) throw error;
      const add = (path: string) => content.add(path, this.#stopping.signal, { isWorkplace: true });
      return {
        ...cancelledExit,
        ...(await collectOutput(folder, add, jobLimits.cancelledBytesMax)),
      };
    } finally {
      this.#readable.delete(id);
      await this.#cleanUp(() => removeFolder(folder));
      await this.#cleanUp(() => this.#inputs.release(used));
    }
  }

  /** What the program has written; while it runs also what follows. Throws `NOT_FOUND` once the attempt has ended. */
  readOutput({ id, stream }: LogRequest, isRunning: () => boolean): AsyncIterable<Uint8Array> {
    if (!this.#readable.has(id)) throw notRunning();
    return followFile(join(this.#folderOf(id), stream), isRunning, this.#deps.clock);
  }

  /** What cannot be removed does not cost the result. */
  async #cleanUp(work: () => Promise<void>): Promise<void> {
    try {
      checkClaim(this.#deps.folder);
      await work();
    } catch (error) {
      const { message: reason } = toCoterieError(error);
      this.#deps.log.warn("files of a job could not be removed", { reason });
    }
  }

  #folderOf(id: string): string {
    return join(this.#deps.folder, id);
  }
}

/** A job that has outlived the last daemon has the link already, and may be about to open it. */
async function linkStdin(path: string, folder: string): Promise<void> {
  await symlink(path, join(folder, "stdin")).catch((error: unknown) => {
    if (errnoOf(error) !== "EEXIST") throw error;
  });
}

async function removeFolder(folder: string): Promise<void> {
  if (removeIfSmall(folder)) return;
  await rm(folder, { recursive: true, force: true }).catch(() => removeJobFolder(folder));
}

/** Errors that the job would meet again. */
const resultErrors: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "BAD_FILE",
  "FILE_CHANGED",
  "FILES_QUOTA",
]);

async function collect(
  content: ContentStore,
  folder: string,
  { exitCode, reason }: JobExit,
  signal: AbortSignal,
): Promise<Outcome> {
  let problem =
    reason ?? (exitCode === 0 ? null : await exitText(exitCode, join(folder, "stderr")));
  let warnings = "";
  const onLeftOut = (path: string): void => {
    warnings += `${leftOutNotes({ leftOut: [relative(join(folder, "work"), path)] }).join("")}\n`;
  };
  const add = async (path: string): Promise<Content | null> => {
    try {
      return await content.add(path, signal, {
        keepsExecutableBits: true,
        isWorkplace: true,
        onLeftOut,
      });
    } catch (error) {
      const { code, message } = toCoterieError(error);
      if (!resultErrors.has(code)) throw error;
      const text = `its result cannot be returned: ${message}`;
      if (problem === null) problem = text;
      else warnings += `warning: ${text}\n`;
      return null;
    }
  };
  const isEmpty = isEmptyFolder(join(folder, "work"));
  const files = isEmpty ? null : await add(join(folder, "work"));
  if (warnings !== "") await appendFile(join(folder, "stderr"), warnings);
  const output = await collectOutput(folder, add);
  return { exitCode, reason: problem, files, ...output };
}

/** With the last line that the program wrote to stderr, which often says why it failed. */
async function exitText(exitCode: number, output: string): Promise<string> {
  await using file = await open(output, "r");
  const { size } = await file.stat();
  const tail = Buffer.alloc(Math.min(size, 4 * jobLimits.reasonCharsMax));
  await file.read(tail, 0, tail.length, size - tail.length);
  const [line = ""] = tail.toString().trim().split("\n").slice(-1);
  const text = line.trim().slice(0, jobLimits.reasonCharsMax);
  // as the starters of jobs with and without a sandbox say it
  const [, missing] =
    /^prlimit: failed to execute (.*?)(?:: [^:]*)?$/.exec(text) ??
    /^nice: ['‘]?(.*?)['’]?: [^:]*$/.exec(text) ??
    [];
  if (missing !== undefined) return `there is no program ${JSON.stringify(missing)}`;
  return text === "" ? `exit code ${exitCode}` : `exit code ${exitCode}: ${text}`;
}
