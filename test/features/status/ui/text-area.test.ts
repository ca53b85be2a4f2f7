/** The text area of the page, without a browser; `test/daemon/browser.slow.test.ts` has one. */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { hunksBetween } from "../../../../src/crdt/diff/text-diff.ts";
import {
  historyStepOf,
  movedPosition,
  SharedTextArea,
} from "../../../../src/features/status/ui/page/text-area.ts";

function openArea(initial: string) {
  const text = new Y.Doc().getText();
  text.insert(0, initial);
  const area = {
    value: "",
    selectionStart: 0,
    selectionEnd: 0,
    selectionDirection: "none" as const,
    scrollTop: 0,
    setSelectionRange(start: number, end: number) {
      area.selectionStart = start;
      area.selectionEnd = end;
    },
  };
  const shared = new SharedTextArea(area, text);
  shared.show(initial !== "");
  const type = (value: string, inputType = "insertText"): void => {
    area.value = value;
    shared.typed(inputType);
  };
  return { area, shared, text, type };
}

test("a word that is being composed is not disturbed, and changes of others appear after it", () => {
  const { area, shared, text, type } = openArea("one\n");
  shared.compose(true);
  type("one\nに");
  text.insert(0, "zero\n");
  shared.show(true);
  type("one\nにほ");
  expect(area.value).toBe("one\nにほ");
  shared.compose(false);
  expect([area.value, text.toJSON()]).toEqual(["zero\none\nにほ", "zero\none\nにほ"]);
});

test("the text of a deleted document stays, and the next input creates it again", () => {
  const { area, shared, text, type } = openArea("a plan");
  text.delete(0, 6);
  shared.show(false);
  expect([area.value, text.toJSON()]).toEqual(["a plan", ""]);
  type("a plan!");
  expect(text.toJSON()).toBe("a plan!");
});

test("a typed letter goes in at the cursor, and not after an equal letter", () => {
  const { area, text, type } = openArea("see the end");
  const deltas: unknown[] = [];
  text.observe(({ delta }) => deltas.push(delta));
  area.selectionEnd = 5;
  type("see tthe end");
  expect(deltas).toEqual([[{ retain: 4 }, { insert: "t" }]]);
});

test("an input that changes several places edits only the letters that differ", () => {
  const { area, text, type } = openArea("colour one, colour two");
  const deltas: unknown[] = [];
  text.observe(({ delta }) => deltas.push(delta));
  area.selectionEnd = 20;
  type("color one, color two", "insertReplacementText");
  expect(deltas).toEqual([[{ retain: 4 }, { delete: 1 }, { retain: 11 }, { delete: 1 }]]);
});

test("a pasted copy replaces whole values, even if it only adds a digit at the cursor", () => {
  const { area, text, type } = openArea("pay 450");
  const deltas: unknown[] = [];
  text.observe(({ delta }) => deltas.push(delta));
  area.selectionEnd = 8;
  type("pay 4500", "insertFromPaste");
  expect(deltas).toEqual([[{ retain: 3 }, { delete: 3 }, { insert: " 4500" }, { delete: 1 }]]);
});

test("a word that is being composed removes nothing that others insert meanwhile", () => {
  const { shared, text, type } = openArea("one two three");
  shared.compose(true);
  text.insert(8, "new ");
  text.insert(0, "zero ");
  shared.show(true);
  type("one に");
  expect(text.toJSON()).toBe("zero one にnew ");
});

test("undo and redo concern only the user's own typing, also after an edit of another member", () => {
  const { area, shared, text, type } = openArea("one\n");
  area.selectionEnd = 8;
  type("one\nmine");
  text.insert(0, "theirs\n");
  shared.show(true);
  const seen = (["undo", "undo", "redo"] as const).map((step) => {
    shared.revert(step);
    expect(text.toJSON()).toBe(area.value);
    return [area.value, area.selectionStart];
  });
  expect(seen).toEqual([
    ["theirs\none\n", 11],
    ["theirs\none\n", 11],
    ["theirs\none\nmine", 15],
  ]);
});

test.each([
  [{ ctrlKey: true }, "undo"],
  [{ metaKey: true }, "undo"],
  [{ metaKey: true, shiftKey: true, key: "Z" }, "redo"],
  [{ ctrlKey: true, key: "y" }, "redo"],
  [{ ctrlKey: true, key: "я" }, "undo"],
  [{ ctrlKey: true, key: "w" }, undefined],
  [{ ctrlKey: true, altKey: true, key: "ż" }, undefined],
  [{}, undefined],
])("the key at the place of Z, with %o, means %s", (keys, step) => {
  const plain = { ctrlKey: false, metaKey: false, altKey: false, shiftKey: false };
  expect(historyStepOf({ ...plain, key: "z", code: "KeyZ", ...keys })).toBe(step);
});

test("a new document gets each input once", () => {
  const { shared, text, type } = openArea("");
  type("a");
  shared.show(false);
  type("ab");
  expect(text.toJSON()).toBe("ab");
});

test("a document with other line breaks keeps them, and the cursor does not move while typing", () => {
  const { area, shared, text, type } = openArea("one\r\ntwo\r\n");
  expect(area.value).toBe("one\ntwo\n");
  area.selectionStart = 8;
  type("one\ntwo!\n");
  shared.show(true);
  expect([text.toJSON(), area.selectionStart]).toEqual(["one\r\ntwo!\r\n", 8]);
});

test.each([
  ["after an insertion", "one three", "one two three", 6, 10],
  ["after a removal", "one two three", "one three", 10, 6],
  ["between two changes", "a b c", "aaa b ccc", 3, 5],
  ["in text that is gone", "one two three", "one three", 6, 4],
  ["before all changes", "one two", "one two three", 2, 2],
])("the cursor stays in place %s", (_where, before, after, position, moved) => {
  expect(movedPosition(position, hunksBetween(before, after))).toBe(moved);
});
