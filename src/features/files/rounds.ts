import { toCoterieError } from "../../core/errors.ts";
import type { Log } from "../../core/ports.ts";

/** Runs background work on request, one round at a time. Requests during a round share the next one. */
export class Rounds {
  readonly #stopped = new AbortController();
  readonly #round: () => Promise<void>;
  #last: Promise<void> = Promise.resolve();
  #isQueued = false;

  /** A round that fails is logged with the message `failure`. */
  constructor(log: Log, failure: string, work: (signal: AbortSignal) => Promise<void>) {
    const { signal } = this.#stopped;
    this.#round = async () => {
      this.#isQueued = false;
      try {
        if (!signal.aborted) await work(signal);
      } catch (error) {
        const { code, message: reason } = toCoterieError(error);
        if (!signal.aborted) log.warn(failure, { code, reason });
      }
    };
  }

  /** Resolves at the end of a round that began after this call. */
  run(): Promise<void> {
    if (!this.#isQueued) this.#last = this.#last.then(this.#round);
    this.#isQueued = true;
    return this.#last;
  }

  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#last;
  }
}
