/**
 * Asks Slurm for the states of our jobs: once for all that are waited for. squeue(1) warns that frequent calls slow down the controller, so
 * the pause between them doubles while nothing happens.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { CoterieError } from "../../../../core/errors.ts";
import type { Clock, Log } from "../../../../core/ports.ts";
import { errnoOf } from "../../../../host/files.ts";
import { environmentForPrograms } from "../../../../host/process/service-manager.ts";

export type QueuedJob = {
  /** As `squeue` names it, such as `RUNNING`. */
  readonly state: string;
  /** Why it is pending, such as `Resources`. */
  readonly reason: string;
};

const tickMs = 1_000;
const pauseTicksMax = 30;
/** Slurm's commands retry for about 10 s by themselves. */
const commandMs = 30_000;
const outputBytesMax = 2 ** 26;

/** https://slurm.schedmd.com/squeue.html, "Job state codes" */
const finalStates = new Set([
  "BOOT_FAIL",
  "CANCELLED",
  "COMPLETED",
  "DEADLINE",
  "FAILED",
  "NODE_FAIL",
  "OUT_OF_MEMORY",
  "PREEMPTED",
  "REVOKED",
  "TIMEOUT",
]);

export function hasEnded({ state }: QueuedJob): boolean {
  return finalStates.has(state);
}

/** Without the user's filters for `squeue` and `scancel`: a job that they hide would count as ended, or go on. */
function slurmEnvironment(): NodeJS.ProcessEnv {
  const all = Object.entries(environmentForPrograms());
  return Object.fromEntries(all.filter(([name]) => !/^(?:SQUEUE|SCANCEL)_/.test(name)));
}

/** Runs a command of Slurm and returns its output. Rejects with `UNREACHABLE`, or with `BAD_RUNTIME` if it is not installed. */
export async function runSlurmCommand(program: string, words: readonly string[]): Promise<string> {
  try {
    const { stdout } = await promisify(execFile)(program, words, {
      env: slurmEnvironment(),
      timeout: commandMs,
      maxBuffer: outputBytesMax,
    });
    return stdout;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") {
      throw new CoterieError("BAD_RUNTIME", `there is no program ${program}`, {
        hint: "install the commands of Slurm (Debian: slurm-client)",
      });
    }
    const { stderr = "", message } = error as Error & { readonly stderr?: string };
    const reason =
      stderr
        .trim()
        .split("\n")
        .at(-1)
        ?.replace(/^\w+: error: /, "") || message;
    throw new CoterieError("UNREACHABLE", `${program} failed: ${reason}`, { cause: error });
  }
}

export class SlurmQueue {
  readonly #clock: Clock;
  readonly #log: Log;
  #next: Promise<ReadonlyMap<string, QueuedJob> | undefined> | undefined;
  #isDown = false;
  #ticks = 0;
  #pauseTicks = 1;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Resolves with the jobs of this user by name, as they are some time after the call. Jobs that ended minutes ago are missing. Resolves with
   * undefined after a second in which Slurm was not asked, or if it does not answer.
   */
  next(): Promise<ReadonlyMap<string, QueuedJob> | undefined> {
    this.#next ??= this.#clock.sleep(tickMs).then(() => {
      this.#next = undefined; // a job that is submitted from now on may be missing in this answer
      if (++this.#ticks < this.#pauseTicks) return undefined;
      this.#ticks = 0;
      this.#pauseTicks = Math.min(2 * this.#pauseTicks, pauseTicksMax);
      return this.#read();
    });
    return this.#next;
  }

  /** Asks within a second, since the state of a job is about to change. */
  hurry(): void {
    this.#pauseTicks = 1;
  }

  async #read(): Promise<ReadonlyMap<string, QueuedJob> | undefined> {
    try {
      const selection = ["--me", "--all", "--states=all"]; // --all includes jobs in hidden partitions
      const words = [...selection, "--sort=i", "--noheader", "--format=%j|%T|%r"];
      const text = await runSlurmCommand("squeue", words);
      if (this.#isDown) this.#log.info("Slurm answers again");
      this.#isDown = false;
      return jobsByName(text);
    } catch (error) {
      const reason = (error as CoterieError).message;
      if (!this.#isDown) this.#log.warn("Slurm does not answer; its jobs keep running", { reason });
      this.#isDown = true;
      return undefined;
    }
  }
}

/** Of jobs with the same name, the one that has not ended counts, or else the newest, which is the last. */
function jobsByName(text: string): Map<string, QueuedJob> {
  const jobs = new Map<string, QueuedJob>();
  for (const line of text.split("\n")) {
    const [name = "", state = "", reason = ""] = line.split("|");
    const other = jobs.get(name);
    if (other === undefined || hasEnded(other)) jobs.set(name, { state, reason });
  }
  return jobs;
}
