/**
 * Reads the whole store, slowly and again and again, so that damage is found before the data is needed: the store checks each
 * row that is read, and fails if one is damaged.
 */
import { toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Store } from "../../core/ports.ts";
import { stateLimits } from "../limits.ts";
import { keyAfter } from "./tables.ts";

const firstKey = new Uint8Array(1);
const lastKey = Uint8Array.of(0xff);

type ScrubberDeps = { readonly store: Store; readonly clock: Clock; readonly log: Log };

export class Scrubber {
  readonly #deps: ScrubberDeps;
  #next: Uint8Array = firstKey;
  #cancel: (() => void) | undefined;

  constructor(deps: ScrubberDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#after(stateLimits.scrubIntervalMs); // the store was checked when it was opened
  }

  stop(): void {
    this.#cancel?.();
  }

  #after(delayMs: number): void {
    this.#cancel = this.#deps.clock.after(delayMs, () => this.#read());
  }

  #read(): void {
    let bytes = 0;
    try {
      for (const { key, value } of this.#deps.store.range({ from: this.#next, to: lastKey })) {
        this.#next = keyAfter(key);
        bytes += key.length + value.length;
        if (bytes > stateLimits.scrubBytes) return this.#after(stateLimits.scrubPauseMs);
      }
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      this.#deps.log.error("could not check the store", { code, reason });
    }
    this.#next = firstKey;
    this.#after(stateLimits.scrubIntervalMs);
  }
}
