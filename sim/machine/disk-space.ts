/**
 * The free space of a simulated disk, which is unlimited until a story limits it. As in the real store, a written row takes space at once,
 * and a removed one frees it only at the next checkpoint, which needs room itself.
 */
import { CoterieError } from "../../src/core/errors.ts";
import { limits } from "../../src/core/limits.ts";
import type { Clock, TransactionOptions } from "../../src/core/ports.ts";

/** The reserve and its parts are this many times smaller than the real ones, so that a short story can use them up. */
const scale = 64;
export const reserveBytes = limits.storeHeadroomBytes / scale;
/** A checkpoint copies one journal at a time. */
const journalBytesMax = reserveBytes / 4;
const checkpointMs = 200;

type Rows = ReadonlyMap<string, Uint8Array | undefined>;

export class DiskSpace {
  #freeBytes = Infinity;
  /** What was written and removed since the last checkpoint. */
  #writtenBytes = 0;
  #removedBytes = 0;

  /** The free bytes beyond the reserve. */
  get spareBytes(): number {
    return Math.max(0, this.#freeBytes - reserveBytes);
  }

  /** Other files fill the disk up to this distance from the reserve. A negative one takes some of the reserve too. */
  leave(spareBytes: number): void {
    this.#freeBytes = reserveBytes + spareBytes;
  }

  /** Returns the error with which a transaction is refused now. */
  problem({ usesHeadroom, leavesBytes }: TransactionOptions = {}): CoterieError | undefined {
    const neededBytes = usesHeadroom ? 0 : (leavesBytes ?? limits.storeHeadroomBytes) / scale;
    if (this.#freeBytes >= neededBytes) return undefined;
    return new CoterieError("STORE_FULL", "the store refused a write: full");
  }

  /** `before` has the rows that a commit changes, as they were. */
  charge(before: Rows, after: Rows, clock: Clock): void {
    if (this.#freeBytes === Infinity) return;
    for (const [name, old] of before) {
      const value = after.get(name);
      const bytes = value ? name.length + value.length : 0;
      this.#freeBytes -= bytes;
      this.#writtenBytes += bytes;
      if (old) this.#removedBytes += name.length + old.length;
    }
    clock.after(checkpointMs, () => this.#checkpoint());
  }

  #checkpoint(): void {
    if (this.#freeBytes < Math.min(this.#writtenBytes, journalBytesMax)) return;
    this.#freeBytes += this.#removedBytes;
    this.#writtenBytes = this.#removedBytes = 0;
  }
}
