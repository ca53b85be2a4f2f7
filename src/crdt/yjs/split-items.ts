/** Splits the items of a Yjs text at given ids. */
import * as Y from "yjs";
import { splitsSurrogatePair } from "../splices.ts";
import type { IdRange } from "./text-runs.ts";

type Id = Pick<IdRange, "client" | "clock">;

/** Fewer splits are faster one by one. */
const splitsMin = 32;

/** Visits the items of a range, after splitting them at its ends. Yjs 13.6.0 exports no more direct way to split an item. */
export function forEachItem(
  transaction: Y.Transaction,
  { client, clock, length }: IdRange,
  visit: (item: Y.Item) => void = () => undefined,
): void {
  const range = Y.createDeleteSet();
  range.clients.set(client, [{ clock, len: length }]);
  Y.iterateDeletedStructs(transaction, range, (item) => visit(item as Y.Item));
}

/**
 * Prepares for edits at many ids, and changes no text. Yjs keeps a client's items in an array, and each split moves all later ones, so
 * an edit of every line would take quadratic time. This refills the array instead, and only ever splits its last item.
 */
export function splitItemsAt(transaction: Y.Transaction, ids: readonly Id[]): void {
  if (ids.length < splitsMin) return;
  const descending = ids.toSorted((a, b) => b.client - a.client || b.clock - a.clock);
  while (descending.length > 0) {
    const { client } = descending.at(-1)!;
    const items = transaction.doc.store.clients.get(client) ?? [];
    const isBefore = (end: number, id = descending.at(-1)): boolean =>
      id?.client === client && id.clock < end;
    for (const item of items.splice(0)) {
      items.push(item);
      const end = item.id.clock + item.length;
      while (isBefore(end)) {
        const { clock } = descending.pop()!;
        if (isBetweenCharacters(items.at(-1) as Y.Item, clock))
          forEachItem(transaction, { client, clock, length: end - clock });
      }
    }
    while (isBefore(Infinity)) descending.pop();
  }
}

function isBetweenCharacters({ id, content }: Y.Item, clock: number): boolean {
  return content instanceof Y.ContentString && !splitsSurrogatePair(content.str, clock - id.clock);
}
