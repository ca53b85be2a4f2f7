/**
 * Keeps statements from the gate on disk until they are in the replicated state. After a restart in between, the node would otherwise
 * hold entries of an author whose grant nobody present has, and which its peers therefore refuse.
 */
import type { Store } from "../core/ports.ts";
import type { State } from "../state/state.ts";
import { rosterNamespace, statementEntry } from "../state/format/statements.ts";
import { keyRefOf, metaKey, prefixEnd } from "../state/storage/tables.ts";
import type { Statement } from "../trust/statement.ts";

const prefix = "learned/";

export function readLearned(store: Store): Uint8Array[] {
  const from = metaKey(prefix);
  return Array.from(store.range({ from, to: prefixEnd(from) }), ({ value }) => value);
}

/** Keeps those that the state lacks, and forgets the others. */
export function updateLearned(store: Store, state: State, statements: readonly Statement[]): void {
  for (const statement of statements) {
    const key = metaKey(prefix + statement.hash.toHex());
    const isLacking =
      [...state.live(keyRefOf(rosterNamespace, statementEntry(statement)))].length === 0;
    if (isLacking === (store.get(key) !== undefined)) continue;
    store.transaction((tx) => (isLacking ? tx.put(key, statement.encoded) : tx.remove(key)));
  }
}
