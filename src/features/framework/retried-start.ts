/**
 * A part of a feature's start that can fail for a passing reason, such as a full disk, an unreadable file or a disk that is not mounted.
 * The daemon runs without that part, and tries again until it has started. An attempt that fails must leave nothing that the next one
 * would duplicate.
 */
import { BackgroundTask } from "../../core/background-task.ts";
import { type CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock, Log } from "../../core/ports.ts";

type RetriedStartDeps = { readonly clock: Clock; readonly log: Log };

type RetriedStartOptions = {
  /** What is missing meanwhile, for the log. */
  readonly failure: string;
  /** Of that log record; `error` by default. */
  readonly level?: "info" | "warn";
  readonly attempt: () => Promise<void>;
};

export const startRetryMs = 2_000;
/** The pause after a slow attempt, in multiples of its duration. */
const pauseFactor = 9;

export class RetriedStart {
  readonly #deps: RetriedStartDeps;
  readonly #options: RetriedStartOptions;
  readonly #task: BackgroundTask;
  #state: "new" | "started" | CoterieError = "new";

  constructor(deps: RetriedStartDeps, options: RetriedStartOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#task = new BackgroundTask(deps, {
      failure: options.failure,
      work: () => this.#attempt(),
    });
  }

  /** Why the latest attempt has failed. */
  get error(): CoterieError | undefined {
    return typeof this.#state === "string" ? undefined : this.#state;
  }

  /** Makes an attempt now, unless it has started. Never rejects. */
  async run(): Promise<void> {
    if (this.#state !== "started") await this.#task.run();
  }

  /** Resolves when no attempt is under way. */
  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #attempt(): Promise<void> {
    const { clock, log } = this.#deps;
    const { attempt, failure, level = "error" } = this.#options;
    if (this.#state === "started") return;
    const before = this.error;
    const beganMs = clock.monotonicMs();
    try {
      await attempt();
      this.#state = "started";
      if (before !== undefined) log.info("a fault of the start has passed", { was: failure });
    } catch (thrown) {
      const error = toCoterieError(thrown);
      this.#state = error;
      if (error.code !== before?.code)
        log[level](failure, { code: error.code, reason: error.message });
      this.#task.within(Math.max(startRetryMs, pauseFactor * (clock.monotonicMs() - beganMs)));
    }
  }
}
