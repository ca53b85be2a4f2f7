import { expect, test, vi } from "vitest";
import * as Y from "yjs";
import { limits } from "../../../../src/core/limits.ts";
import { DocumentLog } from "../../../../src/features/data/documents/document-log.ts";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { YjsText } from "../../../../src/features/data/documents/yjs-text.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { mergeClasses } from "../../../../src/state/format/entry.ts";
import { docClientId, docDelete, docKeyRef } from "../../../../src/crdt/text.ts";
import {
  makeBatch,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
  writerBytesOf,
} from "../../../../harness/state.ts";
import { codedError } from "../../../support/coded-error.ts";
import { deliver, docNode, type DocNodeFixture } from "./document-node.ts";
import { letter, updateOf } from "./sample-updates.ts";
import { slowTest } from "../../../../harness/suite.ts";

const ns = "default";
const key = "notes";

const text = async ({ documents }: DocNodeFixture): Promise<string | undefined> =>
  (await documents.get(ns, key))?.text;

const insert = ({ documents }: DocNodeFixture, at: number, what: string) =>
  documents.edit(ns, key, { splices: [{ at, remove: 0, insert: what }] });

const rows = ({ state }: DocNodeFixture) => [...state.live(docKeyRef(ns, key))];

/** An item of any writer with any body, at a stamp. */
function alien(node: DocNodeFixture, writer: string, body: Uint8Array, ms = wallMs + 5): void {
  const entry = { class: mergeClasses.appendOnly, type: "doc", key, body };
  const batch = makeBatch({ writer: testWriter(writer), entries: [entry], stamp: stampOf(ms) });
  expect(node.state.ingest(batch.bundle(), somePeer, wallMs).applied).toBe(1);
}

test("edits made apart on two nodes are in the text of both", async () => {
  const [a, b] = [docNode("a"), docNode("b")];
  await insert(a, 0, "one three");
  deliver(a, b);
  await insert(a, 3, " two");
  await insert(b, 9, " four");
  deliver(a, b);
  deliver(b, a);
  expect(await text(a)).toBe("one two three four");
  expect(await text(b)).toBe("one two three four");
});

test("edits that wait for one another are one item, and each is answered as its own", async () => {
  const node = docNode("a");
  await insert(node, 0, "0");
  const before = rows(node).length;
  const edits = await Promise.allSettled([
    insert(node, 1, "1"),
    insert(node, 99, "beyond the end"),
    insert(node, 2, "2"),
    insert(node, 3, "3"),
  ]);
  expect(edits.map(({ status }) => status)).toEqual([
    "fulfilled",
    "rejected",
    "fulfilled",
    "fulfilled",
  ]);
  expect(await text(node)).toBe("0123");
  // none that waits is written before the first of them, so two at most
  expect(rows(node).length - before).toBeLessThanOrEqual(2);
});

test("an item that comes late takes its place in the order", async () => {
  const node = docNode("here");
  await insert(node, 0, "mine");
  expect(await text(node)).toBe("mine");
  const client = docClientId(writerBytesOf(testWriter("other")), key);
  alien(node, "other", updateOf(client, letter("theirs ", 0, undefined, undefined)), wallMs - 10);
  const both = await text(node);
  expect(both).toContain("mine");
  expect(both).toContain("theirs");
});

test("what is not its writer's text counts as refused and changes nothing", async () => {
  const node = docNode("here");
  await insert(node, 0, "mine");
  const stolen = docClientId(node.state.author.writer, key);
  alien(node, "thief", updateOf(stolen, letter("stolen", 4, undefined, undefined)));
  alien(node, "noise", Uint8Array.of(1, 2, 3), wallMs + 6);
  expect(await node.documents.get(ns, key)).toMatchObject({ text: "mine", refused: 2, partly: 0 });
  await insert(node, 4, "!");
  expect(await text(node)).toBe("mine!");
});

slowTest("many items become few, with the same text, and edits go on", async () => {
  const [a, b] = [docNode("a"), docNode("b")];
  const count = documentLimits.docItemsKept + 10;
  for (let at = 0; at < count; at++) await insert(a, at, String(at % 10));
  const whole = await text(a);
  expect(whole).toHaveLength(count);
  expect(rows(a).length).toBeLessThan(20);
  expect(a.metrics.read()["doc.checkpoints"]).toBe(1);
  deliver(a, b);
  expect(await text(b)).toBe(whole);
  await insert(b, 0, ">");
  deliver(b, a);
  await insert(a, count + 1, "<");
  expect(await text(a)).toBe(`>${whole}<`);
});

test("a deleted document is gone, on others too, and can be written again", async () => {
  const [a, b] = [docNode("a"), docNode("b")];
  await insert(a, 0, "old");
  deliver(a, b);
  await a.documents.delete(ns, key);
  await insert(b, 3, " and lost");
  deliver(a, b);
  deliver(b, a);
  expect([await text(a), await text(b)]).toEqual([undefined, undefined]);
  await insert(b, 0, "new");
  deliver(b, a);
  expect([await text(a), await text(b)]).toEqual(["new", "new"]);
  expect((await a.documents.list(ns, { prefix: "", limit: 10 })).items).toMatchObject([{ key }]);
});

test("an edit whose document is deleted while it is written is made in the new one, or refused", async () => {
  const [a, b] = [docNode("a"), docNode("b")];
  await insert(a, 0, "old");
  deliver(a, b);
  await b.documents.delete(ns, key);
  const write = a.write;
  a.write = (namespace, writes) => {
    deliver(b, a);
    return write(namespace, writes);
  };
  await insert(a, 0, "new");
  expect(await text(a)).toBe("new");
});

test("after a write that failed nothing of it is in the text, and the next edit is whole", async () => {
  const [a, b] = [docNode("a"), docNode("b")];
  await insert(a, 0, "kept");
  const { write } = a;
  a.write = () => Promise.reject(new Error("the disk is full"));
  await expect(insert(a, 4, " lost")).rejects.toThrow("the disk is full");
  a.write = write;
  expect(await text(a)).toBe("kept");
  await insert(a, 4, "!");
  deliver(a, b);
  expect(await text(b)).toBe("kept!");
});

/** A program with a Yjs document of its own, as the API describes it. */
async function openEditor({ documents }: DocNodeFixture, kept?: number) {
  const doc = new Y.Doc();
  const { client, update } = await documents.state(ns, key, kept);
  Y.applyUpdate(doc, update);
  doc.clientID = client;
  const typed: Uint8Array[] = [];
  doc.on("update", (made: Uint8Array) => void typed.push(made));
  return {
    client,
    insert(at: number, what: string) {
      doc.getText("text").insert(at, what);
      return documents.edit(ns, key, { update: typed.splice(0)[0]! });
    },
  };
}

slowTest("several editors and commands of one node write the same document at once", async () => {
  const [node, other] = [docNode("a"), docNode("b")];
  await insert(node, 0, "hello");
  const [one, two] = [await openEditor(node), await openEditor(node)];
  await one.insert(5, ", world");
  await insert(node, 0, "> ");
  await two.insert(0, "two ");
  await one.insert(0, "one ");
  const both = await text(node);
  for (const part of ["> ", "two ", "one ", "hello, world"]) expect(both).toContain(part);
  // enough for checkpoints, of the texts of both
  for (let at = 0; at < documentLimits.docItemsKept; at++)
    await (at % 3 === 0 ? one : two).insert(0, "x");
  expect(node.metrics.read()["doc.checkpoints"]).toBeGreaterThan(0);
  deliver(node, other);
  expect(await text(other)).toBe(await text(node));
  expect((await other.documents.get(ns, key))?.refused).toBe(0);
});

test("an editor whose update was refused goes on as the error says", async () => {
  const node = docNode("a");
  await insert(node, 0, "hello");
  const first = await openEditor(node);
  const same = await openEditor(node, first.client);
  expect(same.client).toBe(first.client);
  await first.insert(0, "1 ");
  const { hint } = await codedError(() => same.insert(0, "2 "), "CONFLICT");
  expect(hint).toContain("new Yjs document");
  await (await openEditor(node)).insert(0, "2 ");
  expect(await text(node)).toBe("2 1 hello");
});

/** A file becomes the document, or gives it its changes. */
const merge = ({ documents }: DocNodeFixture, base: string, mine: string) =>
  documents.edit(ns, key, { base, text: mine });

slowTest.each([
  ["a short file", "one\ntwo\n"],
  ["a long file", "the same line \u{1f600} again\n".repeat(5_000)],
])("%s that becomes a document on both sides of a partition is there once", async (_what, file) => {
  const [a, b, c] = [docNode("a"), docNode("b"), docNode("c")];
  await merge(a, "", file);
  await merge(b, "", file);
  await merge(b, file, `${file}added by b\n`);
  deliver(b, a, c);
  deliver(a, b, c);
  for (const node of [a, b, c]) expect(await text(node)).toBe(`${file}added by b\n`);
  await insert(a, 0, "> ");
  deliver(a, c);
  expect(await text(c)).toBe(`> ${file}added by b\n`);
});

test("a file that is converted to CRLF while another member deletes a line leaves no lone CR", async () => {
  const [a, b] = [docNode("a"), docNode("b")];
  await merge(a, "", "one\ntwo\nthree\n");
  deliver(a, b);
  await merge(a, "one\ntwo\nthree\n", "one\r\ntwo\r\nthree\r\n");
  await merge(b, "one\ntwo\nthree\n", "one\nthree, edited\n");
  deliver(a, b);
  deliver(b, a);
  for (const node of [a, b]) expect(await text(node)).toBe("one\nthree, edited\n");
  // an editor may insert them all the same
  await insert(a, 3, "\r");
  expect((await merge(a, "one\nthree, edited\n", "three, edited\n")).text).toBe("three, edited\n");
});

test("a thread that is lost is replaced, and its documents with it", async () => {
  const node = docNode("a");
  await insert(node, 0, "safe");
  const [lost] = await Promise.allSettled([node.thread.ask({ kind: "no such request", doc: 1n })]);
  expect(lost.status).toBe("fulfilled");
  await node.thread.ask({ kind: "forget", doc: `${ns}\0${key}` });
  // the thread no longer has what we believe it has
  await insert(node, 4, "!").catch(() => undefined);
  expect(await text(node)).toMatch(/^safe!?$/);
});

slowTest("documents beyond those kept in memory are read anew", async () => {
  const node = docNode("a");
  const count = documentLimits.docsInMemoryMax + 3;
  for (let n = 0; n < count; n++) {
    await node.documents.edit(ns, `doc-${n}`, {
      splices: [{ at: 0, remove: 0, insert: String(n) }],
    });
  }
  expect(await node.documents.get(ns, "doc-0")).toMatchObject({ text: "0" });
  await node.documents.edit(ns, "doc-0", { splices: [{ at: 1, remove: 0, insert: "!" }] });
  expect(await node.documents.get(ns, "doc-0")).toMatchObject({ text: "0!" });
  const first = await node.documents.list(ns, { prefix: "doc-1", limit: 3 });
  expect(first.items.map((item) => item.key)).toEqual(["doc-1", "doc-10", "doc-11"]);
  const rest = await node.documents.list(ns, { prefix: "doc-1", after: first.next!, limit: 100 });
  expect(rest.items[0]?.key).toBe("doc-12");
  expect(rest.next).toBeUndefined();
});

slowTest("a document of very many entries is read in slices, and at once only so far", async () => {
  const node = docNode("here");
  const writer = testWriter("flood");
  const client = docClientId(writerBytesOf(writer), key);
  const entries = Array.from({ length: 100 }, (_, clock) => {
    const update = updateOf(client, letter("x", clock, undefined, undefined));
    return { class: mergeClasses.appendOnly, type: "doc", key, body: update };
  });
  node.state.ingest(makeBatch({ writer, entries }).bundle(), somePeer, wallMs);
  let nowMs = 0;
  let rests = 0;
  const clock = {
    ...systemClock,
    monotonicMs: () => ++nowMs,
    sleep: async () => void rests++,
  };
  const log = await DocumentLog.open(node.state, clock, docKeyRef(ns, key));
  expect(log.view(node.state.author.writer)).toMatchObject({ entries: 100, exists: true });
  expect(rests).toBeGreaterThan(10);
  expect(await text(node)).toBe("x".repeat(100));
});

slowTest("a document that is too large to read is listed with the others", async () => {
  const node = docNode("a");
  await insert(node, 0, "short");
  const update = new Uint8Array(limits.valueBytesMax);
  const { docBytesMax, docFullnessReadMax } = documentLimits;
  const count = Math.ceil((docFullnessReadMax * docBytesMax) / update.length);
  for (let n = 0; n < count; n++) alien(node, "other", update, wallMs + n);
  await codedError(() => node.documents.get(ns, key), "TOO_LARGE");
  await node.documents.edit(ns, "other", { splices: [{ at: 0, remove: 0, insert: "x" }] });
  const { items } = await node.documents.list(ns, { limit: 10, prefix: "" });
  expect(items).toMatchObject([
    { key, entries: count + 1, writers: 2 },
    { key: "other", entries: 1, writers: 1 },
  ]);
  expect(items[0]?.bytes).toBeGreaterThan(documentLimits.docBytesMax);
});

test("a document that changes while it is read in slices is read as of one moment", async () => {
  const node = docNode("a");
  for (let at = 0; at < 30; at++) await insert(node, at, "x");
  let nowMs = 0;
  let writes = 0;
  const clock = {
    ...systemClock,
    monotonicMs: () => (nowMs += 3),
    // others delete the document and write it anew, again and again
    sleep: async () => {
      if (++writes > 12) return;
      await node.write(ns, [docDelete(key)]);
      const client = docClientId(node.state.author.writer, key);
      const entry = { class: mergeClasses.appendOnly, type: "doc", key };
      const { stamp } = rows(node)[0]!;
      const update = updateOf(client, letter("y", 0, undefined, undefined));
      await node.write(ns, [{ ...entry, epoch: stamp, body: update }]);
    },
  };
  const log = await DocumentLog.open(node.state, clock, docKeyRef(ns, key));
  const { pieces } = log.view(node.state.author.writer);
  expect(new Set([pieces.length, rows(node).length - 1])).toEqual(new Set([1]));
});

test("Yjs says nothing on the daemon's output", async () => {
  const said = vi.spyOn(console, "log").mockReturnValue(undefined);
  const view = new YjsText();
  const updates = view.edit(5, [{ at: 0, remove: 0, insert: "a" }]);
  const other = new YjsText();
  other.edit(5, [{ at: 0, remove: 0, insert: "b" }]);
  other.apply(updates.map((update) => ({ client: 5, update })));
  const longer = view.edit(5, [{ at: 1, remove: 0, insert: "b" }]);
  other.apply(longer.map((update) => ({ client: 5, update })));
  other.applyOwn(5, view.edit(5, [{ at: 2, remove: 0, insert: "c" }])[0]!);
  expect(said).not.toHaveBeenCalled();
});
