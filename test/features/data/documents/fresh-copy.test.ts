/** Fresh copies of documents, and why deleted text cannot be removed in place. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { splicesOf } from "../../../../src/crdt/diff/hunks.ts";
import { hunksBetween } from "../../../../src/crdt/diff/text-diff.ts";
import {
  clientOfUpdate,
  decodeDocUpdate,
  docCheckpoint,
  docKeyRef,
  encodeDocUpdate,
  piecesOf,
  sharedClientId,
} from "../../../../src/crdt/text.ts";
import { Coverage } from "../../../../src/features/data/documents/coverage.ts";
import { findDeletedText } from "../../../../src/features/data/documents/deleted-text.ts";
import { partThatIsBack, SeenUnits } from "../../../../src/features/data/documents/seen-units.ts";
import { joinDocUpdates } from "../../../../src/features/data/documents/worker.ts";
import { YjsText } from "../../../../src/features/data/documents/yjs-text.ts";
import { decodeEntry, encodeEntry } from "../../../../src/state/format/entry.ts";
import { timestampText } from "../../../../src/state/hybrid-clock.ts";
import { epochOf } from "../../../../src/state/write.ts";
import { meet, ns } from "../../../crdt/writing-node.ts";
import { type Member, members } from "../erasures/member.ts";
import { Editor, Machine, worldsOfFile } from "./editing-machines.ts";

const keyRef = docKeyRef(ns, "k");
const secret = "password hunter2\n";
const newWorld = worldsOfFile();

const appending = (line: string) => (text: string) => `${text}${line}\n`;
const removing = (part: string) => (text: string) => text.replace(part, "");
const refresh = (member: Member) => member.documents.refresh(ns, "k");
/** What a newcomer would receive. */
const carries = (member: Member, word = "hunter2"): boolean =>
  member.state.live(keyRef).some(({ encoded }) => Buffer.from(encoded).includes(word));
const flagged = async (member: Member): Promise<readonly string[]> =>
  (await findDeletedText(member.place("doc"), undefined, new AbortController().signal)).items;

/** All three have the password, which only Ann has removed. */
async function afterRemoval(rest = "last\n"): Promise<[Member, Member, Member]> {
  const all = members();
  await all[0].edit(() => `first\n${secret}${rest}`);
  meet(...all);
  await all[0].edit(removing(secret));
  return all;
}

/** The member keeps nothing of what the step erases. */
async function withoutHistory(member: Member, step: () => Promise<unknown>): Promise<void> {
  member.state.keepHistory({ ageMs: 0, bytes: 0 }, member.nowMs);
  await step();
  member.state.keepHistory({ ageMs: 1e9, bytes: 2 ** 26 }, member.nowMs);
}

/** Leaves deleted text, and the same text as before. */
async function typeAndRemove(member: Member): Promise<void> {
  await member.edit(appending("draft"));
  await member.edit(removing("draft\n"));
}

const undoLatest = async (member: Member) =>
  member.undo("doc", { to: (await member.stamps("doc"))[0]! });

/** Edits under the member's own client id, so that a checkpoint can join the updates. */
async function type(member: Member, change: (text: string) => string): Promise<void> {
  const text = (await member.text())!;
  await member.documents.edit(ns, "k", { splices: splicesOf(hunksBetween(text, change(text))) });
}

/** Joins the member's updates after the first `kept` in runs of a length, as a compaction does. */
function compact(member: Member, kept = 0, length = 99): void {
  const writer = member.state.author.runWriter.bytes;
  const pieces = [...member.state.live(keyRef, { rows: "items", writer })]
    .flatMap(piecesOf)
    .slice(kept);
  const range = { from: pieces[0]!.stamp, to: pieces.at(-1)!.stamp };
  // A run ends where the client changes, as it does at each shared text.
  let [client, changes]: [number | undefined, number] = [undefined, 0];
  const runs = Map.groupBy(pieces, ({ update }, at) => {
    const next = clientOfUpdate(update) ?? client;
    if (client !== undefined && next !== client) changes++;
    client = next;
    return changes + Math.floor(at / length);
  }).values();
  const joined = Array.from(runs, (run) => {
    return { ...run[0]!, update: joinDocUpdates(run.map(({ update }) => update)) };
  });
  const epoch = epochOf(member.state.live(keyRef));
  member.write(docCheckpoint("k", { epoch, writer }, range, joined));
}

test.each([
  ["its id", false, ["refused", "partly", "partly"], ""],
  ["a new id", true, ["applied", "partly", "partly"], "user ann\n*******\n"],
])(
  "a first text that is blanked in place under %s loses an absent member's edit",
  (_, hasNewId, outcomes, text) => {
    const original = new YjsText();
    const [first] = original.create("user ann\nhunter2\n");
    const [removal] = original.edit(16, [{ at: 9, remove: 8, insert: "" }]);
    const [absent] = original.edit(32, [{ at: 0, remove: 0, insert: "bob's line\n" }]);
    const struct = { ...decodeDocUpdate(first!, 16).structs[0]!, text: "user ann\n*******\n" };
    const id = hasNewId ? sharedClientId(struct) : clientOfUpdate(first!)!;
    const reader = new YjsText();
    expect(
      reader.apply([
        { client: 16, update: encodeDocUpdate({ structs: [struct], deletes: new Map() }, id) },
        { client: 16, update: removal! },
        { client: 32, update: absent! },
      ]),
    ).toEqual(outcomes);
    expect(reader.toString()).toBe(text);
  },
);

test.each([
  ["a short text", "last\n"],
  ["several parts", "中文😀\n".repeat(20_000)],
])("a copy of %s is one batch with the same text, and nobody gets a notice", async (_, rest) => {
  const [ann, bob] = await afterRemoval(rest);
  await bob.documents.edit(ns, "k", { splices: [{ at: 0, remove: 0, insert: "bob\r\n" }] });
  meet(ann, bob);
  expect([carries(bob), await flagged(bob)]).toEqual([true, ["k"]]);
  const written = ann.bundles.length;
  await refresh(ann);
  meet(ann, bob);
  expect([await bob.text(), carries(bob), await flagged(bob), ann.holds + bob.holds]).toEqual([
    `bob\r\nfirst\n${rest}`,
    false,
    [],
    0,
  ]);
  expect([await refresh(ann), await ann.undo("doc")]).toMatchObject([
    undefined,
    { action: "none" },
  ]);
  expect(ann.bundles).toHaveLength(written + 1);
});

test("an emptied document still exists, and its large past is swept", async () => {
  const [ann, bob] = await afterRemoval();
  const splice = (remove: number, insert: string) =>
    ann.documents.edit(ns, "k", { splices: [{ at: 0, remove, insert }] });
  await splice((await splice(0, "x".repeat(1_200_000))).length, "");
  await refresh(ann);
  bob.take(ann);
  for (const each of [ann, bob]) each.state.commits.sweeper.finish();
  expect([await ann.text(), await bob.text(), carries(bob), await flagged(bob)]).toEqual([
    "",
    "",
    false,
    [],
  ]);
});

test("a copy that cannot be exact is refused, and the document stays readable", async () => {
  const [ann, bob, cat] = await afterRemoval();
  await expect(ann.documents.refresh(ns, "other")).rejects.toMatchObject({ code: "NOT_FOUND" });
  await bob.edit(appending("one"));
  await bob.edit(appending("two"));
  bob.bundles.shift();
  cat.take(ann);
  cat.take(bob);
  await expect(refresh(cat)).rejects.toThrow("still arriving");
  await bob.deleteDocument();
  ann.beforeWrite = () => ann.take(bob);
  await expect(refresh(ann)).rejects.toThrow("just deleted");
  expect(await ann.text()).toBeUndefined();
  for (const length of [523_000, 600_000]) {
    await ann.documents.edit(ns, "k", {
      splices: [
        { at: 0, remove: (await ann.text())?.length ?? 0, insert: "x".repeat(length + 1) },
        { at: 0, remove: 1, insert: "" },
      ],
    });
    await expect(refresh(ann)).rejects.toMatchObject({
      code: "TOO_LARGE",
      hint: expect.stringMatching(/doc undo -n default k$/),
    });
    expect(await ann.text()).toHaveLength(length);
  }
});

test("the hint for a large text suits a name like an option, and a node without history", async () => {
  const [ann] = members();
  const splices = [
    { at: 0, remove: 0, insert: "x".repeat(600_000) },
    { at: 0, remove: 1, insert: "" },
  ];
  await ann.documents.edit(ns, "-k", { splices });
  const refusal = (hint: string) =>
    expect(ann.documents.refresh(ns, "-k")).rejects.toMatchObject({
      hint: expect.stringContaining(hint),
    });
  await refusal("doc undo -n default -- -k");
  await withoutHistory(ann, () => refusal("a member that keeps a history"));
});

test("an undo of edits that cancel out restores nothing", async () => {
  const [ann, bob] = await afterRemoval();
  await typeAndRemove(bob);
  await refresh(ann);
  bob.take(ann);
  expect([await undoLatest(bob), bob.holds]).toMatchObject([{ action: "none" }, 0]);
});

test("an edit that two members merge into a copy apart comes back once", async () => {
  const [ann, bob, cat] = await afterRemoval();
  await bob.edit(appending("bob"));
  cat.take(bob);
  await cat.edit(appending("cat"));
  await refresh(ann);
  for (const member of [bob, cat]) {
    member.take(ann);
    await undoLatest(member);
  }
  meet(ann, bob, cat);
  expect(await ann.text()).toBe("first\nlast\nbob\ncat\n");
});

test("a checkpoint stays held if another member has merged a part of it", async () => {
  const [ann, bob, cat] = await afterRemoval();
  await bob.edit(appending("one"));
  cat.take(bob);
  await bob.edit(appending("two"));
  compact(bob);
  await refresh(ann);
  cat.take(ann);
  await undoLatest(cat);
  for (const other of [ann, cat]) bob.take(other);
  expect([await undoLatest(bob), await bob.text(), bob.holds]).toMatchObject([
    { left: expect.stringContaining("cannot tell") },
    "first\nlast\none\n",
    1,
  ]);
});

test("a checkpoint is not cut if the copy does not name its writer, or if it is unreadable", async () => {
  const [ann] = await afterRemoval();
  compact(ann);
  const row = ann.state.live(keyRef).find((each) => each.range !== undefined)!;
  const { writer, stamp, index, hash, range } = row;
  const units = new SeenUnits();
  units.add(row);
  const { covered } = new Coverage([row]);
  const back = new Map([...covered, ...units.notesFor(covered)]);
  const encoded = encodeEntry({ ...decodeEntry(row.encoded), body: Uint8Array.of(0xff) });
  expect(partThatIsBack(back, row, [])).toBeDefined();
  expect([
    units.notesFor(new Map()),
    partThatIsBack(new Map(), row, []),
    partThatIsBack(back, { writer, stamp, index, hash, range, encoded }, []),
  ]).toEqual([[], undefined, undefined]);
});

test("an absent member's edits merge after several copies, without any deleted text", async () => {
  const [ann, bob] = await afterRemoval();
  await bob.edit((text) => text.replace(secret, `${secret}bob\n`));
  await bob.edit(appending("pin 4711"));
  await bob.edit(removing("pin 4711\n"));
  await refresh(ann);
  await ann.edit((text) => `ann\n${text}draft\n`);
  await ann.edit(removing("draft\n"));
  await refresh(ann);
  meet(ann, bob);
  const to = (await bob.stamps("doc")).at(-1)!;
  expect([bob.holds, await bob.undo("doc", { to, dryRun: true }), await bob.text()]).toMatchObject([
    1,
    { action: "restore" },
    "ann\nfirst\nlast\n",
  ]);
  expect(await bob.undo("doc", { to })).toMatchObject({ action: "restore" });
  for (const dryRun of [true, false])
    expect(await bob.undo("doc", { to, dryRun })).toMatchObject({ action: "none" });
  ann.take(bob);
  expect([await ann.text(), bob.holds, carries(ann), carries(ann, "4711")]).toEqual([
    "ann\nfirst\nbob\nlast\n",
    0,
    false,
    false,
  ]);
});

test("a checkpoint that has joined seen and unseen typing is cut where the copy ends", async () => {
  const [ann, bob] = await afterRemoval();
  await type(bob, appending("pin 4711"));
  await type(bob, appending("seen"));
  ann.take(bob);
  await ann.edit(removing("pin 4711\n"));
  await type(bob, appending("unseen"));
  compact(bob);
  await refresh(ann);
  bob.take(ann);
  expect(await bob.undo("doc")).not.toHaveProperty("left");
  expect([await bob.text(), bob.holds, carries(bob), carries(bob, "4711")]).toEqual([
    "first\nlast\nseen\nunseen\n",
    0,
    false,
    false,
  ]);
});

test("wherever a checkpoint begins and a copy ends, the undo gives the typist's text", async () => {
  const steps = fc.array(fc.constantFrom("top", "end", "remove"), { minLength: 3, maxLength: 8 });
  const numbers = fc.tuple(fc.nat(7), fc.nat(2), fc.integer({ min: 1, max: 4 }));
  const property = fc.asyncProperty(
    steps,
    numbers,
    fc.boolean(),
    async (actions, [seen, kept, length], isTyped) => {
      const [ann, bob] = await afterRemoval();
      const typed: string[] = [];
      for (const [at, action] of actions.entries()) {
        if (at <= seen) ann.take(bob);
        const gone = action === "remove" ? typed.shift() : undefined;
        const line = `${"abcdefgh"[at]!.repeat(5)}\n`;
        const change = (text: string): string =>
          gone ? text.replace(gone, "") : action === "top" ? line + text : text + line;
        await (isTyped ? type(bob, change) : bob.edit(change));
        if (gone === undefined) typed.push(line);
      }
      const wanted = removing(secret)((await bob.text())!);
      compact(bob, kept, length);
      await refresh(ann);
      bob.take(ann);
      expect(await bob.undo("doc")).not.toHaveProperty("left");
      expect([await bob.text(), carries(bob)]).toEqual([wanted, false]);
    },
  );
  await fc.assert(property, { numRuns: 25, seed: 151 });
});

test("the search continues where a slow page has ended", async () => {
  const [ann] = await afterRemoval();
  await ann.documents.edit(ns, "a", { base: "", text: "no past" });
  let nowMs = 0;
  const place = ann.place("doc");
  const slow = { ...place, clock: { ...place.clock, monotonicMs: () => (nowMs += 1_000) } };
  const page = (from: typeof place, after?: string) =>
    findDeletedText(from, after, new AbortController().signal);
  expect([await page(slow), await page(place, "a")]).toEqual([
    { items: [], next: "a" },
    { items: ["k"], next: undefined },
  ]);
});

test("of two copies made apart one stays, and what only the other had comes back", async () => {
  const [ann, bob, cat] = await afterRemoval();
  meet(ann, bob, cat);
  await cat.edit((text) => `cat\n${text}`);
  ann.take(cat);
  await refresh(ann);
  cat.take(ann);
  await cat.edit(appending("later"));
  bob.nowMs += 5_000;
  await refresh(bob);
  meet(ann, bob, cat);
  expect([await ann.text(), ann.holds, cat.holds]).toEqual(["first\nlast\n", 1, 1]);
  await cat.undo("doc");
  expect(await cat.text()).toBe("first\nlast\nlater\n");
  ann.take(cat);
  await ann.undo("doc");
  meet(ann, bob, cat);
  expect([await bob.text(), ann.holds + cat.holds, carries(bob)]).toEqual([
    "cat\nfirst\nlast\nlater\n",
    0,
    false,
  ]);
});

/** Bob's copy wins, and lacks all that the others have done since the removal. */
async function outdo(bob: Member, loser: Member): Promise<void> {
  bob.nowMs += 5_000;
  await refresh(bob);
  loser.take(bob);
}

test("a losing copy counts as restored even if the edits after it cancel out", async () => {
  const [ann, bob] = await afterRemoval();
  bob.take(ann);
  await ann.edit(appending("ann"));
  await refresh(ann);
  await typeAndRemove(ann);
  await outdo(bob, ann);
  expect([await undoLatest(ann), await ann.text()]).toMatchObject([
    { action: "restore" },
    "first\nlast\nann\n",
  ]);
});

test.each([
  ["stay held if the winner lacks that copy", false, "first\nlast\n", 1],
  ["are merged if the winner contains that copy", true, "later\nfirst\nlast\nann\n", 0],
])("edits of a copy whose original has left the history %s", async (_, isSeen, text, holds) => {
  const [ann, bob] = await afterRemoval();
  bob.take(ann);
  await ann.edit(appending("ann"));
  await withoutHistory(ann, () => refresh(ann));
  if (isSeen) bob.take(ann);
  await typeAndRemove(bob);
  await ann.edit((old) => `later\n${old}`);
  await outdo(bob, ann);
  await undoLatest(ann);
  expect([await ann.text(), ann.holds]).toEqual([text, holds]);
});

test.each([
  ["is merged if its author had all of that", true, "first\nlast\nann\n", 0],
  ["stays held if its author lacked a part of that", false, "first\nlast\n", 1],
])("a losing copy of another member's copy %s", async (_, hadAll, text, holds) => {
  const [ann, bob, cat] = await afterRemoval();
  meet(ann, bob, cat);
  await ann.edit(appending("ann"));
  if (!hadAll) ann.bundles.pop();
  await refresh(ann);
  cat.take(ann);
  await typeAndRemove(cat);
  await refresh(cat);
  await outdo(bob, cat);
  await undoLatest(cat);
  expect([await cat.text(), cat.holds]).toEqual([text, holds]);
});

test("edits of a deleted document are not merged into the copy of its successor", async () => {
  const [ann, bob] = await afterRemoval();
  await bob.edit(appending("bob"));
  await ann.deleteDocument();
  await ann.edit(() => "new\ndraft\n");
  await ann.edit(removing("draft\n"));
  await refresh(ann);
  bob.take(ann);
  const to = (await bob.stamps("doc")).at(-1)!;
  expect([await bob.undo("doc", { to }), await bob.text(), bob.holds]).toMatchObject([
    { left: "the document has a new text" },
    "new\n",
    1,
  ]);
});

test("whoever edits, copies and meets, every line comes back once or stays held, and no removed one", async () => {
  const step = fc.tuple(fc.nat(2), fc.constantFrom("add", "add", "copy", "meet"), fc.nat(2));
  const property = fc.asyncProperty(fc.array(step, { maxLength: 14 }), async (steps) => {
    const all = await afterRemoval();
    meet(...all);
    const lines = ["first", "last"];
    const copies = steps.filter(([, action]) => action === "copy").length;
    const stillHeld: string[] = [];
    const undoHolds = async (member: Member): Promise<void> => {
      for (const { stamp } of [...member.state.history.unseen.list()].toReversed()) {
        const { left, content } = await member.undo("doc", { to: timestampText(stamp) });
        if (left !== undefined) stillHeld.push(content.replace(/^.*?: /, ""));
      }
    };
    for (const [at, [who, action, other]] of steps.entries()) {
      const member = all[who]!;
      for (const each of all) each.nowMs += 5_000;
      if (action === "meet") {
        // Each passes on what it has received, as reconciliation does.
        const pair = [member, all[other]!];
        const bundles = new Set(pair.flatMap((each) => each.bundles));
        meet(...pair);
        for (const each of pair) each.bundles.push(...bundles.difference(new Set(each.bundles)));
      } else if (action === "add") {
        lines.push(`line${at}`);
        await member.edit(appending(`line${at}`));
      } else {
        await member.edit(appending(secret.trim()));
        await member.edit(removing(secret));
        await refresh(member);
      }
    }
    for (const member of all) {
      meet(...all);
      await undoHolds(member);
    }
    meet(...all);
    const shown = (await all[0].text())!.trim().split("\n");
    const onlyHeld = new Set(stillHeld.join("").trim().split("\n")).difference(
      new Set([...shown, ""]),
    );
    expect([...shown, ...onlyHeld].toSorted()).toEqual(lines.toSorted());
    expect(all.reduce((sum, { holds }) => sum + holds, 0)).toBe(stillHeld.length);
    // Only a rival of a copy of another member's copy may be refused.
    if (copies < 3) expect(stillHeld).toEqual([]);
    if (copies > 0) expect(carries(all[0])).toBe(false);
  });
  await fc.assert(property, { numRuns: 20 });
});

test("an open editor carries on with its unsent edits, and never gets deleted text", async () => {
  const ann = new Machine("ann", newWorld());
  await ann.edit({ base: "", text: `first\n${secret}last\n` });
  await ann.splice(6, secret.length, "");
  expect(Buffer.from((await ann.changes(undefined, undefined)).update).includes("hunter2")).toBe(
    false,
  );
  const editor = new Editor(ann);
  await editor.receive();
  editor.text.insert(6, "typed\n");
  const late = editor.request()!;
  await ann.refresh();
  await late.arrive();
  late.answer();
  for (let round = 0; round < 2; round++) await editor.receive();
  const again = editor.request()!;
  await again.arrive();
  expect([await ann.text(), editor.shown]).toEqual([
    "first\ntyped\nlast\n",
    "first\ntyped\nlast\n",
  ]);
});
