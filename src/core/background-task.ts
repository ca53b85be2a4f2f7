/**
 * Runs asynchronous work on request. For synchronous work, an `Alarm` is enough.
 *
 *  1. Runs never overlap, and never begin inside the call that requests them.
 *  2. A run serves all requests made before it began. Requests during a run share the next one.
 *  3. A run that fails is logged, unless the task has stopped. Later runs are not affected.
 *  4. No run begins after `stop`.
 */
import { toCoterieError } from "./errors.ts";
import type { Clock, Log } from "./ports.ts";

type TaskDeps = { readonly clock: Clock; readonly log: Log };

type TaskOptions = {
  /** The warning to log when `work` fails. */
  readonly failure: string;
  /** The longest pause after a run. Without it, the task runs only on request. */
  readonly repeatMs?: number;
  /** It may call `run` and `stop`, but must not await them, since they wait for it. */
  readonly work: (signal: AbortSignal) => Promise<void>;
};

export class BackgroundTask {
  readonly #deps: TaskDeps;
  readonly #options: TaskOptions;
  readonly #stopped = new AbortController();
  readonly signal: AbortSignal = this.#stopped.signal;
  /** The state of the latest run, which ends with `#last`. */
  #state: "queued" | "running" | "ended" = "ended";
  #last: Promise<void> = Promise.resolve();
  #dueMs = Infinity;
  #notBeforeMs = -Infinity;
  #cancelTimer: (() => void) | undefined;

  constructor(deps: TaskDeps, options: TaskOptions) {
    this.#deps = deps;
    this.#options = options;
  }

  /** Whether a run is in progress or due. */
  get isBusy(): boolean {
    return this.#state !== "ended" || this.#dueMs <= this.#deps.clock.monotonicMs();
  }

  /** Requests a run after this delay, unless one begins earlier. */
  within(delayMs: number): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs + delayMs >= this.#dueMs) return;
    this.#dueMs = nowMs + delayMs;
    this.#setTimer(nowMs);
  }

  /** Lets `work` request a retry after this delay. Only `run` can start one earlier. */
  backOff(delayMs: number): void {
    this.#notBeforeMs = this.#deps.clock.monotonicMs() + delayMs;
    this.within(delayMs);
  }

  /** Resolves after a run that began after this call, or once the task has stopped. Never rejects. */
  run(): Promise<void> {
    this.#cancelTimer?.();
    if (this.#state !== "queued") this.#last = this.#last.then(() => this.#runOnce());
    this.#state = "queued";
    return this.#last;
  }

  /** Aborts `signal`, drops all requests, and resolves when the run in progress has ended. */
  stop(reason?: Error): Promise<void> {
    this.#stopped.abort(reason);
    this.#cancelTimer?.();
    return this.#last;
  }

  #setTimer(nowMs: number): void {
    if (this.#state !== "ended" || this.#dueMs === Infinity || this.signal.aborted) return;
    const delayMs = Math.max(nowMs, this.#dueMs, this.#notBeforeMs) - nowMs;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => void this.run());
  }

  async #runOnce(): Promise<void> {
    const { failure, repeatMs = Infinity, work } = this.#options;
    this.#state = "running";
    this.#dueMs = Infinity;
    this.#notBeforeMs = -Infinity;
    try {
      if (!this.signal.aborted) await work(this.signal);
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      if (!this.signal.aborted) this.#deps.log.warn(failure, { code, reason });
    }
    this.within(repeatMs);
    if (this.#state === "running") this.#state = "ended";
    this.#setTimer(this.#deps.clock.monotonicMs());
  }
}
