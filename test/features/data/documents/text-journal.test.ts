/** A text that undoes updates must not be told from one that never had them, even if their writers forge all they can. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import * as Y from "yjs";
import { encodeDocUpdate } from "../../../../src/crdt/text.ts";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { YjsText } from "../../../../src/features/data/documents/yjs-text.ts";
import { scaled } from "../../../../harness/suite.ts";
import { letter, updateOf } from "./sample-updates.ts";

type Update = { readonly client: number; readonly update: Uint8Array };

const clients = fc.constantFrom(16, 32, 48);
const id = fc.record({ client: clients, clock: fc.nat(5) });
const draft = fc.record({
  client: clients,
  clockOffset: fc.constantFrom(0, 0, 0, 0, 0, -1, 1),
  text: fc.constantFrom("a", "bc", "def", "gh\u{1f600}", undefined),
  origin: fc.option(id, { nil: undefined }),
  rightOrigin: fc.option(id, { nil: undefined, freq: 2 }),
  deleted: fc.option(fc.tuple(id, fc.integer({ min: 1, max: 4 })), { freq: 2 }),
});
const drafts = fc.array(draft, { maxLength: 10 });
type Draft = typeof draft extends fc.Arbitrary<infer T> ? T : never;

function clocksOf(text: YjsText): Map<number, number> {
  return Y.decodeStateVector(text.changesSince(undefined).vector);
}

/** Most drafts continue their client's text, and refer to text that exists. */
function applyAll(text: YjsText, all: readonly Draft[]): Update[] {
  return all.map(({ client, clockOffset, text: insert, origin, rightOrigin, deleted }) => {
    const clocks = clocksOf(text);
    const near = (to: Draft["origin"]): Draft["origin"] => {
      const end = to && clocks.get(to.client);
      return to && end ? { ...to, clock: to.clock % (end + Number(clockOffset > 0)) } : undefined;
    };
    const clock = Math.max(0, (clocks.get(client) ?? 0) + clockOffset);
    const sides = { origin: near(origin), rightOrigin: near(rightOrigin) };
    const structs = [{ clock, length: insert?.length ?? 2, text: insert, ...sides }];
    const from = near(deleted?.[0]);
    const deletes = new Map(from && [[from.client, [{ clock: from.clock, length: deleted![1] }]]]);
    const update = { client, update: encodeDocUpdate({ structs, deletes }, client) };
    text.apply([update]);
    text.journal.endStep(1);
    return update;
  });
}

test("after a rewind, later updates have the same effect as in a new text", async () => {
  const numRuns = scaled(500);
  let rewinds = 0;
  const property = fc.property(drafts, drafts, drafts, (kept, undone, later) => {
    const [rewound, fresh] = [new YjsText(), new YjsText()];
    fresh.apply(applyAll(rewound, kept));
    applyAll(rewound, undone);
    if (rewound.journal.rewind(undone.length) === undefined) {
      expect([...kept, ...undone].some(({ text }) => text?.includes("\u{1f600}"))).toBe(true);
      return;
    }
    rewinds++;
    const factsOf = (text: YjsText) => [text.toString(), text.length, text.isNew, clocksOf(text)];
    expect(factsOf(rewound)).toEqual(factsOf(fresh));
    fresh.apply(applyAll(rewound, later));
    expect(factsOf(rewound)).toEqual(factsOf(fresh));
  });
  await fc.assert(property, { numRuns });
  expect(rewinds).toBeGreaterThan(numRuns / 2);
});

/** Each edit is a step. */
function typed(...edits: [client: number, at: number, remove: number, insert: string][]): YjsText {
  const text = new YjsText();
  for (const [client, at, remove, insert] of edits)
    text.journal.endStep(text.edit(client, [{ at, remove, insert }]).length);
  return text;
}

test("an edit after a rewind finds its position in the earlier text", () => {
  const text = typed([16, 0, 0, "one four"], [32, 4, 0, "two "], [48, 8, 2, "three "]);
  expect(text.journal.rewind(2)).toBe(2);
  text.edit(32, [{ at: 6, remove: 0, insert: "-" }]);
  expect(text.toString()).toBe("one fo-ur");
});

test.for([0, 1])(
  "an update that splits a surrogate pair cannot be undone; deletions: %i",
  (deletions) => {
    const text = typed([16, 0, 0, "\u{1f600}"], [16, 0, 2 * deletions, ""]);
    const between = letter("!", 0, { client: 16, clock: 0 }, { client: 16, clock: 1 });
    text.apply([{ client: 32, update: updateOf(32, between) }]);
    text.journal.endStep(1);
    expect(text.journal.rewind(1 + deletions)).toBeUndefined();
  },
);

test("a client may edit again once its incomplete update is undone", () => {
  const text = new YjsText();
  const update = updateOf(16, letter("a", 0, { client: 32, clock: 0 }, undefined));
  for (let step = 0; step < 2; step++) {
    text.apply([{ client: 16, update }]);
    text.journal.endStep(1);
  }
  const edit = () => text.edit(16, [{ at: 0, remove: 0, insert: "b" }]);
  text.journal.rewind(1);
  expect(edit).toThrow("missing");
  text.journal.rewind(1);
  expect(edit()).toHaveLength(1);
});

test("a cursor from before changes that are final is refused", () => {
  const text = new YjsText();
  const cursor = text.journal.takeCursor();
  text.edit(16, [{ at: 0, remove: 0, insert: "a" }]);
  text.journal.clear();
  expect(text.journal.changesAfter(cursor)).toBeUndefined();
});

test("a cursor is given up before the undone deletions since then take much memory", () => {
  const text = typed([16, 0, 0, "one two"]);
  const deleteWord = () =>
    text.journal.endStep(text.edit(16, [{ at: 0, remove: 4, insert: "" }]).length);
  const changesAfterRewinds = (rewinds: number) => {
    const since = text.journal.takeCursor();
    for (let done = 0; done < rewinds; done++) {
      expect(text.journal.rewind(1)).toBe(1);
      deleteWord();
    }
    return text.journal.changesAfter(since);
  };
  deleteWord();
  expect(changesAfterRewinds(documentLimits.docRecentUpdatesMax)).toBeDefined();
  expect(changesAfterRewinds(documentLimits.docRecentUpdatesMax + 1)).toBeUndefined();
  expect(text.toString()).toBe("two");
});

test("an editor gets only the clients that have changed, and nothing once it has text that is gone", () => {
  const text = typed([16, 0, 0, "one two"], [32, 0, 4, "2 "], [48, 5, 0, " three"]);
  const cursor = text.journal.takeCursor();
  text.journal.endStep(text.edit(64, [{ at: 0, remove: 1, insert: "second" }]).length);
  const recent = text.journal.changesAfter(cursor)!;
  const { structs, ds } = Y.decodeUpdate(recent.update);
  expect([structs.map((each) => each.id.client), [...ds.clients.keys()]]).toEqual([[64], [32]]);
  text.journal.rewind(1);
  expect(text.journal.changesAfter(recent.cursor)).toBeUndefined();
  expect(text.journal.changesAfter(new YjsText().journal.takeCursor())).toBeUndefined();
});
