/** Whether the store takes writes, judging by the last one. It logs each change once. */
import type { CoterieError } from "../../core/errors.ts";
import type { Log, Metrics, Store } from "../../core/ports.ts";

type DiskStatusDeps = { readonly log: Log; readonly metrics: Metrics; readonly store: Store };

export class DiskStatus {
  readonly #deps: DiskStatusDeps;
  /** As of the last write. Only a full disk can be seen to recover without another one. */
  #disk: "writable" | "full" | "failing" = "writable";

  constructor(deps: DiskStatusDeps) {
    this.#deps = deps;
  }

  /** False if the disk is full, or the last write to the store failed for another reason. */
  get isWritable(): boolean {
    return this.#disk !== "failing" && this.#deps.store.spaceProblem?.() === undefined;
  }

  /** Call this after every write to the store. */
  onCommit(failure: CoterieError | undefined): void {
    const { log, metrics, store } = this.#deps;
    // A removal succeeds on a full disk too.
    const diskFull = store.spaceProblem?.();
    const error = failure ?? diskFull;
    if (error === undefined) {
      if (this.#disk !== "writable") log.info("the store is writable again");
      this.#disk = "writable";
    } else if (error.code.startsWith("STORE_")) {
      const { code, message: reason } = error;
      metrics.count(`store.${code.toLowerCase()}`);
      if (this.#disk === "writable" && code !== "STORE_LOST")
        log.error("the store is read-only", { code, reason });
      this.#disk = diskFull ? "full" : "failing";
    }
  }
}
