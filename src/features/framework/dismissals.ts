/** Remembers which warnings the user has dismissed, where their evidence, such as a damaged database, must stay as it is. */
import type { Store } from "../../core/ports.ts";
import { metaKey } from "../../state/storage/tables.ts";
import type { Dismissal, Problem } from "./problem.ts";

/** A mark names one event, such as `dismissed-repairs/1/damaged-<time>.db`, so that the next event warns again. */
export function isDismissed(store: Store, mark: string): boolean {
  return store.get(metaKey(mark)) !== undefined;
}

export function dismissalOf(store: Store, name: string, marks: readonly string[]): Dismissal {
  const end = async (): Promise<void> => {
    store.transaction((tx) => {
      for (const mark of marks) tx.put(metaKey(mark), Uint8Array.of(1));
    });
    await store.flushed();
  };
  return { name, end };
}

/** Returns the problem with its dismissal, or nothing once all its events are dismissed. */
export function untilDismissed(
  store: Store,
  name: string,
  marks: readonly string[],
  problem: Problem,
): Problem[] {
  if (marks.every((mark) => isDismissed(store, mark))) return [];
  return [{ ...problem, dismissal: dismissalOf(store, name, marks) }];
}
