/** The thread that writes memtables to the database, and vacuums it. */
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

export type VacuumRequest = { readonly vacuum: string };

function vacuum(path: string): WorkerAnswer {
  try {
    Database.vacuum(path);
    return { value: null };
  } catch (error) {
    return { error: storeError(error, "cannot vacuum the store").toBody() };
  }
}

function checkpoint({ path, generation, changes }: CheckpointRequest): WorkerAnswer {
  try {
    using database = new Database(path);
    database.checkpoint(generation, Memtable.decode(generation, changes).changes());
    return { value: generation };
  } catch (error) {
    return { error: storeError(error, "cannot write to the store").toBody() };
  }
}

parentPort?.on("message", (request: CheckpointRequest | VacuumRequest) => {
  if ("vacuum" in request) {
    parentPort?.postMessage(vacuum(request.vacuum), []);
    return;
  }
  // a checkpoint that reads the resizable buffer takes 40% longer
  const changes = new Uint8Array(request.changes.buffer.transferToFixedLength());
  parentPort?.postMessage(checkpoint({ ...request, changes }), []);
  changes.buffer.transfer(0); // frees it now; an idle thread collects no garbage
});
