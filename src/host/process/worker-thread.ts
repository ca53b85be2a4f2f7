/**
 * Runs requests in a worker thread with limits on memory and on the time of each request. A thread that exceeds a limit is
 * terminated and replaced. Requests are sent one at a time, so only the current one fails with it. State in the thread is lost;
 * `generation` shows this.
 */
import { Worker } from "node:worker_threads";
import { CoterieError, isErrorCode } from "../../core/errors.ts";
import { systemClock } from "../system.ts";
import { leaveDeletedDirectory } from "./start-directory.ts";
import { matchingScript } from "./spare-scripts.ts";

type WorkerThreadDeps = {
  readonly entry: URL;
  readonly heapMiBMax: number;
  /** Size of the young generation of V8's heap. */
  readonly youngMiBMax: number;
  readonly requestMsMax: number;
  readonly waitingMax: number;
  /** The thread ends after this long without a request, and the next request starts another. */
  readonly idleMs?: number;
};

/** The response of the thread. */
export type WorkerAnswer =
  | { readonly value: unknown }
  | { readonly error: { readonly code: string; readonly message: string; readonly hint?: string } };

type PendingRequest = {
  readonly request: unknown;
  readonly transfer: readonly ArrayBuffer[];
  readonly msMax: number;
  readonly resolve: (value: unknown) => void;
  readonly reject: (reason: CoterieError) => void;
};

export class WorkerThread {
  readonly #options: WorkerThreadDeps;
  #worker: Worker | undefined;
  #generation = 0;
  #queue: PendingRequest[] = [];
  #current: (PendingRequest & { readonly cancel: () => void }) | undefined;
  #cancelIdle: (() => void) | undefined;
  #stopped = false;

  constructor(options: WorkerThreadDeps) {
    this.#options = options;
  }

  /** Changes when the thread has been replaced. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * Rejects with the error of the thread, with `TIMEOUT` or `TOO_LARGE` over the limits of a request, `OVERLOADED` if too many
   * requests wait, or `SHUTTING_DOWN`. Buffers in `transfer` move to the thread.
   */
  ask(
    request: unknown,
    transfer: readonly ArrayBuffer[] = [],
    msMax = this.#options.requestMsMax,
  ): Promise<unknown> {
    if (this.#stopped) return Promise.reject(shuttingDownError());
    if (this.#queue.length >= this.#options.waitingMax) {
      const message = "too many requests are waiting for the worker thread";
      return Promise.reject(new CoterieError("OVERLOADED", message, { hint: "try again" }));
    }
    return new Promise((resolve, reject) => {
      this.#queue.push({ request, transfer, msMax, resolve, reject });
      this.#next();
    });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    for (const { reject } of this.#queue.splice(0)) reject(shuttingDownError());
    this.#finish()?.reject(shuttingDownError());
    await this.#terminate();
  }

  async #terminate(): Promise<void> {
    const worker = this.#worker;
    this.#cancelIdle?.();
    this.#worker = undefined;
    this.#generation++;
    await worker?.terminate();
  }

  #next(): void {
    if (this.#current !== undefined) return;
    const { idleMs } = this.#options;
    const waiting = this.#queue.shift();
    if (waiting === undefined) {
      if (idleMs) this.#cancelIdle = systemClock.after(idleMs, () => void this.#terminate());
      return;
    }
    this.#cancelIdle?.();
    const worker = (this.#worker ??= this.#start());
    const cancel = systemClock.after(waiting.msMax, () => {
      this.#lose(
        worker,
        new CoterieError("TIMEOUT", `not finished within ${waiting.msMax / 1000} s`),
      );
    });
    this.#current = { ...waiting, cancel };
    worker.ref();
    // eslint-disable-next-line unicorn/require-post-message-target-origin -- threads have no origin
    worker.postMessage(waiting.request, waiting.transfer);
  }

  #start(): Worker {
    const { entry, heapMiBMax, youngMiBMax } = this.#options;
    leaveDeletedDirectory();
    const worker = new Worker(matchingScript(entry), {
      resourceLimits: { maxOldGenerationSizeMb: heapMiBMax, maxYoungGenerationSizeMb: youngMiBMax },
    });
    worker.on("message", (answer: WorkerAnswer) => {
      if (worker === this.#worker) this.#answered(answer);
    });
    worker.on("error", (error: NodeJS.ErrnoException) => {
      const isMemory = error.code === "ERR_WORKER_OUT_OF_MEMORY";
      const reason = isMemory
        ? new CoterieError("TOO_LARGE", `this needs more than ${heapMiBMax} MiB of memory`)
        : new CoterieError("INTERNAL", `the worker thread failed: ${error.message}`);
      this.#lose(worker, reason);
    });
    worker.on("exit", () => {
      this.#lose(worker, new CoterieError("INTERNAL", "the worker thread ended"));
    });
    return worker;
  }

  #answered(answer: WorkerAnswer): void {
    const request = this.#finish();
    if ("value" in answer) request?.resolve(answer.value);
    else request?.reject(workerError(answer.error));
    this.#next();
  }

  #finish(): PendingRequest | undefined {
    const request = this.#current;
    this.#current = undefined;
    request?.cancel();
    this.#worker?.unref();
    return request;
  }

  #lose(worker: Worker, reason: CoterieError): void {
    if (worker !== this.#worker) return;
    void this.#terminate();
    this.#finish()?.reject(reason);
    this.#next();
  }
}

function workerError({ code, message, hint }: { code: string; message: string; hint?: string }) {
  const known = isErrorCode(code) ? code : "INTERNAL";
  return new CoterieError(known, message, hint === undefined ? {} : { hint });
}

function shuttingDownError(): CoterieError {
  return new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
}
