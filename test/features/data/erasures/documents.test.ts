/** The undo of documents. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { Coverage } from "../../../../src/features/data/documents/coverage.ts";
import { encodeEntry } from "../../../../src/state/format/entry.ts";
import { originOf } from "../../../../src/state/format/extensions.ts";
import { docCheckpoint, docDelete, docKeyRef, piecesOf } from "../../../../src/crdt/text.ts";
import { replaceText } from "../../../../src/features/data/documents/replace-text.ts";
import { YjsText } from "../../../../src/features/data/documents/yjs-text.ts";
import { somePeer } from "../../../../harness/state.ts";
import { meet, ns } from "../../../crdt/writing-node.ts";
import { Member, members } from "./member.ts";

const appending = (line: string) => (text: string) => `${text}${line}\n`;

async function sharing(text: string): Promise<[Member, Member, Member]> {
  const all = members();
  await all[0].edit(() => text);
  meet(...all);
  return all;
}

async function importText(member: Member, text: string): Promise<void> {
  const replacement = { key: "k", base: await member.text(), text, isNewer: () => true };
  await replaceText(
    member.place("doc"),
    member.documents,
    replacement,
    new AbortController().signal,
  );
}

function compact(member: Member): void {
  const writer = member.state.author.runWriter.bytes;
  const pieces = [...member.state.live(docKeyRef(ns, "k"), { rows: "items", writer })].flatMap(
    piecesOf,
  );
  const range = { from: pieces[0]!.stamp, to: pieces.at(-1)!.stamp };
  member.write(docCheckpoint("k", { epoch: 0n, writer }, range, pieces));
}

test("members that undo apart, each with another part of the unseen edits, get every line once", async () => {
  const [ann, bob, cat] = await sharing("a\n");
  await bob.edit((text) => `b\n${text}`);
  cat.take(bob);
  await bob.edit((text) => `c\n${text}`);
  await ann.deleteDocument();
  for (const each of [bob, cat]) each.take(ann);
  expect([await bob.undo("doc", { dryRun: true }), await bob.text()]).toMatchObject([
    { action: "restore", content: "6 characters: c\nb\na\n" },
    undefined,
  ]);
  for (const each of [ann, bob, cat])
    expect(await each.undo("doc")).toMatchObject({ action: "restore" });
  await ann.edit(appending("later"));
  meet(ann, bob, cat);
  expect([await ann.text(), bob.holds]).toEqual(["c\nb\na\nlater\n", 0]);
  await ann.edit((text) => text.replace("b\n", ""));
  bob.take(ann);
  expect(await bob.undo("doc", { dryRun: true })).toMatchObject({ action: "none" });
  expect([await bob.undo("doc"), await bob.text()]).toMatchObject([
    { action: "none" },
    "c\na\nlater\n",
  ]);
});

test.each([
  ["has undone its deletion", "none"],
  ["has not", "restore"],
])("an unseen edit that the eraser had made too adds nothing, if that %s", async (_, action) => {
  const [ann, bob] = await sharing("a\nb\n");
  for (const each of [ann, bob]) await each.edit(() => "a\n");
  await ann.deleteDocument();
  if (action === "none") await ann.undo("doc");
  bob.take(ann);
  expect([await bob.undo("doc"), await bob.text()]).toMatchObject([{ action }, "a\n"]);
});

test("an undo that continues another, and one made apart, add the remaining edit once", async () => {
  const [ann, bob, cat] = await sharing("a\n");
  const dan = new Member("dan");
  await bob.edit(appending("b"));
  cat.take(bob);
  await bob.edit(appending("c"));
  for (const other of [ann, bob]) dan.take(other);
  await ann.deleteDocument();
  for (const each of [bob, cat, dan]) each.take(ann);
  await cat.undo("doc");
  bob.take(cat);
  for (const each of [bob, dan])
    expect(await each.undo("doc")).toMatchObject({ action: "restore" });
  meet(bob, cat, dan);
  expect(await bob.text()).toBe("a\nb\nc\n");
});

test("a deletion by 0.9.0 is undone once, although only one member had compacted the edits", async () => {
  const [ann, bob] = await sharing("a\n");
  await ann.edit(appending("b"));
  bob.take(ann);
  compact(ann);
  ann.bundles.pop();
  ann.write(docDelete("k"));
  bob.take(ann);
  for (const each of [ann, bob]) await each.undo("doc");
  meet(ann, bob);
  expect(await ann.text()).toBe("a\nb\n");
});

test("an undo whose last entry has not arrived is recognized by its text", async () => {
  const [ann, bob] = await sharing("a\n");
  await ann.deleteDocument();
  await ann.undo("doc");
  ann.bundles.pop();
  await ann.edit(appending("later"));
  bob.take(ann);
  expect(await bob.undo("doc")).toMatchObject({ action: "none" });
  expect([await bob.undo("doc"), await bob.text()]).toEqual([
    expect.not.objectContaining({ left: expect.anything() }),
    "a\nlater\n",
  ]);
  expect(await bob.undo("doc")).toMatchObject({ action: "none" });
});

test("a member that lacks edits of the eraser has to insist, and one that has them adds them later", async () => {
  const [ann, bob, cat] = await sharing("a\n\nz\n");
  await ann.edit((text) => `ann\n${text}`);
  await ann.deleteDocument();
  await bob.edit(appending("bob"));
  bob.take(ann);
  cat.state.ingest(ann.bundles.at(-1)!, somePeer, cat.nowMs);
  expect(await cat.undo("doc")).toMatchObject({
    action: "none",
    left: expect.stringContaining("undo it there first"),
  });
  await cat.undo("doc", { replace: true, dryRun: true });
  expect(cat.bundles).toEqual([]);
  await cat.undo("doc", { replace: true });
  bob.take(cat);
  await bob.undo("doc");
  expect(await bob.text()).toBe("ann\na\n\nz\nbob\n");
});

test("a new text stays, and so does the hold, until the user insists", async () => {
  const [ann, bob] = await sharing("old\n");
  await bob.edit(appending("unseen"));
  await ann.deleteDocument();
  await ann.edit(() => "new\n");
  bob.take(ann);
  const written = bob.bundles.length;
  expect([await bob.undo("doc"), bob.holds, bob.bundles.length]).toMatchObject([
    { left: "the document has a new text" },
    1,
    written,
  ]);
  await bob.undo("doc", { replace: true });
  expect([await bob.text(), await bob.undo("doc"), bob.holds]).toMatchObject([
    "old\nunseen\n",
    { isUndone: true },
    0,
  ]);
  const [to, deletion] = await bob.stamps("doc");
  await bob.undo("doc", { to: to! });
  expect([await bob.text(), await bob.undo("doc", { to: deletion! })]).toMatchObject([
    "new\n",
    { action: "none", left: "the document has a new text" },
  ]);
});

test("edits that conflict with later ones are left, after those that merge", async () => {
  const lines = Array.from({ length: 12 }, (_, at) => `line number ${at} of the list\n`);
  const [ann, bob] = await sharing(`top\n\n${lines.join("")}`);
  // Bob lacks this edit, so his own can only be merged as text.
  await ann.edit((text) => `${text}gone\n`);
  await bob.edit((text) => `first\n${text}`);
  await bob.edit((text) => text.replace("number 3 ", "number three "));
  await ann.deleteDocument();
  bob.state.ingest(ann.bundles.at(-1)!, somePeer, bob.nowMs);
  await ann.undo("doc");
  await ann.edit(() => `top\n\n${lines.toReversed().join("")}`);
  bob.take(ann);
  const left = "later edits conflict with the erased ones";
  expect([await bob.undo("doc"), await bob.undo("doc"), bob.holds]).toMatchObject([
    { action: "restore", left },
    { action: "none", left },
    1,
  ]);
  const written = bob.bundles.length;
  await bob.undo("doc");
  expect(bob.bundles).toHaveLength(written);
  expect(await bob.text()).toBe(`first\ntop\n\n${lines.toReversed().join("")}`);
});

test("a checkpoint that spans seen and unseen edits is not guessed at", async () => {
  const [ann, bob] = await sharing("a\n");
  await bob.edit(appending("seen"));
  ann.take(bob);
  await bob.edit(appending("unseen"));
  compact(bob);
  await ann.deleteDocument();
  bob.take(ann);
  expect((await bob.undo("doc")).left).toContain("undo it there first");
  await ann.undo("doc");
  bob.take(ann);
  expect([(await bob.undo("doc")).left, await bob.text()]).toEqual([
    expect.stringContaining("cannot tell"),
    "a\nseen\n",
  ]);
});

test("edits of many runs are recognized", async () => {
  const [ann, bob] = await sharing("0\n");
  for (let run = 1; run < 8; run++) {
    ann.state.author.runWriter.onReceived(ann.state.author.runWriter.bytes);
    await ann.edit(appending(`${run}`));
  }
  bob.take(ann);
  await ann.deleteDocument();
  bob.take(ann);
  for (const each of [ann, bob]) await each.undo("doc");
  meet(ann, bob);
  expect([await ann.text(), await ann.undo("doc", { dryRun: true })]).toMatchObject([
    "0\n1\n2\n3\n4\n5\n6\n7\n",
    { action: "none" },
  ]);
});

test.each(["", "text\n"])(
  "%j comes back after a deletion by 0.9.0, which names no edits",
  async (text) => {
    const [ann] = await sharing("first\n");
    await ann.edit(() => text);
    ann.write(docDelete("k"));
    await ann.undo("doc");
    expect(await ann.text()).toBe(text);
  },
);

test("what an import has replaced comes back unless the document was edited since", async () => {
  const [ann] = await sharing("mine\n");
  await importText(ann, "imported\n");
  await importText(ann, "again\r\n");
  await ann.edit(appending("later"));
  expect(await ann.undo("doc")).toMatchObject({
    action: "none",
    left: "the document was edited since",
  });
  await ann.edit(() => "imported\n");
  expect([await ann.undo("doc", { since: 0, dryRun: true }), await ann.text()]).toMatchObject([
    { action: "restore" },
    "imported\n",
  ]);
  await ann.undo("doc", { since: 0 });
  expect([await ann.text(), ann.holds]).toEqual(["mine\n", 1]);
  const to = (await ann.stamps("doc")).at(-1)!;
  expect(await ann.undo("doc", { to, replace: true })).toMatchObject({ action: "none" });
  await ann.deleteDocument();
  await ann.undo("doc", { to });
  expect(await ann.text()).toBe("mine\n");
});

test("an earlier deletion can be undone, unless its text was restored and deleted again", async () => {
  const [ann, bob, cat] = await sharing("v1\n");
  await ann.deleteDocument();
  await ann.edit(() => "v2\n");
  await ann.deleteDocument();
  bob.take(ann);
  await ann.undo("doc", { since: 0 });
  await ann.edit(appending("later"));
  await ann.deleteDocument();
  const to = (await ann.stamps("doc")).at(-1)!;
  cat.state.ingest(ann.bundles.at(-1)!, somePeer, cat.nowMs);
  const refused = { action: "none", left: expect.stringContaining("last deletion") };
  expect([await ann.undo("doc", { to }), await cat.undo("doc")]).toMatchObject([refused, refused]);
  await bob.undo("doc");
  bob.take(ann);
  await ann.undo("doc", { since: 0 });
  expect([await ann.text(), bob.holds]).toEqual(["v1\nlater\n", 0]);
});

test("a text that 0.9.0 has replaced comes back only on request", async () => {
  const [ann] = await sharing("mine\n");
  const keyRef = docKeyRef(ns, "k");
  ann.state.erasures.keep(keyRef, ann.state.clock.last + 1n, [...ann.state.live(keyRef)]);
  await ann.edit(() => "imported\n");
  expect((await ann.undo("doc")).left).toBe("the document was edited since");
  await ann.undo("doc", { replace: true });
  expect([await ann.text(), ann.live(keyRef).every(({ body }) => body)]).toEqual(["mine\n", true]);
});

test("a failed write is no conflict", async () => {
  const [ann] = await sharing("a\n");
  await ann.deleteDocument();
  ann.beforeWrite = () => {
    throw new CoterieError("STORE_FULL", "full");
  };
  await expect(ann.undo("doc")).rejects.toThrow("full");
});

test.each(["", "a\r\n"])(
  "an import writes %j exactly, and keeps no erasure of nothing",
  async (text) => {
    const [ann] = members();
    await importText(ann, text);
    expect([await ann.text(), await ann.stamps("doc")]).toEqual([text, []]);
  },
);

test("a coverage goes by the latest edit of each writer, and a deletion names a limited number of authors", () => {
  const entry = docKeyRef(ns, "k");
  const edit = (author: number, stamp: bigint) => {
    const writer = new Uint8Array(40).fill(author);
    return { writer, stamp, index: 0, hash: writer, encoded: encodeEntry(entry) };
  };
  expect([...new Coverage([edit(1, 9n), edit(1, 5n)]).covered.values()]).toEqual([9n]);
  const named = (authors: number) =>
    new Coverage(Array.from({ length: authors }, (_, at) => edit(at, 1n))).origin;
  expect([named(80)?.length, named(81)]).toEqual([960, undefined]);
});

test("an unseen line comes back beside an equal later one, and once although the undo was cut short", async () => {
  const [ann, bob, cat] = await sharing("a\n");
  await bob.edit(appending("coffee"));
  cat.take(bob);
  await ann.deleteDocument();
  await ann.undo("doc");
  await ann.edit(appending("coffee"));
  meet(ann, bob, cat);
  await bob.undo("doc");
  bob.bundles.pop();
  cat.take(bob);
  expect([await cat.undo("doc"), await cat.text()]).toMatchObject([
    { action: "none" },
    "a\ncoffee\ncoffee\n",
  ]);
});

test("two members restore an unseen line once, after a third has restored the line before it", async () => {
  const [ann, bob, cat] = await sharing("a\n");
  const dan = new Member("dan");
  await bob.edit(appending("tea"));
  cat.take(bob);
  await bob.edit(appending("coffee"));
  for (const other of [ann, bob]) dan.take(other);
  await ann.deleteDocument();
  cat.take(ann);
  await cat.undo("doc");
  for (const each of [bob, dan]) {
    for (const other of [ann, cat]) each.take(other);
    if (each === dan) await each.edit(appending("later"));
    await each.undo("doc");
  }
  meet(bob, dan);
  expect((await bob.text())!.split("\n").toSorted()).toEqual(["", "a", "coffee", "later", "tea"]);
});

test("no edit is merged into a text that has replaced the restored one", async () => {
  const [ann, bob] = await sharing("a\n");
  await bob.edit(appending("unseen"));
  await ann.deleteDocument();
  await ann.undo("doc");
  await importText(ann, "imported\n");
  bob.take(ann);
  expect([(await bob.undo("doc")).left, await bob.text()]).toEqual([
    "the document has a new text",
    "imported\n",
  ]);
  await importText(ann, "again\n");
  await ann.undo("doc", { since: 0, replace: true });
  expect(await ann.text()).toBe("a\n");
});

test("two members restore an unseen line once, although one of them has a later line in its place", async () => {
  const [ann, bob, cat] = await sharing("a\n");
  await bob.edit(appending("unseen"));
  cat.take(bob);
  await ann.deleteDocument();
  meet(ann, bob, cat);
  await ann.undo("doc");
  await ann.edit(appending("later"));
  cat.take(ann);
  for (const each of [bob, cat]) await each.undo("doc");
  meet(ann, bob, cat);
  expect((await ann.text())!.split("\n").toSorted()).toEqual(["", "a", "later", "unseen"]);
});

test("a text of several updates is not taken for a replacement, and its first part is written once", async () => {
  const [ann, bob] = await sharing("line\n".repeat(8_000));
  await bob.edit(appending("unseen"));
  await ann.deleteDocument();
  await ann.undo("doc");
  ann.bundles.splice(-2);
  bob.take(ann);
  expect(await bob.undo("doc")).not.toHaveProperty("left");
  expect(await bob.text()).toBe(`${"line\n".repeat(8_000)}unseen\n`);
});

test("shared insertions land where ordinary ones would", async () => {
  const hunk = fc.tuple(fc.nat(3), fc.nat(3), fc.constantFrom("", "x", "中文"));
  const property = fc.property(
    fc.array(fc.array(hunk, { maxLength: 4 }), { maxLength: 4 }),
    (edits) => {
      const document = new YjsText();
      let text = "abcdefghijklmnop";
      document.create(text);
      for (const [round, steps] of edits.entries()) {
        let end = -1;
        const hunks = steps
          .map(([gap, length, insert]) => ({
            from: end + 1 + gap,
            to: (end += 1 + gap + length),
            insert: insert && insert + round,
          }))
          .filter(({ to }) => to <= text.length);
        for (const { from, to, insert } of hunks.toReversed())
          text = text.slice(0, from) + insert + text.slice(to);
        document.editShared(16, hunks);
        expect(document.toString()).toBe(text);
      }
    },
  );
  await fc.assert(property, { seed: 150, numRuns: 200 });
});

test("an undo that waits beside another edit is written alone, and names what it restores", async () => {
  const [ann] = await sharing("a\n");
  const splices = [{ at: 0, remove: 0, insert: "x" }];
  const edits = [
    { splices },
    { base: "a\n", text: "a\nb\n", restores: Uint8Array.of(7) },
    { splices },
  ];
  await Promise.all(edits.map((edit) => ann.documents.edit(ns, "k", edit)));
  expect(await ann.text()).toBe("xxa\nb\n");
  expect(ann.live(docKeyRef(ns, "k")).flatMap((entry) => originOf(entry) ?? [])).toEqual([
    Uint8Array.of(7),
  ]);
});
