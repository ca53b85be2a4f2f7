import type { HeldFile } from "../disk/held-file.ts";
import { entryUrl } from "../process/entry-url.ts";
import { WorkerThread } from "../process/worker-thread.ts";
import type { CheckpointRequest, VacuumRequest } from "./checkpoint-worker.ts";

/** A thread takes about 20 MB, so all stores share one idle thread, and it exists only while much is written. */
let idle: WorkerThread | undefined;

/** Returns the thread that was idle before. */
function swapIdle(thread?: WorkerThread): WorkerThread | undefined {
  const previous = idle;
  idle = thread;
  return previous;
}

function createThread(): WorkerThread {
  return new WorkerThread({
    entry: entryUrl("checkpoint-worker", import.meta.url),
    heapMiBMax: 256,
    youngMiBMax: 3,
    requestMsMax: 600_000,
    waitingMax: 1,
    // V8 pools the pages of an ended thread, so it has to end before `HeapShrinker` frees those.
    idleMs: 3_000,
  });
}

/** Writes memtables to a database without blocking the event loop, one checkpoint at a time. It never waits for another store. */
export class CheckpointThread {
  readonly #file: HeldFile;
  #busy: WorkerThread | undefined;

  constructor(file: HeldFile) {
    this.#file = file;
  }

  /** Takes `changes` over. Resolves with the generation that the database then has. */
  write(generation: number, changes: Uint8Array<ArrayBuffer>, inSteps = false): Promise<number> {
    return this.#ask({ file: this.#file, generation, changes, inSteps }, [changes.buffer]);
  }

  vacuum(inSteps: boolean): Promise<void> {
    return this.#ask({ vacuum: this.#file, inSteps }, []);
  }

  async #ask<T>(request: CheckpointRequest | VacuumRequest, transfer: ArrayBuffer[]): Promise<T> {
    const thread = (this.#busy = swapIdle() ?? createThread());
    try {
      return (await thread.ask(request, transfer)) as T;
    } finally {
      if (this.#busy === thread) void swapIdle(thread)?.stop(); // otherwise it was stopped
      this.#busy = undefined;
    }
  }

  /** Also stops the idle thread, so that none outlives the last store. */
  async stop(): Promise<void> {
    const thread = this.#busy;
    this.#busy = undefined;
    await Promise.all([thread?.stop(), swapIdle()?.stop()]);
  }
}
