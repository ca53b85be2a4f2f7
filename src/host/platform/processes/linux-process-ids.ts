/**
 * Narrows the search for the members of a tree. Linux hands out process ids in rising order, so all descendants of a process have ids
 * between its own and the latest one, until the numbers wrap around.
 */
import { readFileSync } from "node:fs";
import { unlessFailing } from "../../files.ts";

export type IdRange = { readonly first: number; readonly last: number };

type Counters = {
  /** The id that was handed out last. */
  readonly lastId: number;
  /** Processes and threads that were created since the boot. */
  readonly forks: number;
  /** The id at which the numbers wrap around. */
  readonly idsMax: number;
  readonly atMs: number;
};

/** Forks that fail use up ids without being counted, so the counters say nothing about a longer time. */
const blindMsMax = 1_000;
/** Between two readings, at most this share of all ids may be handed out. */
const stepShareMax = 1 / 16;

export class LaterIds {
  readonly #first: number;
  readonly #read: () => Counters;
  /** Undefined for good once the ids may have wrapped around. */
  #previous: Counters | undefined;

  /** The process must have just been started. */
  constructor(pid: number, read = readCounters) {
    this.#first = pid;
    this.#read = read;
    this.#previous = { ...read(), lastId: pid };
  }

  /** The ids that the process and its descendants can have, or undefined if they can have any. */
  range(): IdRange | undefined {
    if (this.#previous === undefined) return undefined;
    const now = this.#read();
    this.#previous = isSameLap(this.#previous, now) ? now : undefined;
    return this.#previous && { first: this.#first, last: now.lastId };
  }
}

/** False if a counter is missing, since it is NaN then. */
function isSameLap(before: Counters, now: Counters): boolean {
  const isSmall = (step: number): boolean => step >= 0 && step <= now.idsMax * stepShareMax;
  return (
    now.atMs - before.atMs <= blindMsMax &&
    isSmall(now.lastId - before.lastId) &&
    isSmall(now.forks - before.forks)
  );
}

function readCounters(): Counters {
  return {
    lastId: numberIn("/proc/sys/kernel/ns_last_pid", /^(\d+)/),
    // Emulations of Linux report 0.
    forks: numberIn("/proc/stat", /^processes ([1-9]\d*)/m),
    idsMax: numberIn("/proc/sys/kernel/pid_max", /^(\d+)/),
    atMs: performance.now(),
  };
}

function numberIn(path: string, pattern: RegExp): number {
  return Number(pattern.exec(unlessFailing(() => readFileSync(path, "utf8")) ?? "")?.[1]);
}
