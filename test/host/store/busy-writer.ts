/** Checks that a store has all of its transactions, then adds more with many checkpoints. Prints how many are on disk, or the error. */
import assert from "node:assert";
import { toCoterieError } from "../../../src/core/errors.ts";
import { openStore } from "../../../src/host/store/store.ts";

const store = openStore(process.argv[2]!, { memtableBytes: 40_000, vacuumDelayMs: 1 });
const counter = Uint8Array.of(0);
const keyOf = (number: number) => Uint8Array.of(1, number % 200);
const valueOf = (number: number) => Buffer.alloc((number * 997) % 9_000, `${number},`);

let last = Number(Buffer.from(store.get(counter) ?? []).toString());
for (let number = Math.max(1, last - 199); number <= last; number++)
  assert(valueOf(number).equals(store.get(keyOf(number))!));
console.log(last);
for (const endMs = Date.now() + 60_000; Date.now() < endMs; await new Promise(setImmediate)) {
  try {
    store.transaction((tx) => {
      tx.put(keyOf(last + 1), valueOf(last + 1));
      tx.put(counter, Buffer.from(`${last + 1}`));
    });
    await store.flushed();
    console.log(++last);
  } catch (error) {
    console.log(toCoterieError(error).code);
  }
}
