/** The thread that writes memtables to the database, and vacuums it. */
import { parentPort } from "node:worker_threads";
import type { WorkerAnswer } from "../process/worker-thread.ts";
import { Database } from "./database.ts";
import { Memtable } from "./memtable.ts";
import { storeError } from "./store-errors.ts";
import { checkHeld, type HeldFile } from "../disk/held-file.ts";

export type CheckpointRequest = {
  readonly file: HeldFile;
  readonly generation: number;
  readonly changes: Uint8Array<ArrayBuffer>;
  readonly inSteps: boolean;
};

export type VacuumRequest = { readonly vacuum: HeldFile; readonly inSteps: boolean };

/** A checkpoint writes in key order, so a larger cache would save it no reads or writes. */
const cacheKiB = 512;
/** glibc maps an allocation of this size by itself. It keeps smaller ones after they are freed. */
const mappedBytesMin = 32 * 1024 * 1024;

/** Moves the bytes out of a resizable buffer, which would make a checkpoint 40% slower. */
function toFixedLength(resizable: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  // Only the pages that are written take memory.
  const { buffer } = Buffer.allocUnsafeSlow(Math.max(resizable.length, mappedBytesMin));
  const fixed = new Uint8Array(buffer, 0, resizable.length);
  fixed.set(resizable);
  resizable.buffer.transfer(0);
  return fixed;
}

function vacuum({ vacuum: file, inSteps }: VacuumRequest): WorkerAnswer {
  try {
    checkHeld(file);
    if (inSteps) Database.vacuumInSteps(file.path);
    else Database.vacuum(file.path);
    return { value: null };
  } catch (error) {
    return { error: storeError(error, "cannot vacuum the store").toBody() };
  }
}

function checkpoint({ file, generation, changes, inSteps }: CheckpointRequest): WorkerAnswer {
  try {
    checkHeld(file);
    const decoded = Memtable.decode(generation, changes).changes();
    if (inSteps) return { value: Database.checkpointInSteps(file.path, generation, [...decoded]) };
    using database = new Database(file.path, cacheKiB);
    return { value: database.checkpoint(generation, decoded) };
  } catch (error) {
    return { error: storeError(error, "cannot write to the store").toBody() };
  }
}

parentPort?.on("message", (request: CheckpointRequest | VacuumRequest) => {
  if ("vacuum" in request) {
    parentPort?.postMessage(vacuum(request), []);
    return;
  }
  const changes = toFixedLength(request.changes);
  parentPort?.postMessage(checkpoint({ ...request, changes }), []);
  changes.buffer.transfer(0); // frees it now; an idle thread collects no garbage
});
