/**
 * Flushes a folder's whole file system, where that settles files (engine/hidden-edits.ts). It costs far less than thousands of single
 * flushes. Any later write changes a file's ctime, so a file with an earlier ctime has no dirty page.
 */
import type { Clock } from "../../../../core/ports.ts";
import { type FileStat, tickMs } from "./file-system.ts";
import type { Disk } from "./folder-disk.ts";

type Moment = { readonly wallMs: number; readonly monotonicMs: number };

export class WriteBack {
  readonly #clock: Clock;
  readonly #disk: Disk;
  /** When the last flush that succeeded had begun. */
  #flushed: Moment | undefined;
  #flushing: Promise<void> | undefined;
  #endedMs = -Infinity;

  constructor(clock: Clock, disk: Disk) {
    this.#clock = clock;
    this.#disk = disk;
  }

  /** The time since the last attempt ended; 0 during one. */
  get idleMs(): number {
    return this.#flushing ? 0 : this.#clock.monotonicMs() - this.#endedMs;
  }

  /** True if a file with this stat data is on the disk, and a hash that is taken from now on settles it. */
  covers(stat: FileStat): boolean {
    if (this.#flushed === undefined) return false;
    const ageMs = this.#clock.monotonicMs() - this.#flushed.monotonicMs;
    // If the clock was set back since, later writes have earlier times.
    const beganAt = Math.min(this.#flushed.wallMs, this.#clock.wallMs() - ageMs);
    this.#flushed = { ...this.#flushed, wallMs: beganAt };
    return stat.ctimeMs < beganAt - tickMs({ ...stat, mtimeMs: stat.ctimeMs });
  }

  /** Never rejects. After a failure, files are flushed and read one by one, which reports their errors. */
  flush(): Promise<void> {
    this.#flushing ??= Promise.allSettled([this.#flush()]).then(() => {
      this.#flushing = undefined;
      this.#endedMs = this.#clock.monotonicMs();
    });
    return this.#flushing;
  }

  async #flush(): Promise<void> {
    const began = { wallMs: this.#clock.wallMs(), monotonicMs: this.#clock.monotonicMs() };
    if (!(await this.#disk.showsWritesAfterFlush())) return;
    await this.#disk.flushAll();
    this.#flushed = began;
  }
}
