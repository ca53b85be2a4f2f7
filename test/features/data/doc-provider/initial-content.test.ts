import { expect, test } from "vitest";
import * as Y from "yjs";
import { createInitialContent } from "../../../../src/yjs.ts";

const cardsOf = (doc: Y.Doc) => doc.getMap<Y.Array<string>>("board").get("cards")!;
const copy = (from: Y.Doc, to: Y.Doc): void => Y.applyUpdate(to, Y.encodeStateAsUpdate(from));

function board(draft: Y.Doc): void {
  draft.getMap("board").set("cards", new Y.Array());
  draft.getText("title").insert(0, "Board");
}

test("members who create the same content apart have it once, with the edits of both", () => {
  const [ann, bob] = [new Y.Doc(), new Y.Doc()];
  for (const doc of [ann, bob]) expect(createInitialContent(doc, board)).toBe(true);
  cardsOf(ann).push(["ann"]);
  cardsOf(bob).push(["bob"]);
  copy(ann, bob);
  expect(cardsOf(bob).toArray().toSorted()).toEqual(["ann", "bob"]);
  expect(bob.getText("title").toJSON()).toBe("Board");
});

test("it yields to content that was created by ordinary edits", () => {
  const [ann, bob] = [new Y.Doc(), new Y.Doc()];
  ann.clientID = 2 ** 20;
  board(ann);
  cardsOf(ann).push(["ann"]);
  createInitialContent(bob, board);
  copy(ann, bob);
  expect(cardsOf(bob).toArray()).toEqual(["ann"]);
});

test("a later template fills only places that were never used", () => {
  const [old, doc] = [new Y.Doc(), new Y.Doc()];
  createInitialContent(old, board);
  old.getText("title").delete(0, 5);
  copy(old, doc);
  expect(createInitialContent(doc, (draft) => draft.getText("title").insert(0, "New"))).toBe(false);
  expect(createInitialContent(doc, (draft) => draft.getMap("board").set("cards", 1))).toBe(false);
  expect(createInitialContent(doc, (draft) => draft.getMap("board").set("size", 1))).toBe(true);
  expect(doc.getMap("board").toJSON()).toEqual({ cards: [], size: 1 });
});

test("content that differs each time is refused", () => {
  const doc = new Y.Doc();
  let id = 0;
  expect(() => createInitialContent(doc, (draft) => draft.getMap().set("id", id++))).toThrow(
    "the same each time",
  );
  expect(doc.getMap().size).toBe(0);
});
