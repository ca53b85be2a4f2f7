/**
 * Holds the postponed checks against their promise, by leaving something for each check to find: an edit that changes no stat data for
 * the scrub, and an expired file in history for the pruning. Each must be found within an hour of uptime, of which a restart takes a
 * minute; within five minutes of a start; and at once after a crash.
 */
import { historyDirectory } from "../../src/features/files/folders/disk/folder-disk.ts";
import { folderLimits } from "../../src/features/files/folders/limits.ts";
import { bytesId } from "../../src/features/files/folders/model/content.ts";
import type { Time } from "../engine/virtual-clock.ts";
import type { Findings } from "./findings.ts";
import type { Machine } from "./machine.ts";
import { idOf } from "./removals.ts";
import { save } from "./user.ts";

type Exit = "stop" | "kill" | "power";

/** They take turns, since a file that has just changed is read again without a scrub. Nothing else may change them. */
export const baitFiles = { "bait 0": "000000", "bait 1": "000000" };

/** How long a check may take. */
const workMs = 8_000;
/** The engine looks each minute whether a pruning is due. */
const tickMs = 60_000;

type Bait = {
  readonly check: "scrub" | "pruning";
  /** Returns a test of whether the bait was found. */
  lay(): () => boolean;
  isFound: () => boolean;
  dueMs: number;
  /** The reason for `dueMs`. */
  when: string;
};

export class HourlyChecks {
  readonly #machine: Machine;
  readonly #time: Time;
  readonly #findings: Findings;
  readonly #baits: Bait[] = [];
  #startedMs = 0;
  #edits = 0;

  constructor(machine: Machine, time: Time, findings: Findings) {
    this.#machine = machine;
    this.#time = time;
    this.#findings = findings;
    this.#add("pruning", () => this.#layExpiredFile());
    if (!machine.files.showsWritesAfterFlush()) this.#add("scrub", () => this.#layHiddenEdit());
  }

  /** When the first check is due, in the world's time. */
  get dueMs(): number {
    return Math.min(...this.#baits.map(({ dueMs }) => dueMs));
  }

  /** Call it often while the machine runs. */
  poll(): void {
    const { nowMs } = this.#time;
    for (const bait of this.#baits) {
      const { check, dueMs, when } = bait;
      const waitsForTick = check === "pruning" && dueMs > this.#startedMs - workMs;
      const lastMs = Math.max(dueMs, this.#startedMs) + workMs + (waitsForTick ? tickMs : 0);
      if (bait.isFound()) {
        this.#findings.count(`${check}s awaited ${when}`);
        Object.assign(bait, { isFound: bait.lay(), ...this.#nextHour() });
      } else if (nowMs > lastMs)
        this.#findings.violations.add(`8: ${this.#machine.name}: the ${check} is late ${when}`);
    }
  }

  /** Call it at a start. `exitMs` is when the last process ended. */
  onStart(exit: Exit, exitMs: number): void {
    const { postponedMsMax, restartCountsMs } = folderLimits;
    const { nowMs } = this.#time;
    for (const bait of this.#baits) {
      const leftMs = Math.min(bait.dueMs - exitMs - restartCountsMs, postponedMsMax);
      bait.dueMs = exit === "stop" ? nowMs + leftMs : -Infinity;
      bait.when = exit === "stop" ? "after a stop" : "after a crash";
    }
    this.#startedMs = nowMs;
  }

  #add(check: Bait["check"], lay: Bait["lay"]): void {
    this.#baits.push({ check, lay, isFound: lay(), ...this.#nextHour() });
  }

  #nextHour(): Pick<Bait, "dueMs" | "when"> {
    return { dueMs: this.#time.nowMs + folderLimits.scanMs, when: "without a restart" };
  }

  #layExpiredFile(): () => boolean {
    const path = `${historyDirectory}/${Date.UTC(2020, 0)}-0-expired`;
    save(this.#machine, path, "expired");
    return () => this.#machine.files.find(path) === undefined;
  }

  #layHiddenEdit(): () => boolean {
    const machine = this.#machine;
    const path = `bait ${++this.#edits % 2}`;
    const data = `${this.#edits}`.padStart(6, "0");
    machine.files.writeMapped(machine.files.find(path)!, data);
    return () => bytesId(machine.running!.index.base(path)!.content) === idOf(data);
  }
}
