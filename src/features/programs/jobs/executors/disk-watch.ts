/** Finds out whether a job has written too much to disk, where the kernel does not limit it. */
import type { Clock } from "../../../../core/ports.ts";
import type { JobToRun } from "./executor.ts";
import { openFolders } from "./job-folder.ts";
import type { JobProcesses } from "./job-processes.ts";
import {
  deletedFilesSize,
  fileBytesMin,
  folderSize,
  leastFolderSize,
  roomOnDisk,
  smallFolderSize,
} from "./usage.ts";

/** A measurement takes at most one part in this many of the time. */
const restPerWork = 10;
const intervalMs = 500;

/**
 * A job is over its limit if its files are too large, or if there are too many of them. Counting takes a quarter of the time, so it finds a
 * job that only creates files while the sizes are still added up.
 */
export class DiskWatch {
  readonly #job: JobToRun;
  readonly #processes: JobProcesses;
  readonly #count: Measurement;
  readonly #size: Measurement;
  readonly #bytesFreeAtStart: number;
  readonly #over = new AbortController();

  /** Throws `OVERLOADED` if the disk is nearly full. */
  constructor(job: JobToRun, processes: JobProcesses, clock: Clock) {
    this.#job = job;
    this.#processes = processes;
    const { folder, diskBytes } = job;
    const measurement = (measure: () => Promise<number>): Measurement =>
      new Measurement({ clock, limit: diskBytes, measure, onOver: () => this.#over.abort() });
    this.#count = measurement(() => leastFolderSize(folder, diskBytes));
    this.#size = measurement(() => this.#measureSize());
    this.#bytesFreeAtStart = roomOnDisk(folder).bytes;
  }

  /** Aborts when the job is found to be over its limit. */
  get over(): AbortSignal {
    return this.#over.signal;
  }

  /** Starts the measurements that are due. Throws the error of an earlier one, and `OVERLOADED` if the disk is nearly full. */
  measure(): void {
    const { bytes, files } = roomOnDisk(this.#job.folder);
    this.#count.startIfDue(files * fileBytesMin);
    this.#size.startIfDue(bytes);
  }

  /** True if a job that has ended is over its limit. Also opens folders that it has closed to their owner. */
  async isOverAtEnd(): Promise<boolean> {
    const { folder, diskBytes } = this.#job;
    const bytes = smallFolderSize(folder);
    if (bytes !== undefined) return bytes > diskBytes;
    let size = await folderSize(folder, diskBytes);
    if (!size.isComplete) {
      await openFolders(folder);
      size = await folderSize(folder, diskBytes);
    }
    return size.bytes > diskBytes;
  }

  async #measureSize(): Promise<number> {
    const { folder, diskBytes } = this.#job;
    const processes = await this.#processes.list();
    const files = await folderSize(folder, diskBytes);
    const deleted = deletedFilesSize(processes);
    if (files.isComplete && deleted.isComplete) return files.bytes + deleted.bytes;
    return files.bytes + this.#bytesFreeAtStart - roomOnDisk(folder).bytes;
  }
}

type MeasurementDeps = {
  readonly clock: Clock;
  /** Bytes that the job may write. */
  readonly limit: number;
  /** Resolves with the bytes that it has written at least. */
  readonly measure: () => Promise<number>;
  readonly onOver: () => void;
};

/** Repeats a measurement from time to time, and at once if the room on the disk has shrunk by more than the job may still write. */
class Measurement {
  readonly #deps: MeasurementDeps;
  #isRunning = false;
  #error: unknown;
  /** The last result, and the room then. */
  #bytes = 0;
  #room = 0;
  #nextMs = 0;

  constructor(deps: MeasurementDeps) {
    this.#deps = deps;
  }

  /** Throws the error of the last measurement. */
  startIfDue(room: number): void {
    if (this.#error !== undefined) throw this.#error;
    const { clock, limit } = this.#deps;
    const hasShrunk = this.#room - room > limit - this.#bytes;
    const isDue = hasShrunk || clock.monotonicMs() >= this.#nextMs;
    if (isDue && !this.#isRunning) void this.#run(room);
  }

  async #run(room: number): Promise<void> {
    const { clock, limit, measure, onOver } = this.#deps;
    this.#isRunning = true;
    const startMs = clock.monotonicMs();
    try {
      this.#bytes = await measure();
      if (this.#bytes > limit) onOver();
    } catch (error) {
      this.#error = error;
    }
    const tookMs = clock.monotonicMs() - startMs;
    this.#nextMs = startMs + Math.max(intervalMs, tookMs * restPerWork);
    this.#room = room;
    this.#isRunning = false;
  }
}
