import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { limits } from "../../../../src/core/limits.ts";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { YjsText } from "../../../../src/features/data/documents/yjs-text.ts";
import type { DocPiece, DocStruct, YjsId } from "../../../../src/crdt/text.ts";
import { DocNode, inOrder, letter, updateOf, viewOf } from "./sample-updates.ts";
import { scaled } from "../../../../harness/suite.ts";

const act = fc.record({
  who: fc.nat(2),
  what: fc.constantFrom("edit", "edit", "take"),
  whom: fc.nat(2),
  at: fc.nat(20),
  remove: fc.nat(4),
  insert: fc.string({ maxLength: 4 }),
});

/** Three honest writers who edit and hear of one another in any way; all their updates. */
function honest(
  acts: readonly (typeof act extends fc.Arbitrary<infer Act> ? Act : never)[],
): DocPiece[] {
  const nodes = ["a", "b", "c"].map((name) => new DocNode(name));
  for (const { who, what, whom, at, remove, insert } of acts) {
    if (what === "edit") nodes[who]!.edit(at, remove, insert);
    else nodes[who]!.takeFrom(nodes[whom]!);
  }
  return [...new Set(nodes.flatMap(({ seen }) => seen))];
}

test("with all updates in their order nothing of honest writers is left out", async () => {
  await fc.assert(
    fc.property(fc.array(act, { maxLength: 30 }), (acts) => {
      const outcomes = new YjsText().apply(inOrder(honest(acts)));
      expect(outcomes.every((outcome) => outcome === "applied")).toBe(true);
    }),
    { numRuns: scaled(200) },
  );
});

const anyId = (clients: readonly number[]): fc.Arbitrary<YjsId | undefined> =>
  fc.option(fc.record({ client: fc.constantFrom(...clients), clock: fc.nat(4) }), {
    nil: undefined,
  });

/** Letters at any clock between any neighbours, clocks used twice among them, by writers that forge all they can. */
function hostilePieces(): fc.Arbitrary<DocPiece[]> {
  const nodes = ["x", "y", "z"].map((name) => new DocNode(name));
  const clients = nodes.map(({ client }) => client);
  const struct = fc.record({
    who: fc.nat(2),
    stamp: fc.bigInt(1n, 6n),
    clock: fc.nat(4),
    text: fc.string({ minLength: 1, maxLength: 2 }).filter((text) => text.isWellFormed()),
    origin: anyId(clients),
    rightOrigin: anyId(clients),
  });
  return fc.array(struct, { maxLength: 14 }).map((structs) =>
    structs.map(({ who, stamp, clock, text, origin, rightOrigin }, index) => {
      const { writer, client } = nodes[who]!;
      const past = (id: YjsId | undefined): YjsId | undefined =>
        id?.client === client && id.clock >= clock ? undefined : id;
      const made: DocStruct = letter(text, clock, past(origin), past(rightOrigin));
      const hash = Uint8Array.of(index);
      return { stamp, writer, index, hash, update: updateOf(client, made) };
    }),
  );
}

describe("hostile updates", () => {
  test("give one text in whatever order they came", async () => {
    await fc.assert(
      fc.property(
        hostilePieces(),
        fc.iterator(fc.nat(), { minLength: Infinity }),
        (pieces, draws) => {
          const shuffled = [...pieces];
          for (let index = shuffled.length - 1; index > 0; index--) {
            const other = draws.next().value! % (index + 1);
            [shuffled[index], shuffled[other]] = [shuffled[other]!, shuffled[index]!];
          }
          expect(viewOf(shuffled).toString()).toBe(viewOf(pieces).toString());
        },
      ),
      { numRuns: scaled(300) },
    );
  });

  test("give one text whether they were applied at once, or as each came last", async () => {
    await fc.assert(
      fc.property(hostilePieces(), (pieces) => {
        const slowly = new YjsText();
        for (const each of inOrder(pieces)) slowly.apply([each]);
        expect(slowly.toString()).toBe(viewOf(pieces).toString());
      }),
      { numRuns: scaled(500) },
    );
  });

  test("give one text whether or not Yjs has merged the run that holds both their neighbours", () => {
    const b = { client: 2, clock: 1 };
    const updates = [
      { client: 2, update: updateOf(2, letter("a", 0, undefined, undefined)) },
      { client: 2, update: updateOf(2, letter("b", 1, { client: 2, clock: 0 }, undefined)) },
      { client: 1, update: updateOf(1, letter("!", 0, b, b)) },
    ];
    const [atOnce, slowly] = [new YjsText(), new YjsText()];
    atOnce.apply(updates);
    for (const update of updates) slowly.apply([update]);
    expect([atOnce.toString(), slowly.toString()]).toEqual(["ab!", "ab!"]);
  });

  test("leave no debt: what cannot be applied at its turn is not tried again", () => {
    const [x, y] = [new DocNode("x"), new DocNode("y")];
    const waits = updateOf(x.client, letter("!", 0, { client: y.client, clock: 0 }, undefined));
    const base = updateOf(y.client, letter("a", 0, undefined, undefined));
    const view = new YjsText();
    const outcomes = view.apply([
      { client: x.client, update: waits },
      { client: y.client, update: base },
    ]);
    expect(outcomes).toEqual(["partly", "applied"]);
    expect(view.toString()).toBe("a");
  });
});

test("of two updates with one clock the first in the order counts, whole", () => {
  const { client, writer } = new DocNode("forked");
  const piece = (stamp: bigint, text: string): DocPiece => {
    const update = updateOf(client, letter(text, 0, undefined, undefined));
    return { stamp, writer, index: 0, hash: Uint8Array.of(0), update };
  };
  expect(viewOf([piece(2n, "late"), piece(1n, "soon")]).toString()).toBe("soon");
});

describe("an edit", () => {
  const client = 9;
  const view = (text: string): YjsText => {
    const made = new YjsText();
    made.edit(client, [{ at: 0, remove: 0, insert: text }]);
    return made;
  };

  test.each([
    [{ at: 4, remove: 0, insert: "x" }],
    [{ at: 2, remove: 2, insert: "" }],
    [{ at: 0, remove: 0, insert: "\ud83d" }],
  ])("%j of three letters is refused, and those with it", (bad) => {
    const made = view("abc");
    expect(() => made.edit(client, [{ at: 0, remove: 1, insert: "" }, bad])).toThrow(
      expect.objectContaining({ code: "BAD_REQUEST" }),
    );
    expect(made.toString()).toBe("abc");
  });

  test("that would cut a character of two units is refused", () => {
    const made = view("a\u{1f600}b");
    for (const bad of [
      { at: 2, remove: 0, insert: "x" },
      { at: 0, remove: 2, insert: "" },
    ]) {
      expect(() => made.edit(client, [bad])).toThrow(
        expect.objectContaining({ code: "BAD_REQUEST" }),
      );
    }
    made.edit(client, [{ at: 1, remove: 2, insert: "\u{1f680}" }]);
    expect(made.toString()).toBe("a\u{1f680}b");
  });

  test("is refused exactly if a character is cut in the text as the edits before left it", async () => {
    const splice = fc.record({
      at: fc.nat(8),
      remove: fc.nat(3),
      insert: fc.constantFrom("", "a", "\u{1f600}", "b\u{1f680}"),
    });
    await fc.assert(
      fc.property(fc.array(splice, { minLength: 1, maxLength: 5 }), (splices) => {
        let text = "\u{1f600}a\u{1f680}";
        const made = view(text);
        let isValid = true;
        for (const { at, remove, insert } of splices) {
          const parts = [text.slice(0, at), text.slice(at, at + remove), text.slice(at + remove)];
          isValid &&= at + remove <= text.length && parts.every((part) => part.isWellFormed());
          text = parts[0] + insert + parts[2];
        }
        if (!isValid) {
          expect(() => made.edit(client, splices)).toThrow(
            expect.objectContaining({ code: "BAD_REQUEST" }),
          );
          return;
        }
        made.edit(client, splices);
        expect(made.toString()).toBe(text);
      }),
      { numRuns: scaled(2_000) },
    );
  });

  test("of a text beyond the limit is refused before it is made", () => {
    const made = view("abc");
    const insert = "x".repeat(documentLimits.docUnitsMax - 2);
    expect(() => made.edit(client, [{ at: 0, remove: 0, insert }])).toThrow(
      expect.objectContaining({ code: "TOO_LARGE" }),
    );
    expect(made.toString()).toBe("abc");
  });

  test("of much text comes in updates that each fit an entry, no character cut between them", () => {
    const made = new YjsText();
    const insert = `a${"\u{1f600}".repeat(100_000)}`;
    const updates = made.edit(client, [{ at: 0, remove: 0, insert }]);
    updates.push(...made.edit(client, [{ at: 1, remove: 150_000, insert: "x" }]));
    expect(updates.length).toBeGreaterThan(10);
    expect(Math.max(...updates.map(({ length }) => length))).toBeLessThan(limits.valueBytesMax / 2);
    const again = new YjsText();
    again.apply(updates.map((update) => ({ client, update })));
    expect(again.toString()).toBe(`ax${insert.slice(150_001)}`);
  });

  test("is refused when this client's own text could not be applied, or its clock would be used twice", () => {
    const made = new YjsText();
    const update = updateOf(client, letter("a", 0, { client: 4, clock: 0 }, undefined));
    expect(made.apply([{ client, update }])).toEqual(["partly"]);
    expect(() => made.edit(client, [{ at: 0, remove: 0, insert: "b" }])).toThrow(
      expect.objectContaining({ code: "REFUSED" }),
    );
  });
});

describe("an update made elsewhere", () => {
  test("is taken when it goes on where this client's text ends", () => {
    const here = new YjsText();
    const there = new YjsText();
    const [first] = there.edit(5, [{ at: 0, remove: 0, insert: "one" }]);
    const [second] = there.edit(5, [{ at: 3, remove: 0, insert: " two" }]);
    expect(() => here.applyOwn(5, second!)).toThrow(expect.objectContaining({ code: "CONFLICT" }));
    here.applyOwn(5, first!);
    here.applyOwn(5, second!);
    expect(here.toString()).toBe("one two");
    expect(() => here.applyOwn(5, second!)).toThrow(expect.objectContaining({ code: "CONFLICT" }));
  });

  test("that hangs on text or deletes text that is not here is not taken", () => {
    const there = new YjsText();
    const here = new YjsText();
    there.edit(6, [{ at: 0, remove: 0, insert: "theirs" }]);
    const [beside] = there.edit(5, [{ at: 3, remove: 0, insert: "x" }]);
    const [without] = there.edit(5, [{ at: 0, remove: 1, insert: "" }]);
    for (const update of [beside!, without!]) {
      expect(() => here.applyOwn(5, update)).toThrow(expect.objectContaining({ code: "CONFLICT" }));
    }
    expect(here.toString()).toBe("");
  });
});
