/** What both ways of writing a DAG to a path need: from the block store (extract.ts), and from other members (download/). */
import { CoterieError } from "../../../../core/errors.ts";
import { fileLimits } from "../limits.ts";

/** Refuses a huge DAG before the disk is full. */
export class SpaceBudget {
  #bytesLeft: number;

  constructor(bytes: number) {
    this.#bytesLeft = bytes;
  }

  /** Throws `STORE_FULL`. */
  take(bytes: number, path: string): void {
    this.#bytesLeft -= bytes;
    if (this.#bytesLeft >= 0) return;
    throw new CoterieError("STORE_FULL", `the disk has too little free space for ${path}`, {
      hint: "free disk space, or choose a path on another disk with -o",
    });
  }
}

/** Flushes some hundred paths at a time, since the first flush takes the others through the journal of the file system. */
export class Flushes {
  readonly #waiting: (() => Promise<void>)[] = [];

  async add(flush: () => Promise<void>): Promise<void> {
    this.#waiting.push(flush);
    if (this.#waiting.length >= fileLimits.extractFlushPaths) await this.settle();
  }

  async settle(): Promise<void> {
    await Promise.all(this.#waiting.splice(0).map((flush) => flush()));
  }
}
