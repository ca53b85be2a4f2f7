/** Runs passes one at a time, with the user's requests between them, and rests until it is woken. */
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";

export class Loop {
  readonly #clock: Clock;
  readonly #stopped = new AbortController();
  readonly #requests: (() => Promise<void>)[] = [];
  #isWoken = false;
  /** The rest in progress. One that follows a failure is not ended by `wake`. */
  #rest: { readonly end: () => void; readonly isBackoff: boolean } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  get isBusy(): boolean {
    return this.#rest === undefined || this.#isWoken;
  }

  /** Resolves after `stop`. A `pass` that fails resolves with the delay before its retry, in ms. */
  async run(pass: () => Promise<number | undefined>): Promise<void> {
    while (!this.stopped.aborted) {
      this.#isWoken = false;
      for (const request of this.#requests.splice(0)) await request();
      const retryMs = await pass();
      await this.#clock.sleep(0);
      const hasWork = this.#requests.length > 0 || (this.#isWoken && retryMs === undefined);
      if (!hasWork && !this.stopped.aborted) await this.#restFor(retryMs);
    }
    for (const request of this.#requests.splice(0)) await request();
  }

  wake(): void {
    this.#isWoken = true;
    if (this.#rest?.isBackoff === false) this.#rest.end();
  }

  /** Asks for a pass without waiting for the delay after a failure. */
  wakeNow(): void {
    this.#isWoken = true;
    this.#rest?.end();
  }

  /** Runs the work just before the next pass. Rejects if the loop stops first. */
  request(work: () => Promise<void>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const { signal } = this.#stopped;
    if (signal.aborted) return Promise.reject(signal.reason);
    this.#requests.push(() =>
      (signal.aborted ? Promise.reject(signal.reason) : work()).then(resolve, reject),
    );
    this.wakeNow();
    return promise;
  }

  stop(): void {
    this.#stopped.abort(toCoterieError(new Error("the folder has stopped")));
    this.wakeNow();
  }

  async #restFor(retryMs: number | undefined): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = retryMs === undefined ? undefined : this.#clock.after(retryMs, resolve);
    this.#rest = { end: resolve, isBackoff: retryMs !== undefined };
    await promise;
    cancel?.();
    this.#rest = undefined;
  }
}
