import { expect, test } from "vitest";
import * as Y from "yjs";
import { splitItemsAt } from "../../src/crdt/yjs/split-items.ts";
import { itemsOf } from "../../src/crdt/yjs/text-runs.ts";

test("items are split at all the ids that exist, but not within a character", () => {
  const doc = new Y.Doc();
  const text = doc.getText();
  for (const clientID of [3, 5, 3]) {
    doc.clientID = clientID;
    text.insert(text.length, "a😀".repeat(10));
  }
  const ids = [5, 4, 3].flatMap((client) => {
    return Array.from({ length: 70 }, (_, clock) => ({ client, clock }));
  });
  doc.transact((transaction) => {
    splitItemsAt(transaction, ids);
    const parts = itemsOf(text).map(({ content }) => content.getContent().join(""));
    expect(parts).toEqual(Array.from("a😀".repeat(30)));
  });
  expect(itemsOf(text)).toHaveLength(3);
});
