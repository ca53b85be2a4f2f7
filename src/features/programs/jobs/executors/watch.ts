/** Ends a job that uses more than it may, and pauses it. */
import { freemem, totalmem } from "node:os";
import { CoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import { isLinux } from "../../../../host/platform/os.ts";
import { residentBytesOf } from "../../../../host/platform/processes/process-usage.ts";
import type { DiskWatch } from "./disk-watch.ts";
import type { JobToRun } from "./executor.ts";
import type { JobProcesses } from "./job-processes.ts";
import { diskReason, memoryOf, memoryReason, timeReason } from "./usage.ts";

/** Jobs are ended when less than this part of the memory is left for the owner of the machine. */
const reservedShare = 0.05;
export const checkIntervalMs = 200;
/** How many times in a row a job may be found running while it should be paused. */
const pauseTriesMax = 15;

export class Watch {
  readonly #job: JobToRun;
  readonly #processes: JobProcesses;
  readonly #clock: Clock;
  readonly #disk: DiskWatch;
  #ranMs = 0;
  #isPaused = false;
  #pauseTries = 0;

  constructor(job: JobToRun, processes: JobProcesses, disk: DiskWatch, clock: Clock) {
    this.#job = job;
    this.#processes = processes;
    this.#clock = clock;
    this.#disk = disk;
  }

  /**
   * Resolves when all processes have ended, or with the limit that the job is over. Rejects with `OVERLOADED` if the machine runs out of
   * memory or disk space.
   */
  async untilEnded(shouldPause: () => boolean): Promise<string | undefined> {
    const end = new AbortController();
    const stop = (): void => end.abort();
    void this.#processes.ended.then(stop, stop);
    const { over } = this.#disk;
    const wake = AbortSignal.any([end.signal, over]);
    let lastMs = this.#clock.monotonicMs();
    for (;;) {
      await this.#clock.sleep(checkIntervalMs, wake).catch(() => undefined);
      if (end.signal.aborted) return this.#processes.ended;
      if (over.aborted) return diskReason(this.#job.diskBytes);
      this.#disk.measure();
      const elapsedMs = this.#clock.monotonicMs() - lastMs;
      lastMs += elapsedMs;
      const reason =
        (shouldPause() ? await this.#pause() : await this.#checkTime(elapsedMs)) ??
        (await this.#checkMemory());
      if (reason !== undefined) return reason;
    }
  }

  async #pause(): Promise<string | undefined> {
    this.#isPaused = true;
    this.#pauseTries = (await this.#processes.pause()) ? 0 : this.#pauseTries + 1;
    return this.#pauseTries > pauseTriesMax ? "it could not be paused" : undefined;
  }

  async #checkTime(elapsedMs: number): Promise<string | undefined> {
    if (this.#isPaused) await this.#processes.resume();
    else this.#ranMs += elapsedMs;
    this.#isPaused = false;
    const { timeoutMs } = this.#job;
    return this.#ranMs < timeoutMs ? undefined : timeReason(timeoutMs);
  }

  async #checkMemory(): Promise<string | undefined> {
    // macOS counts its caches as used
    if (isLinux && freemem() < totalmem() * reservedShare) {
      throw new CoterieError("OVERLOADED", "the machine is short of memory");
    }
    if (this.#processes.isMemoryLimited) return undefined;
    const { memoryBytes } = this.#job;
    const list = await this.#processes.list();
    const bytes = isLinux ? memoryOf(list, memoryBytes) : await residentBytesOf(list.pids);
    return bytes > memoryBytes ? memoryReason(memoryBytes) : undefined;
  }
}
