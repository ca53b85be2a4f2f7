/** The thread that writes memtables to the database. */
import { parentPort } from "node:worker_threads";
import type { WorkerAnswer } from "../process/worker-thread.ts";
import { Database } from "./database.ts";
import { Memtable } from "./memtable.ts";
import { storeError } from "./store-errors.ts";

export type CheckpointRequest = {
  readonly path: string;
  readonly generation: number;
  readonly changes: Uint8Array<ArrayBuffer>;
};

function checkpoint({ path, generation, changes }: CheckpointRequest): WorkerAnswer {
  try {
    using database = new Database(path);
    database.checkpoint(generation, Memtable.decode(generation, changes).changes());
    return { value: generation };
  } catch (error) {
    return { error: storeError(error, "cannot write to the store").toBody() };
  }
}

parentPort?.on("message", (request: CheckpointRequest) => {
  // a checkpoint that reads the resizable buffer takes 40% longer
  const changes = new Uint8Array(request.changes.buffer.transferToFixedLength());
  parentPort?.postMessage(checkpoint({ ...request, changes }), []);
  changes.buffer.transfer(0); // frees it now; an idle thread collects no garbage
});
