/**
 * Notices that notifications have stopped, whatever the cause: a scan or an audit finds a file that was written after the last of them,
 * although its directory was watched.
 */
import type { Clock } from "../../../../core/ports.ts";
import type { FileStat } from "../disk/file-system.ts";
import { folderLimits } from "../limits.ts";

/** A notification has arrived by this time. */
const deliveryMs = 1_000;

export class MissedChanges {
  readonly #clock: Clock;
  readonly #onMiss: () => void;
  /** Earlier changes are accounted for, in Unix ms. */
  #heardAt = Infinity;
  #missedMs = -Infinity;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, onMiss: () => void) {
    this.#clock = clock;
    this.#onMiss = onMiss;
  }

  /** New watches may be as deaf as the old ones, so they are not relied on until an hour has passed without a miss. */
  get areRecent(): boolean {
    return this.#clock.monotonicMs() - this.#missedMs < folderLimits.scanMs;
  }

  /** Call it for each notification, and when a directory gets its first watch. */
  onHeard(): void {
    this.#heardAt = this.#clock.wallMs();
  }

  /** Call it for a file that is new or has another size or time than its base. */
  onChanged({ ctimeMs }: FileStat): void {
    const isUnheard = (): boolean => ctimeMs > this.#heardAt && ctimeMs <= this.#clock.wallMs();
    if (!isUnheard()) return;
    this.#cancel ??= this.#clock.after(deliveryMs, () => {
      this.#cancel = undefined;
      if (!isUnheard()) return;
      const isFirst = !this.areRecent;
      this.#missedMs = this.#clock.monotonicMs();
      this.onHeard();
      if (isFirst) this.#onMiss();
    });
  }

  stop(): void {
    this.#cancel?.();
  }
}
