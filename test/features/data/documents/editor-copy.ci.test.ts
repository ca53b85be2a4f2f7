/** What becomes of an editor's unsent edits, case by case. `editor-stories.ci.test.ts` combines the cases at random. */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { limits } from "../../../../src/core/limits.ts";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { bySuite } from "../../../../harness/suite.ts";
import { Editor, Machine, worldsOfFile } from "./editing-machines.ts";

const newWorld = worldsOfFile();

/** Two members with an editor each. Ann has a snapshot from before the document. */
async function twoMembers(initial: string) {
  const world = newWorld();
  const [ann, bob] = [new Machine("ann", world), new Machine("bob", world)];
  const [hers, his] = [new Editor(ann), new Editor(bob)];
  /** Returns the text that all then have. */
  const meet = async (): Promise<string> => {
    for (const [editor, other] of [
      [hers, bob],
      [his, ann],
      [hers, bob],
      [his, ann],
    ] as const) {
      await editor.sync();
      editor.machine.takeFrom(other);
      await editor.sync();
    }
    const text = await ann.text();
    expect([hers.shown, his.shown, await bob.text()]).toEqual([text, text, text]);
    return text;
  };
  await ann.splice(0, 0, initial);
  await meet();
  return { world, ann, bob, hers, his, meet };
}

async function editorWithIdOf(other: Editor): Promise<Editor> {
  const twin = new Editor(other.machine);
  await twin.receive(other.copy.client);
  return twin;
}

test("words that two people insert in one clause during a restart stay where they were typed", async () => {
  const { ann, hers, his, meet } = await twoMembers("我们明天在办公室开会讨论预算。");
  hers.text.insert(4, "上午");
  hers.text.insert(14, "明年");
  his.text.insert(5, "三楼");
  his.text.insert(16, "问题");
  await his.sync();
  ann.restart();
  ann.takeFrom(his.machine);
  expect(await meet()).toBe("我们明天上午在三楼办公室开会讨论明年预算问题。");
});

test("equal edits of two people during a restart both count", async () => {
  const { ann, hers, his, meet } = await twoMembers("aaa\n");
  for (const [at, { text }] of [hers, his].entries()) {
    text.insert(4, "+1\n");
    text.delete(at, 1);
  }
  await his.sync();
  ann.restart();
  ann.takeFrom(his.machine);
  expect(await meet()).toBe("a\n+1\n+1\n");
});

test("an insertion stays on its side of deleted text", async () => {
  const { ann, hers, his, meet } = await twoMembers("(ab)");
  hers.text.delete(1, 2);
  hers.text.insert(1, "2");
  his.text.insert(2, "1");
  ann.restart();
  expect(await meet()).toBe("(12)");
});

test("a restart leaves the editor's cursor and undo history alone", async () => {
  const { ann, hers, his, meet } = await twoMembers("好好好好");
  const undo = new Y.UndoManager(hers.text);
  hers.text.insert(2, "好");
  const cursor = Y.createRelativePositionFromTypeIndex(hers.text, 3);
  his.text.insert(0, "好好");
  await his.sync();
  ann.restart();
  ann.takeFrom(his.machine);
  expect(await meet()).toBe("好".repeat(7));
  expect(Y.createAbsolutePositionFromRelativePosition(cursor, hers.text.doc!)?.index).toBe(5);
  undo.undo();
  expect(await meet()).toBe("好".repeat(6));
});

test("an edit whose reply was lost is recognized in a checkpoint, also after others deleted a part", async () => {
  const { ann, hers, meet } = await twoMembers("Monday:");
  for (let count = 0; count < documentLimits.docItemsKept - 2; count++) {
    hers.text.insert(hers.text.length, count === 0 ? " " : ".");
    await hers.sync();
  }
  hers.text.insert(8, "pay the rent");
  await hers.request()!.arrive();
  hers.text.insert(20, " now");
  await ann.splice(12, 4, "");
  expect(await ann.entries()).toBeLessThan(10);
  ann.restart();
  expect(await meet()).toMatch(/^Monday: pay rent now\.+$/);
});

test("a request that arrives after the editor has sent it again counts once", async () => {
  const { hers, meet } = await twoMembers("ac");
  hers.text.insert(1, "b");
  const late = hers.request()!;
  hers.text.insert(0, "_");
  hers.text.delete(0, 1);
  hers.disconnect();
  await hers.receive();
  const again = hers.request()!;
  expect([await late.arrive(), await again.arrive()]).toEqual([true, false]);
  again.answer();
  expect(await meet()).toBe("abc");
});

test("edits around text that a rollback has forgotten keep their place, and apply when it returns", async () => {
  const { ann, hers, meet } = await twoMembers("one four");
  ann.snapshot();
  hers.text.insert(4, "two three ");
  await meet();
  hers.text.delete(4, 4);
  hers.text.insert(3, ",");
  hers.text.insert(15, "!");
  for (let count = 0; count < 2; count++) {
    ann.rollBack();
    hers.disconnect();
    await hers.receive();
    expect(hers.shown).toBe("one, four!");
  }
  expect(await meet()).toBe("one, three four!");
});

test("deletions of forgotten text apply to each part as it returns", async () => {
  const { world, ann, bob, hers } = await twoMembers(".");
  const nas = new Machine("nas", world);
  ann.snapshot();
  for (const [typed, other] of [
    ["ab", bob],
    ["cd", nas],
  ] as const) {
    hers.text.insert(hers.text.length, typed);
    await hers.sync();
    other.takeFrom(ann);
  }
  hers.text.delete(2, 2);
  ann.rollBack();
  for (const [other, expected] of [
    [ann, "."],
    [bob, ".a"],
    [nas, ".ad"],
  ] as const) {
    ann.takeFrom(other);
    await hers.sync();
    expect([hers.shown, await ann.text()]).toEqual([expected, expected]);
  }
});

test("edits keep their positions in a rollback", async () => {
  const { ann, hers, meet } = await twoMembers("old.");
  ann.snapshot();
  await ann.splice(0, 3, "new");
  ann.restart();
  await meet();
  hers.text.insert(4, "+1");
  ann.rollBack();
  await ann.splice(4, 0, "+1");
  expect(await meet()).toBe("new.+1+1");
});

test("a rollback to before the document is not taken for its deletion", async () => {
  const { ann, hers, meet } = await twoMembers("the plan");
  hers.text.insert(8, "!");
  ann.rollBack();
  expect((await meet()).replace("!", "")).toBe("the plan");
  expect(hers.shown).toContain("!");
});

test("an unanswered edit that a rollback has forgotten counts once when it returns", async () => {
  const { ann, bob, hers, meet } = await twoMembers("()");
  ann.snapshot();
  hers.text.insert(1, "sent");
  await hers.request()!.arrive();
  bob.takeFrom(ann);
  hers.text.insert(5, " later");
  ann.rollBack();
  hers.text.observe(() => expect.unreachable("the editor's text has not changed"));
  expect(await meet()).toBe("(sent later)");
});

test("an unanswered edit that the editor has seen deleted does not return after a rollback", async () => {
  const { ann, bob, hers, meet } = await twoMembers("()");
  ann.snapshot();
  hers.text.insert(1, "sent");
  await hers.request()!.arrive();
  await ann.splice(1, 2, "");
  await hers.receive();
  bob.takeFrom(ann);
  ann.rollBack();
  expect(await meet()).toBe("(nt)");
});

test("an editor that splits a surrogate pair keeps its positions", async () => {
  const { ann, hers, his, meet } = await twoMembers("😀\n");
  hers.text.delete(1, 1);
  hers.text.insert(2, "+1");
  his.text.insert(3, "+1");
  await his.sync();
  ann.restart();
  ann.takeFrom(his.machine);
  expect(await meet()).toBe("\uFFFD\n+1+1");
  hers.text.insert(0, "\uD83D");
  await hers.sync();
  ann.restart();
  expect(await meet()).toBe("\uFFFD\uFFFD\n+1+1");
});

test("of two editors with one client id that type the same, the refused one repeats it", async () => {
  const { hers, meet } = await twoMembers(".");
  const twin = await editorWithIdOf(hers);
  for (const { text } of [hers, twin]) text.insert(0, "+1");
  const request = hers.request()!;
  await twin.sync();
  twin.text.delete(0, 1);
  await twin.sync();
  await hers.receive();
  await request.arrive();
  request.answer();
  expect((await meet()).replace("+1", "")).toBe("1.");
});

test.each(["stream", "whole document"])(
  "unsent text is not mistaken for what the %s brings under the same client id",
  async (road) => {
    const { hers, meet } = await twoMembers(".");
    const twin = await editorWithIdOf(hers);
    hers.text.insert(0, "mine");
    twin.text.insert(1, "abc");
    twin.text.delete(1, 1);
    await twin.sync();
    if (road !== "stream") hers.disconnect();
    await hers.receive();
    expect([hers.shown, hers.copy.client]).toEqual(
      road === "stream" ? ["mine.", 0] : ["mine.bc", twin.copy.client],
    );
    expect(await meet()).toBe("mine.bc");
  },
);

test.each(["another", "the same"])("the ids of a lost request can go to %s editor", async (who) => {
  const { hers, meet } = await twoMembers(".");
  const twin = await editorWithIdOf(hers);
  hers.text.insert(0, "mine");
  hers.request();
  for (const client of who === "another" ? [0] : [0, twin.copy.client]) {
    hers.disconnect();
    await hers.receive(client);
  }
  twin.text.insert(1, "other");
  await twin.sync();
  expect(await meet()).toBe("mine.other");
});

test.each([
  ["other text", 1, "x+"],
  ["the same text after another neighbour", 0, "+1"],
  ["a part of the text", 1, "+"],
])("a lost request is not mistaken for %s under the same client id", async (_name, at, typed) => {
  const { hers, meet } = await twoMembers("[]");
  const twin = await editorWithIdOf(hers);
  hers.text.insert(1, "+");
  hers.text.insert(2, "1");
  hers.request();
  twin.text.insert(at, typed);
  await twin.sync();
  hers.machine.restart();
  expect((await meet()).split("").toSorted()).toEqual(`[+1]${typed}`.split("").toSorted());
});

test.each([
  [1, "[+1+1.]"],
  [2, "[+1.+1]"],
])(
  "a lost request is not mistaken for the same text with one other neighbour (%i)",
  async (at, expected) => {
    const { ann, hers, meet } = await twoMembers("[]");
    hers.text.insert(1, "+1");
    hers.request();
    await ann.splice(1, 0, ".");
    const twin = await editorWithIdOf(hers);
    twin.text.insert(at, "+1");
    await twin.sync();
    expect(await meet()).toBe(expected);
  },
);

test("an unsent edit creates a deleted document again with its whole text", async () => {
  const { ann, hers, meet } = await twoMembers("a plan");
  hers.text.insert(6, "!");
  await ann.delete();
  expect(await meet()).toBe("a plan!");
});

test("a document that was written again under its old ids is merged as text", async () => {
  const { ann, hers, meet } = await twoMembers("first\none\ntwo\nthree\n");
  await ann.splice(0, 6, "");
  await hers.sync();
  hers.text.delete(8, 6);
  hers.text.insert(4, "mine\n");
  await ann.delete();
  await ann.splice(0, 0, "again\nfirst\none\ntwo\nthree\n");
  expect(await meet()).toBe("again\nfirst\none\nmine\ntwo\n");
});

test("an editor hides returns, and removes them from the document with its first edit", async () => {
  const ann = new Machine("ann", newWorld());
  const editor = new Editor(ann);
  await editor.sync();
  expect(editor.copy.exists).toBe(false);
  await ann.splice(0, 0, "a\r\nb\r\r");
  const late = new Editor(ann);
  await late.sync();
  late.text.format(0, 1, { bold: true });
  expect([late.shown, late.copy.exists, late.copy.hasUnsent]).toEqual(["a\nb\r\r", true, false]);
  await ann.splice(6, 0, "\n");
  await ann.splice(2, 0, "-");
  await late.receive();
  expect(late.shown).toBe("a\r-\nb\n");
  late.text.applyDelta([
    { retain: 5 },
    { insert: "(" },
    { insert: { image: "cat.png" } },
    { insert: ")" },
  ]);
  await late.sync();
  expect(await ann.text()).toBe("a\r-\nb(\uFFFC)\n");
});

test("a stream that misses the moment of a deletion is opened again", async () => {
  const { ann, hers } = await twoMembers("old");
  await ann.delete();
  await ann.splice(0, 0, "new text");
  await hers.receive();
  expect([hers.isConnected, hers.shown]).toEqual([false, "old"]);
  await hers.receive();
  expect(hers.shown).toBe("new text");
});

test("a large paste is sent in requests that the daemon accepts", async () => {
  const { hers, meet } = await twoMembers("()");
  const pasted = "字😀".repeat(50_000);
  hers.text.insert(1, pasted);
  expect(hers.request()!.update.length).toBeLessThan(limits.valueBytesMax);
  expect((await meet()) === `(${pasted})`).toBe(true);
});

test("edits of every line reach the daemon exactly, also if a restart finds them unsent", async () => {
  const lines = Array.from({ length: bySuite(3_000, 20_000) }, (_, row) => `${row}: colour 红\n`);
  const ann = new Machine("ann", newWorld());
  const editor = new Editor(ann);
  await editor.sync();
  editor.text.insert(0, lines.join(""));
  for (const [word, replacement] of [
    ["colour", "颜色"],
    ["\n", "\r\n"],
    ["\r", ""],
  ] as const) {
    await editor.sync();
    const [first, ...others] = editor.shown.split(word);
    const expected = [first, ...others].join(replacement);
    editor.text.applyDelta(
      [first!, ...others.slice(0, -1)].flatMap(({ length }) => {
        return [{ retain: length }, { delete: word.length }, { insert: replacement }];
      }),
    );
    await editor.request()!.arrive();
    ann.restart();
    await editor.sync();
    expect([editor.shown === expected, (await ann.text()) === expected]).toEqual([true, true]);
  }
});
