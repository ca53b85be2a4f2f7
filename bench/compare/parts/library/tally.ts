/** What a consumer has received of a job's items, which are numbered from 0. */
import { setTimeout as sleep } from "node:timers/promises";
import { nowMs } from "./work.ts";

export type Arrivals = {
  readonly lastAtMs: number;
  readonly missing: number;
  readonly repeated: number;
  /** Items that arrived after a later one. */
  readonly reordered: number;
};

/** After this silence, the remaining items count as lost. It allows for a repair by anti-entropy. */
const silenceMsMax = 30_000;

export class Tally {
  readonly #added = new Set<number>();
  readonly #deleted = new Set<number>();
  #highest = -1;
  #repeated = 0;
  #reordered = 0;
  #lastAtMs = 0;
  #failure: { readonly error: unknown } | undefined;

  add(index: number): void {
    if (this.#added.has(index)) this.#repeated++;
    else if (index < this.#highest) this.#reordered++;
    this.#added.add(index);
    this.#highest = Math.max(this.#highest, index);
    this.#lastAtMs = nowMs();
  }

  /** A counter's value stands for all additions up to it. */
  addUpTo(count: number): void {
    for (let index = this.#highest + 1; index < count; index++) this.add(index);
  }

  delete(index: number): void {
    this.#deleted.add(index);
    this.#lastAtMs = nowMs();
  }

  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  async until(change: "added" | "deleted", count: number): Promise<Arrivals> {
    const items = change === "added" ? this.#added : this.#deleted;
    const askedMs = nowMs();
    const isSilent = (): boolean => nowMs() - Math.max(askedMs, this.#lastAtMs) > silenceMsMax;
    while (items.size < count && !this.#failure && !isSilent()) await sleep(10);
    if (this.#failure) throw this.#failure.error;
    return {
      lastAtMs: this.#lastAtMs,
      missing: count - items.size,
      repeated: this.#repeated,
      reordered: this.#reordered,
    };
  }
}
