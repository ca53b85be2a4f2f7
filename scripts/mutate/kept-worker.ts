/** A pool whose worker outlasts a run of Vitest. Loading `src` and warming it up takes several times as long as a typical test file. */
import { EventEmitter } from "node:events";
import {
  ForksPoolWorker,
  type PoolOptions,
  type PoolWorker,
  type WorkerRequest,
} from "vitest/node";

const kept = new Map<string, KeptWorker>();

export const keptPool = {
  name: "kept",
  createPoolWorker(options: PoolOptions): PoolWorker {
    const { name } = options.project;
    if (!kept.has(name)) kept.set(name, new KeptWorker(options));
    return kept.get(name)!;
  },
};

/** The next run gets a new worker. */
export async function endKeptWorkers(): Promise<void> {
  await Promise.all(Array.from(kept.values(), (worker) => worker.end()));
}

/** Answers Vitest's requests to stop, and to start again, in the place of its process. */
class KeptWorker implements PoolWorker {
  readonly name = "forks";
  readonly cacheFs = true;
  readonly #fork: ForksPoolWorker;
  readonly #project: string;
  readonly #events = new EventEmitter();
  #isSetUp = false;

  constructor(options: PoolOptions) {
    this.#fork = new ForksPoolWorker(options);
    this.#project = options.project.name;
  }

  on(event: string, listener: (value: unknown) => void): void {
    this.#events.on(event, listener);
  }

  off(event: string, listener: (value: unknown) => void): void {
    this.#events.off(event, listener);
  }

  deserialize(data: unknown): unknown {
    return data;
  }

  async start(): Promise<void> {
    if (this.#isSetUp) return;
    await this.#fork.start();
    this.#fork.on("message", (message) => this.#events.emit("message", message));
    // Writing to a worker that has died fails, and its exit is reported too.
    this.#fork.on("error", () => undefined);
    this.#fork.on("exit", (code) => {
      kept.delete(this.#project);
      this.#events.emit("exit", code);
    });
  }

  send(request: WorkerRequest): void {
    if (request.type === "stop") this.#answer("stopped");
    else if (request.type === "start" && this.#isSetUp) this.#answer("started");
    else this.#fork.send(request);
    this.#isSetUp = true;
  }

  async stop(): Promise<void> {
    this.#events.removeAllListeners();
  }

  end(): Promise<void> {
    return this.#fork.stop();
  }

  #answer(type: "started" | "stopped"): void {
    queueMicrotask(() => this.#events.emit("message", { type, __vitest_worker_response__: true }));
  }
}
