/** Checks histories in a thread, so that the command can show progress and handle Ctrl-C meanwhile. */
import { getHeapStatistics } from "node:v8";
import { entryUrl } from "../../../src/host/process/entry-url.ts";
import { WorkerThread } from "../../../src/host/process/worker-thread.ts";
import type { Checks } from "./check-worker.ts";

const quietMs = 2_000;
const progressEveryMs = 5_000;

export class CheckThread {
  readonly #onProgress: ((text: string) => void) | undefined;
  readonly #thread = new WorkerThread({
    entry: entryUrl("check-worker", import.meta.url),
    heapMiBMax: Math.floor(getHeapStatistics().heap_size_limit / 2 ** 20),
    youngMiBMax: 24,
    requestMsMax: 86_400_000,
    waitingMax: 1_000,
  });

  constructor(onProgress?: (text: string) => void) {
    this.#onProgress = onProgress;
  }

  /** Starts the thread early, which takes seconds on a busy machine. If that fails, the first check reports it. */
  async prepare(): Promise<void> {
    await this.#thread.ask({ name: "nothing", args: [] }).catch(() => undefined);
  }

  async run<Name extends keyof Checks>(
    name: Name,
    ...args: Parameters<Checks[Name]>
  ): Promise<ReturnType<Checks[Name]>> {
    const startedAt = performance.now();
    const showProgress = (): void => {
      const seconds = Math.round((performance.now() - startedAt) / 1_000);
      this.#onProgress?.(`still checking the history after ${seconds} s; Ctrl-C stops the check`);
      timer = setTimeout(showProgress, progressEveryMs);
    };
    let timer = setTimeout(showProgress, quietMs);
    try {
      return (await this.#thread.ask({ name, args })) as ReturnType<Checks[Name]>;
    } finally {
      clearTimeout(timer);
    }
  }

  /** A check that is under way rejects. */
  stop(): Promise<void> {
    return this.#thread.stop();
  }
}
