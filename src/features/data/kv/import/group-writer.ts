import { type CoterieError, type ErrorCode, toCoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { Entry } from "../../../../state/format/entry.ts";
import type { WriteOptions } from "../../../../state/writes/local-writes.ts";
import { retryWhileOverloaded } from "../../import-steps.ts";
import type { ImportStats } from "./import-progress.ts";
import { kvLimits } from "../limits.ts";

export type WriteEntries = (
  entries: readonly Entry[],
  onWritten?: WriteOptions["onWritten"],
) => Promise<void>;

/** A write with the number and length of its line. */
export type ImportedWrite = {
  readonly line: number;
  readonly bytes: number;
  readonly entry: Entry;
};

/** Errors that concern a single write, not the others in its group. */
const singleWriteErrors: ReadonlySet<ErrorCode> = new Set(["BAD_KEY", "BAD_VALUE", "TOO_LARGE"]);

/**
 * Collects the writes of an import into groups, with a bounded number of groups in flight. A group is written when it is
 * full, or as soon as no other is in flight, so that a slow upload is not delayed (Nagle's algorithm, RFC 896).
 */
export class ImportBatcher {
  readonly #write: WriteEntries;
  readonly #clock: Clock;
  readonly #stats: ImportStats;
  /** With the keys of each group. */
  readonly #inFlight = new Map<Promise<void>, ReadonlySet<string>>();
  #group: ImportedWrite[] = [];
  #bytes = 0;

  constructor(write: WriteEntries, clock: Clock, stats: ImportStats) {
    this.#write = write;
    this.#clock = clock;
    this.#stats = stats;
  }

  /** True if the group is full: the caller must wait for `flush` before the next write. */
  add(write: ImportedWrite): boolean {
    this.#group.push(write);
    this.#bytes += write.bytes;
    return (
      this.#group.length >= kvLimits.importGroupOps || this.#bytes >= kvLimits.importGroupBytes
    );
  }

  /** Resolves when the group is in flight, which it is not while there are too many others, or one with the same key. */
  async flush(): Promise<void> {
    while (this.#mustWait()) await Promise.race(this.#inFlight.keys());
    this.#start();
  }

  /** An earlier write that is retried would overwrite a later one to the same key. */
  #mustWait(): boolean {
    const inFlight = [...this.#inFlight.values()];
    if (inFlight.length >= kvLimits.importGroupsInFlight) return true;
    return this.#group.some(({ entry }) => inFlight.some((keys) => keys.has(entry.key)));
  }

  /** To be called when no more writes are available at the moment. */
  flushIfIdle(): void {
    if (this.#inFlight.size === 0) this.#start();
  }

  /** Resolves when every write has succeeded or is counted as failed. */
  async finish(): Promise<void> {
    await this.flush();
    while (this.#inFlight.size > 0) await Promise.race(this.#inFlight.keys());
  }

  #start(): void {
    if (this.#group.length === 0) return;
    const writing = this.#writeGroup(this.#group).finally(() => {
      this.#inFlight.delete(writing);
      this.flushIfIdle();
    });
    this.#inFlight.set(writing, new Set(this.#group.map(({ entry }) => entry.key)));
    this.#group = [];
    this.#bytes = 0;
  }

  /** Never rejects. */
  async #writeGroup(writes: readonly ImportedWrite[]): Promise<void> {
    const left = new Set(writes.map(({ entry }) => entry));
    const writeRest = () => this.#write([...left], (entry) => left.delete(entry));
    try {
      await retryWhileOverloaded(this.#clock, writeRest);
      this.#stats.addWritten(writes.length);
    } catch (thrown) {
      const error: CoterieError = toCoterieError(thrown);
      const failed = writes.filter(({ entry }) => left.has(entry));
      this.#stats.addWritten(writes.length - failed.length);
      if (writes.length > 1 && singleWriteErrors.has(error.code)) {
        for (const write of failed) await this.#writeGroup([write]);
      } else {
        for (const { line } of failed) this.#stats.addFailed(line, error);
      }
    }
  }
}
