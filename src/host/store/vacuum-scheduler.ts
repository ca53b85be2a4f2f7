/** Decides when a store returns its free pages to the file system. Design: docs/internals/store.md, "Releasing space". */
import { statfsSync } from "node:fs";
import { backoffDelayMs } from "../../core/backoff.ts";
import { CoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { freeBytesOn } from "../files.ts";
import { hostLimits } from "../limits.ts";
import { systemClock } from "../system.ts";
import type { DatabaseSpace } from "./database.ts";

/** A vacuum writes the rows to a temporary file, and from there to SQLite's log, which adds a header to each page. */
const diskBytesPerUsedByte = 2.1;

/** Stores take turns: they share the disk's free space, a thread, and SQLite's temporary directory. */
let queue = Promise.resolve();

type VacuumSchedulerDeps = {
  readonly file: string;
  readonly delayMs: number;
  /** As expected after the next checkpoint; undefined once the store is closing or has failed. */
  readonly space: () => DatabaseSpace | undefined;
  readonly shrink: () => Promise<void>;
  readonly onError: (thrown: unknown) => void;
};

export class VacuumScheduler {
  readonly #deps: VacuumSchedulerDeps;
  #cancel: (() => void) | undefined;
  #failures = 0;

  constructor(deps: VacuumSchedulerDeps) {
    this.#deps = deps;
  }

  /** Call it when space may have become free. */
  schedule(): void {
    const delayMs = backoffDelayMs(this.#failures, this.#deps.delayMs, hostLimits.vacuumRetryMsMax);
    this.#cancel ??= systemClock.after(delayMs, () => {
      queue = queue.then(() => this.#run());
    });
  }

  cancel(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  /** The kind of vacuum that is due, if any. Throws `STORE_FULL` if it would fill the disk or stop writes. */
  due(): "rewrite" | "steps" | undefined {
    const space = this.#deps.space();
    if (space === undefined || space.freeBytes < hostLimits.vacuumFreeBytesMin) return undefined;
    const available = freeBytesOn(statfsSync(this.#deps.file));
    if (space.freeBytes < space.totalBytes * hostLimits.vacuumFreeShareMin)
      return space.shrinksInSteps && available < limits.storeHeadroomBytes ? "steps" : undefined;
    const needed = roomAwaited(space, available);
    if (needed === undefined) return "rewrite";
    if (space.shrinksInSteps) return "steps";
    const neededMiB = Math.ceil(needed / 2 ** 20);
    throw new CoterieError("STORE_FULL", `a vacuum needs ${neededMiB} MiB of free disk space`);
  }

  /** See `Store.bytesNeededToShrink`. */
  bytesNeeded(): number | undefined {
    const space = this.#deps.space();
    if (space === undefined || space.shrinksInSteps) return undefined;
    return roomAwaited(space, freeBytesOn(statfsSync(this.#deps.file)));
  }

  async #run(): Promise<void> {
    this.#cancel = undefined;
    try {
      if (this.due() !== undefined) await this.#deps.shrink();
      this.#failures = 0;
    } catch (thrown) {
      this.#deps.onError(thrown);
      this.#failures++;
      this.cancel();
      this.schedule();
    }
  }
}

/** The free disk space that a rewrite needs, or undefined if it fits now. */
function roomAwaited(space: DatabaseSpace, available: number): number | undefined {
  // Once writes have stopped, a rewrite within the headroom may let them resume.
  const reserved = available < limits.storeHeadroomBytes ? 0 : limits.storeHeadroomBytes;
  const needed = diskBytesPerUsedByte * (space.totalBytes - space.freeBytes);
  return available - reserved >= needed ? undefined : needed + limits.storeHeadroomBytes;
}
