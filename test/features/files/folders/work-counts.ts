/** Counts the work of simulated machines, which unlike their time is the same in every run. */
import type { Machine } from "../../../../sim/folders/machine.ts";
import type { StoreReader } from "../../../../src/core/ports.ts";

/** Calls of the file system, the names that they list, and the store's rows that are looked up or read. */
export type Work = { calls: number; names: number; rows: number };

/** Returns the work of each machine during `action`. */
export async function countWork(
  machines: readonly Machine[],
  action: () => Promise<unknown>,
): Promise<Work[]> {
  using undo = new DisposableStack();
  const counts = machines.map((machine) => {
    const work = { calls: 0, names: 0, rows: 0 };
    const { beforeCall, files, running, onStart } = machine;
    machine.beforeCall = (call, words) => {
      work.calls++;
      if (call === "list") work.names += files.find(words[0] as string)?.children.size ?? 0;
      beforeCall(call, words);
    };
    machine.onStart = (deps) => {
      undo.defer(countRows(deps.index.store, work));
      onStart(deps);
    };
    undo.defer(() => void Object.assign(machine, { beforeCall, onStart }));
    if (running !== undefined) undo.defer(countRows(running.index.store, work));
    return work;
  });
  await action();
  return counts;
}

/** Returns the function that ends the count. */
function countRows(store: StoreReader, work: Work): () => void {
  const get = store.get.bind(store);
  const range = store.range.bind(store);
  store.get = (key) => {
    work.rows++;
    return get(key);
  };
  store.range = function* (options) {
    work.rows++;
    for (const row of range(options)) {
      work.rows++;
      yield row;
    }
  };
  return () => void Object.assign(store, { get, range });
}

/** Describes each count that has grown by more than the factor. */
export function growth(small: readonly Work[], large: readonly Work[], factor: number): string[] {
  return small.flatMap((before, at) =>
    (["calls", "names", "rows"] as const)
      .filter((kind) => large[at]![kind] > before[kind] * factor)
      .map((kind) => `${kind} of machine ${at}: from ${before[kind]} to ${large[at]![kind]}`),
  );
}
