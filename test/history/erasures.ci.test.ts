/** What the history keeps of erased values, and when it holds them. `npm run sim -- --careless` tries whole lives. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { peerIdOf } from "../../src/core/ids.ts";
import {
  counterAdd,
  counterDelete,
  encodeCounterSums,
  readCounter,
  sumsOf,
} from "../../src/crdt/counter.ts";
import { counterRestore } from "../../src/features/data/erasures/types/counter.ts";
import { itemsOf, logAppend, logAppends, logCompact, logDelete } from "../../src/crdt/log.ts";
import { multiValueWrite } from "../../src/crdt/multi-value.ts";
import { readRecord, recordChange, recordDelete } from "../../src/crdt/record.ts";
import { noteConfirmation } from "../../src/state/deletions/confirmations.ts";
import { decodeBundle } from "../../src/state/format/bundle.ts";
import { decodeEntry, encodeEntry, mergeClasses } from "../../src/state/format/entry.ts";
import {
  marksOf,
  withLifetime,
  withLoss,
  withPredecessor,
} from "../../src/state/format/extensions.ts";
import { encodeFields } from "../../src/state/format/record-fields.ts";
import { typedKeyOf } from "../../src/history/erasure-rows.ts";
import { stateLimits } from "../../src/state/limits.ts";
import { lastBatchNumber } from "../../src/state/storage/batch-log.ts";
import { meet, Node, ns, text } from "../crdt/writing-node.ts";
import { makeBatch, register, somePeer, stampOf, testWriter, wallMs } from "../../harness/state.ts";

const dayMs = 86_400_000;
const limits = { ageMs: 7 * dayMs, bytes: 2 ** 20 };

/** Later ones have later clocks, so that their concurrent writes win. */
function members(bytes = limits.bytes): [Node, Node, Node] {
  const nodes = ["ann", "bob", "cat"].map((name, at) => {
    const node = new Node(name);
    node.state.keepHistory({ ...limits, bytes }, wallMs - 1);
    node.nowMs += at * 1_000;
    return node;
  });
  return nodes as [Node, Node, Node];
}

const erasures = ({ state }: Node, type: string) =>
  Array.from(state.erasures.of({ namespace: ns, type, key: "k" }), (erasure) => {
    return { ...erasure, entries: [...erasure.entries()] };
  });
const holds = ({ state }: Node) => [...state.history.unseen.list()];
const heldTypes = (node: Node): string[] => holds(node).map(({ name }) => typedKeyOf(name).type);
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const set = (node: Node, name: string, value?: string): void =>
  node.write(
    recordChange(node.state, ns, "k", [{ name, value: value === undefined ? value : text(value) }]),
  );
const erasedItems = (node: Node): string[][] =>
  erasures(node, "log").map(({ entries }) =>
    entries
      .flatMap(itemsOf)
      .map(({ body }) => textOf(body.subarray(1)))
      .toSorted(),
  );
const erasedFields = (node: Node): string[][] =>
  erasures(node, "record").map(({ entries }) =>
    readRecord("k", entries)!.fields.map(({ name, value }) => `${name}=${textOf(value.bytes)}`),
  );

/** As after an absence: only the last batch arrives, since it has replaced the others. */
const takeLast = (node: Node, from: Node) =>
  node.state.ingest(from.bundles.at(-1)!, somePeer, node.nowMs);

function pruneAfter(node: Node, days: number): void {
  while (node.state.history.prune(wallMs + days * dayMs));
}

/** What 0.8.0 writes has no marks. */
function fromOldRelease(
  node: Node,
  entry: Parameters<typeof makeBatch>[0]["entries"][number],
  stamp: bigint,
): void {
  const batch = makeBatch({
    writer: testWriter("old"),
    namespace: ns,
    entries: [entry],
    stamp,
  });
  expect(node.state.ingest(batch.bundle(), somePeer, wallMs + 5_000).applied).toBe(1);
}

function confirm({ state }: Node, name: string, stamp = stampOf(wallMs + 500)): void {
  const compared = { batchNumber: lastBatchNumber(state.signed), stamp };
  noteConfirmation(
    state.signed as never,
    peerIdOf(testWriter(name).identity.publicKey),
    compared,
    dayMs,
  );
}

const kinds = {
  register: [(node: Node, value: string) => node.write(register("k", value)), () => register("k")],
  record: [(node: Node, value: string) => set(node, "f", value), () => recordDelete("k")],
  counter: [(node: Node) => node.write(counterAdd("k", 1n)), () => counterDelete("k")],
  log: [
    (node: Node, value: string) => node.write(logAppend("k", text(value))),
    () => logDelete("k"),
  ],
} as const;

describe.each(Object.entries(kinds))("a %s", (type, [write, deletion]) => {
  test("that its eraser had seen is not held, also if the eraser has written it again", () => {
    const [ann, bob] = members();
    write(ann, "seen");
    bob.take(ann);
    bob.write(deletion());
    write(bob, "again");
    if (type === "log") bob.write(deletion());
    takeLast(ann, bob);
    expect(ann.state.valueCount(ns)).toBe(type === "log" ? 0 : 1);
    expect(holds(ann)).toEqual([]);
  });

  test("that its eraser had not seen is held by its author alone, beyond the days of history", () => {
    const [ann, bob, cat] = members();
    write(ann, "seen");
    bob.take(ann);
    confirm(ann, "bob");
    write(ann, "unseen");
    cat.take(ann);
    bob.write(deletion());
    meet(ann, bob, cat);
    expect([ann, bob, cat].map(heldTypes)).toEqual([[type], [], []]);
    const [hold] = holds(ann);
    const kept = () => [
      ...new Set(ann.state.history.versionsOf(hold!.name).map(({ stamp }) => stamp)),
    ];
    pruneAfter(ann, 400);
    expect(kept()).toEqual([hold!.stamp]);
    ann.state.history.release(hold!);
    ann.state.history.release(hold!);
    expect(ann.state.history.unseen.totals()).toEqual({ holds: 0, bytes: 0, refused: 0 });
    pruneAfter(ann, 400);
    expect(kept()).toEqual([]);
  });

  test("is held if its eraser was rolled back after it had confirmed it", () => {
    const [ann, bob] = members();
    write(ann, "forgotten by bob");
    confirm(ann, "bob");
    write(bob, "other");
    bob.write(deletion());
    takeLast(ann, bob);
    expect(heldTypes(ann)).toEqual([type]);
  });
});

describe("an eraser on 0.8.0", () => {
  const stamp = stampOf(wallMs + 1_000);
  const deletion = { class: mergeClasses.appendOnly, type: "log", key: "k", epoch: stamp };

  test.each([
    ["has confirmed the work", "old", 500, 0, []],
    ["has not, although another member has", "bob", 500, 0, ["log"]],
    ["has confirmed only earlier timestamps", "old", -1, 0, ["log"]],
    ["has confirmed only earlier batches", "old", 500, 1, ["log"]],
  ])("%s", (_, name, confirmedMs, later, held) => {
    const [ann] = members();
    ann.write(logAppend("k", text("a")));
    confirm(ann, name, stampOf(wallMs + confirmedMs));
    if (later) ann.write(logAppend("k", text("b")));
    fromOldRelease(ann, deletion, stamp);
    expect(heldTypes(ann)).toEqual(held);
  });

  test("is unknown if another member's item brings the new epoch", () => {
    const [ann] = members();
    ann.write(logAppend("k", text("a")));
    confirm(ann, "old");
    fromOldRelease(ann, { ...deletion, body: Uint8Array.of(0) }, stamp + 1n);
    expect(heldTypes(ann)).toEqual(["log"]);
    expect(erasures(ann, "log")).toMatchObject([{ stamp, author: undefined }]);
  });
});

test("a deletion that arrives after an item of its epoch ends the hold", () => {
  const [ann, bob, cat] = members();
  ann.write(logAppend("k", text("a")));
  bob.take(ann);
  bob.write(logDelete("k"));
  cat.take(bob);
  cat.write(logAppend("k", text("b")));
  ann.take(cat);
  expect(heldTypes(ann)).toEqual(["log"]);
  ann.take(bob);
  expect(heldTypes(ann)).toEqual([]);
  expect(erasedItems(ann)).toEqual([["a"]]);
});

test("an item that the eraser missed between two others is held", () => {
  const [ann, bob] = members();
  ann.write(...["a", "b", "c"].map((item) => logAppend("k", text(item))));
  for (const at of [0, 2]) bob.state.ingest(ann.bundles[at]!, somePeer, wallMs);
  bob.write(logDelete("k"));
  ann.take(bob);
  expect(heldTypes(ann)).toEqual(["log"]);
});

test("counting and compacting erase nothing", () => {
  const [ann] = members();
  ann.write(counterAdd("k", 1n), counterDelete("k"), logAppend("k", text("x")), logDelete("k"));
  const before = ann.state.history.bytes;
  ann.write(counterAdd("k", 1n), counterAdd("k", 1n));
  ann.write(
    ...logAppends(
      "k",
      Array.from({ length: 20 }, () => text("x")),
    ),
    logCompact("k"),
  );
  expect(ann.state.valueCount(ns)).toBe(2);
  expect(ann.state.history.bytes).toBe(before);
});

test("of a record, the history keeps the fields that a write changes or removes", () => {
  const [ann, bob] = members();
  set(ann, "a", "1");
  set(ann, "b", "2");
  bob.take(ann);
  set(bob, "a", "1");
  set(bob, "a", "3");
  set(bob, "b");
  set(bob, "b", "4");
  ann.take(bob);
  for (const node of [ann, bob]) expect(erasedFields(node)).toEqual([["b=2"], ["a=1"]]);
  expect(holds(ann)).toEqual([]);
});

test("a field that lost to a concurrent write is held until its author writes that field", () => {
  const [ann, bob] = members();
  set(ann, "a", "mine");
  set(bob, "a", "theirs");
  meet(ann, bob);
  expect([erasedFields(ann), erasedFields(bob)]).toEqual([[["a=mine"]], []]);
  set(ann, "b", "other");
  expect(heldTypes(ann)).toEqual(["record"]);
  set(ann, "a", "again");
  expect(holds(ann)).toEqual([]);
});

test("a field that was hidden on the eraser's disk counts as unseen", () => {
  const [ann, bob] = members();
  set(ann, "a", "mine");
  set(bob, "a", "theirs");
  bob.take(ann);
  bob.write(recordDelete("k"));
  takeLast(ann, bob);
  expect(heldTypes(ann)).toEqual(["record"]);
});

test("a batch that writes one record twice is applied", () => {
  const [ann] = members();
  const entries = ["1", "2", "3"].map((value) => {
    const body = encodeFields([{ name: "a", stamp: 1n, value: Buffer.from(`\0${value}`) }]);
    return { class: mergeClasses.perWriter, type: "record", key: "k", body };
  });
  ann.state.ingest(
    makeBatch({ writer: testWriter("old"), namespace: ns, entries }).bundle(),
    somePeer,
    wallMs,
  );
  expect(ann.state.valueCount(ns)).toBe(1);
});

test.each([
  ["the winner has the same value", register("k", "theirs")],
  ["it has a lifetime", withLifetime(register("k", "mine"), 60_000)],
])("a put that lost is not held if %s", (_, put) => {
  const [ann, bob] = members();
  ann.write(put);
  bob.write(register("k", "theirs"));
  ann.take(bob);
  expect(holds(ann)).toEqual([]);
  expect([...ann.state.history.versionsOf({ namespace: ns, key: "k" })]).toHaveLength(1);
});

test("a replaced value of a multi-value key is kept, but never held", () => {
  const [ann, bob] = members();
  ann.write(multiValueWrite(ann.state, ns, "k", text("first")));
  bob.take(ann);
  bob.write(multiValueWrite(bob.state, ns, "k", text("second")));
  ann.take(bob);
  expect([erasures(ann, "multi").length, holds(ann).length]).toEqual([1, 0]);
});

test("programs that race for one key have one hold at most, and its notice waits", () => {
  const [ann, bob] = members();
  const noticeTimes = Array.from({ length: 100 }, (_, round) => {
    ann.nowMs = bob.nowMs + 1_000;
    bob.nowMs += 2_000;
    ann.write(register("k", `ann ${round}`));
    bob.write(register("k", `bob ${round}`));
    meet(ann, bob);
    expect(holds(ann)).toHaveLength(1);
    return holds(ann)[0]!.noticeMs;
  });
  const { ownVersionsMin } = stateLimits.busyKey;
  expect(noticeTimes.filter((ms) => ms === 0)).toHaveLength(ownVersionsMin);
  expect(noticeTimes.at(-1)).toBe(bob.nowMs + dayMs);
  ann.nowMs = bob.nowMs + 2 * dayMs;
  bob.nowMs = ann.nowMs + 1_000;
  ann.write(register("k", "by hand"));
  bob.write(register("k", "by hand too"));
  ann.nowMs = bob.nowMs;
  ann.take(bob);
  expect(holds(ann)).toMatchObject([{ noticeMs: 0 }]);
});

test("holds are bounded by bytes, and none makes room for another", () => {
  const [ann, bob] = members(10_000);
  for (const node of [ann, bob])
    for (const key of "abcde") node.write(register(key, (node === ann ? key : "-").repeat(3_000)));
  ann.take(bob);
  expect(holds(ann).map(({ name }) => name.key)).toEqual(["a", "b", "c"]);
  expect(ann.state.history.unseen.totals()).toMatchObject({ holds: 3, refused: 2 });
  expect([...ann.state.history.versionsOf({ namespace: ns, key: "e" })]).toHaveLength(1);
  ann.state.history.unseen.forgetRefused();
  expect(ann.state.history.unseen.totals()).toMatchObject({ holds: 3, refused: 0 });
});

test("turning the history off erases what it holds", () => {
  const [ann, bob] = members();
  for (const node of [ann, bob]) node.write(register("k", `secret ${node.nowMs}`));
  ann.take(bob);
  ann.state.keepHistory(limits, wallMs);
  expect(holds(ann)).toHaveLength(1);
  ann.state.keepHistory({ ageMs: 0, bytes: 0 }, wallMs);
  pruneAfter(ann, 0);
  ann.state.keepHistory(limits, wallMs);
  expect([holds(ann), [...ann.state.history.versionsOf({ namespace: ns, key: "k" })]]).toEqual([
    [],
    [],
  ]);
});

describe("a long log", () => {
  const append = (node: Node, count: number): void =>
    node.write(
      ...Array.from({ length: count }, (_, at) => logAppend("k", text(`${at}`.padEnd(100_000)))),
    );

  test("is kept whole for its days, also in another copy of the history", () => {
    const [ann, bob] = members();
    append(ann, 8);
    ann.write(logDelete("k"));
    expect(erasedItems(ann)[0]).toHaveLength(8);
    const page = ann.state.history.page(0, { versionsMax: 100, bytesMax: 2 ** 24 });
    bob.state.history.absorb(page, true, bob.nowMs);
    const { bytes } = bob.state.history;
    bob.state.history.absorb(page, false, bob.nowMs);
    expect(bob.state.history.bytes).toBe(bytes);
    expect(erasedItems(bob)).toEqual(erasedItems(ann));
    ann.write(..."abcdefgh".split("").map((value) => register("other", value.repeat(200_000))));
    expect(erasedItems(ann)[0]).toHaveLength(8);
    pruneAfter(ann, 8);
    expect([erasedItems(ann), ann.state.history.bytes]).toEqual([[], 0]);
  });

  test("that exceeds the history pushes nothing out, and only its unseen items are held", () => {
    const [ann, bob] = members();
    ann.write(register("other", "1"), register("other", "2"));
    append(bob, 12);
    ann.take(bob);
    ann.write(logAppend("k", text("mine")));
    bob.write(logDelete("k"));
    ann.take(bob);
    expect([erasedItems(ann)[0]!.length, erasedItems(bob)[0]!.length]).toEqual([13, 12]);
    expect([...ann.state.history.versionsOf({ namespace: ns, key: "other" })]).toHaveLength(1);
    pruneAfter(ann, 8);
    expect(erasedItems(ann)).toEqual([["mine"]]);
  });
});

describe("a deleted counter", () => {
  let spareWriter = 0;
  function restore(node: Node, erasure = erasures(node, "counter")[0]!): void {
    for (let written = -1; written < node.bundles.length;) {
      written = node.bundles.length;
      node.write({ ...counterRestore("k", erasure.entries), spareWriter: spareWriter++ % 1_000 });
    }
  }

  test.each(["012", "021", "102", "120", "201", "210"])(
    "gets each addition back once, in the order %s",
    (order) => {
      const all = members();
      const [ann, bob, cat] = all;
      for (const node of all) node.write(counterAdd("k", 25n));
      meet(...all);
      ann.write(counterAdd("k", 5n));
      bob.write(counterAdd("k", -2n));
      cat.write(counterDelete("k"), counterAdd("k", 1_000n));
      for (const node of [ann, bob]) node.take(cat);
      for (const at of order + order) {
        restore(all[Number(at)]!);
        all[Number(at)]!.write(counterAdd("k", 10_000n));
        meet(...all);
      }
      expect(all.map((node) => node.count())).toEqual([61_078n, 61_078n, 61_078n]);
    },
  );

  test("that was restored and deleted again returns once, whatever is undone in which order", async () => {
    const step = fc.tuple(fc.nat(2), fc.constantFrom("add", "delete", "undo"), fc.nat(5));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 16, size: "max" }), (steps) => {
        const all = members();
        // Each addition is one digit in base 4, so that one that returns twice shows.
        let [shown, next] = [0n, 1n];
        const erased: bigint[] = [];
        for (const [at, action, which] of steps) {
          const node = all[at]!;
          if (action === "add") {
            node.write(counterAdd("k", 2n * next), counterAdd("k", -next));
            [shown, next] = [shown | next, next * 4n];
          } else if (action === "delete" && shown > 0n) {
            node.write(counterDelete("k"));
            erased.unshift(shown);
            shown = 0n;
          } else if (action === "undo" && which < erased.length) {
            restore(node, erasures(node, "counter")[which]);
            shown |= erased[which]!;
          }
          meet(...all);
          expect(node.count() ?? 0n).toBe(shown);
        }
      }),
      { seed: 131, numRuns: 150 },
    );
  });

  test("has what an import took on every member, once, even if only a later entry arrives", () => {
    const [ann, bob] = members();
    const take = (by: bigint): void =>
      ann.write({
        ...counterAdd("k", 0n),
        make: (live, at) =>
          withLoss(counterAdd("k", -by).make(live, at)!, {
            stamp: at.stamp,
            body: encodeCounterSums(sumsOf(by)),
          }),
      });
    ann.write(counterAdd("k", 100n));
    for (const by of [1n, 2n, 4n, 8n, 16n]) take(by);
    ann.write(counterAdd("k", 1_000n));
    takeLast(bob, ann);
    const lost = (node: Node) =>
      erasures(node, "counter").map(({ entries }) => readCounter("k", entries)!.value);
    expect([lost(ann), lost(bob)]).toEqual([
      [16n, 8n, 4n, 2n, 1n],
      [16n, 8n, 4n, 2n],
    ]);
    restore(bob);
    expect(bob.count()).toBe(1_085n);
  });

  test("is written only if something is missing, and without malformed sums", () => {
    const [ann] = members();
    fromOldRelease(
      ann,
      { class: mergeClasses.perWriter, type: "counter", key: "k", body: Uint8Array.of(1) },
      stampOf(wallMs),
    );
    ann.write(counterAdd("k", 3n), counterDelete("k"));
    restore(ann);
    const written = ann.bundles.length;
    restore(ann);
    expect([ann.count(), ann.bundles.length]).toEqual([3n, written]);
  });

  test("with more writers than marks is restored once", () => {
    const [ann] = members();
    for (let left = 300; left > 0; left--) {
      ann.state.author.renewWriter();
      ann.write(counterAdd("k", 3n), counterAdd("k", -1n));
    }
    ann.write(counterDelete("k"));
    restore(ann);
    restore(ann);
    expect(ann.count()).toBe(600n);
    ann.write(counterAdd("k", 1n));
    ann.write(counterDelete("k"));
    for (const erasure of erasures(ann, "counter").toReversed()) restore(ann, erasure);
    expect(ann.count()).toBe(601n);
  });
});

const lastEntry = ({ bundles }: Node) =>
  decodeEntry([...decodeBundle(bundles.at(-1)!).entries.values()][0]!);

describe("marks", () => {
  test("are carried on through the writes of third members, and of the eraser", () => {
    const [ann, bob, cat] = members();
    ann.write(register("k", "ann"));
    bob.take(ann);
    bob.write(register("k", "bob"));
    cat.take(bob);
    cat.write(register("k", "cat"), register("k", "cat again"));
    takeLast(ann, cat);
    expect(holds(ann)).toEqual([]);
  });

  test("of a record's entry name only what its writer has replaced", () => {
    const [ann, bob, cat] = members();
    set(ann, "a", "ann");
    bob.take(ann);
    set(bob, "a", "bob");
    meet(ann, bob, cat);
    set(cat, "b", "1");
    set(cat, "b", "2");
    expect([bob, cat].map((node) => marksOf(lastEntry(node)).size)).toEqual([1, 0]);
  });

  test("are left out where they would say nothing, or earlier releases expect other fields", () => {
    const [ann, bob] = members();
    const fieldsOfLast = (): number[] => [...(lastEntry(ann).extensions ?? [])];
    ann.write(register("k", "first"));
    expect(fieldsOfLast()).toEqual([8, 0]);
    for (const write of [
      withLifetime(register("k", "brief"), 1_000),
      { ...register("k"), epoch: stampOf(wallMs + 1_000, 9) },
    ]) {
      bob.take(ann);
      bob.write(register("k", "bob"));
      ann.take(bob);
      ann.write(write);
      expect(marksOf(lastEntry(ann)).size).toBe(0);
    }
  });

  test("are written without a history too, unless there are none", () => {
    const [ann] = members();
    const bob = new Node("bob");
    bob.write(
      logAppend("own", text("x")),
      logDelete("own"),
      logAppend("own", text("y")),
      logDelete("own"),
    );
    expect(lastEntry(bob).extensions).toBeUndefined();
    ann.write(logAppend("k", text("seen")));
    bob.take(ann);
    bob.write(logDelete("k"));
    ann.take(bob);
    expect([holds(ann), bob.state.history.bytes]).toEqual([[], 0]);
  });
});

test.each([
  ["shares", "log", 0, 0],
  ["schedules", "register", 1, 0],
  ["schedules", "record", 0, 0],
  ["schedules", "log", 2, 1],
  ["default", "path", 0, 0],
])(
  "in namespace %s, a concurrently erased %s leaves %i versions and %i holds",
  (namespace, type, kept, held) => {
    const [ann, bob] = members();
    const path = { class: mergeClasses.appendOnly, type, key: "k" };
    const write = (node: Node, isEraser: boolean): void => {
      const stamp = stampOf(node.nowMs);
      const field = [{ name: "a", value: text(`${isEraser}`) }];
      const appendOnly = isEraser ? { ...path, epoch: stamp } : { ...path, body: Uint8Array.of(0) };
      const entry =
        {
          register: register("k", `${isEraser}`),
          record: recordChange(node.state, namespace, "k", field),
        }[type] ?? appendOnly;
      node.bundles.push(
        node.state.author.write([{ namespace, entries: [entry] }], node.nowMs)[0]!.bundle,
      );
    };
    write(ann, false);
    write(bob, true);
    ann.take(bob);
    expect([[...ann.state.history.sizesIn(namespace)].length, holds(ann).length]).toEqual([
      kept,
      held,
    ]);
    expect(lastEntry(bob).extensions?.includes(10) ?? false).toBe(false);
  },
);

test.each([
  [
    "names it as its predecessor",
    false,
    (stamp: bigint) => withPredecessor(register("k", "new"), stamp),
    [],
  ],
  [
    "is a deletion that was signed again",
    false,
    (stamp: bigint) => ({ ...register("k"), epoch: stamp + 1n }),
    [],
  ],
  [
    "names an earlier one, despite a confirmation",
    true,
    () => withPredecessor(register("k", "new"), 0n),
    ["register"],
  ],
])("a put that loses to a write of 0.8.0 which %s", (_, isConfirmed, winner, held) => {
  const [ann] = members();
  ann.write(register("k", "mine"));
  if (isConfirmed) confirm(ann, "old");
  fromOldRelease(ann, winner(ann.state.clock.last), stampOf(wallMs + 1_000));
  expect(heldTypes(ann)).toEqual(held);
});

describe("after a rollback, which a second store of the member stands for,", () => {
  const copyOf = (name: string, laterMs: number): Node => {
    const copy = new Node(name);
    copy.state.author.renewWriter();
    copy.nowMs += laterMs;
    return copy;
  };

  test.each([
    [-500, ["log"]],
    [500, []],
  ])("a forgotten deletion %i ms after an item holds %j", (laterMs, held) => {
    const [ann] = members();
    const forgotten = copyOf("ann", laterMs);
    forgotten.write(logAppend("k", text("old")), logDelete("k"));
    ann.write(logAppend("k", text("new")));
    takeLast(ann, forgotten);
    expect(heldTypes(ann)).toEqual(held);
  });

  test("a forgotten item does not pass another member's deletion off as its own", () => {
    const [ann, bob] = members();
    const forgotten = copyOf("ann", 5_000);
    ann.write(logAppend("k", text("unseen")));
    bob.write(logAppend("k", text("old")), logDelete("k"));
    forgotten.take(bob);
    forgotten.write(logAppend("k", text("later")));
    ann.take(forgotten);
    expect(heldTypes(ann)).toEqual(["log"]);
  });

  test.each([
    [-500, ["record"]],
    [500, []],
  ])("a forgotten write of a field %i ms after the held one leaves %j", (laterMs, held) => {
    const [ann, bob] = members();
    const forgotten = copyOf("ann", laterMs);
    bob.nowMs = wallMs - 1_000;
    set(bob, "a", "old");
    bob.write(recordDelete("k"));
    set(ann, "a", "new");
    for (const node of [ann, forgotten]) node.take(bob);
    set(forgotten, "a", "forgotten");
    ann.take(forgotten);
    expect(heldTypes(ann)).toEqual(held);
  });
});

test("a hold of several fields ends with the last of them", () => {
  const [ann, bob] = members();
  for (const node of [ann, bob])
    node.write(
      recordChange(
        node.state,
        ns,
        "k",
        ["a", "b"].map((name) => ({ name, value: text(`${node.nowMs}`) })),
      ),
    );
  ann.take(bob);
  set(ann, "a", "again");
  expect(holds(ann).map(({ unproven }) => unproven.size)).toEqual([1]);
  set(ann, "b", "again");
  expect(holds(ann)).toEqual([]);
});

test("erasures of one key have a hold each, unless they share a timestamp", () => {
  const [ann, bob, cat] = members();
  const dan = new Node("dan");
  [cat.nowMs, dan.nowMs] = [bob.nowMs, bob.nowMs + 1];
  for (const [name, node] of Object.entries({ a: bob, b: cat, c: dan })) {
    set(ann, name, "mine");
    set(node, name, "theirs");
  }
  meet(ann, bob, cat, dan);
  expect(holds(ann).map(({ unproven }) => unproven.size)).toEqual([2, 1]);
  expect(ann.state.history.unseen.totals().holds).toBe(2);
  const bytes = ann.state.history.bytes;
  const [hold] = holds(ann).slice(1);
  for (const _ of [1, 2]) ann.state.history.release(hold!);
  expect(ann.state.history.bytes - bytes).toBe([...ann.state.history.sizesIn(ns)].at(-1));
});

test("a field is kept as it was shown, also after a deletion and whichever writer sorts first", () => {
  for (const order of [
    [0, 1],
    [1, 0],
  ]) {
    const all = members();
    set(all[2], "a", "gone");
    all[2].write(recordDelete("k"));
    for (const at of order) {
      meet(...all);
      set(all[at]!, "a", `${at}`);
    }
    meet(...all);
    const dan = new Node("dan");
    for (const node of all) dan.take(node);
    set(dan, "a", "last");
    all[2].take(dan);
    expect(erasedFields(all[2])[0]).toEqual([`a=${order[1]}`]);
  }
});

test("work that finds no room for a hold is in the ordinary history, and expires", () => {
  const [ann, bob] = members(10_000);
  for (const node of [ann, bob])
    for (const key of "abcd") node.write(register(key, (node === ann ? key : "-").repeat(3_000)));
  ann.take(bob);
  pruneAfter(ann, 8);
  expect([...ann.state.history.sizesIn(ns)]).toHaveLength(3);
});

test("a hold is not charged for the fields of others", () => {
  const [ann, bob] = members(10_000);
  set(bob, "large", "x".repeat(20_000));
  ann.take(bob);
  set(ann, "small", "mine");
  bob.write(recordDelete("k"));
  ann.take(bob);
  expect(erasedFields(ann)[0]).toHaveLength(2);
  expect(holds(ann).map(({ bytes }) => bytes < 200)).toEqual([true]);
});

describe("what an import reverts", () => {
  const revert = (node: Node, value: string): void => {
    const entry = register("k", value);
    node.write({
      ...entry,
      bytes: 100,
      make: (_, { stamp }) => {
        node.state.erasures.holdReplaced({ namespace: ns, type: "register", key: "k" }, stamp);
        return entry;
      },
    });
  };

  test("is held, whoever wrote it, until this node writes the key again", () => {
    const [ann, bob] = members();
    bob.write(register("k", "newer"));
    ann.take(bob);
    revert(ann, "older");
    bob.take(ann);
    bob.write(register("k", "seen"));
    ann.take(bob);
    expect(holds(ann)).toMatchObject([{ isRequested: true }]);
    ann.write(register("k", "decided"));
    expect(holds(ann)).toEqual([]);
  });

  test("stays held if a write returns that this node has forgotten", () => {
    const [ann] = members();
    const forgotten = new Node("ann");
    ann.write(register("k", "newer"));
    revert(ann, "older");
    forgotten.state.author.renewWriter();
    forgotten.nowMs = ann.nowMs + 1;
    forgotten.write(register("k", "decided"));
    ann.take(forgotten);
    expect(holds(ann)).toMatchObject([{ isRequested: true }]);
  });

  test("is told from what a member erases", () => {
    const [ann, bob] = members();
    for (const node of [ann, bob]) node.write(register("k", `${node.nowMs}`));
    ann.take(bob);
    expect(holds(ann)).toMatchObject([{ isRequested: false }]);
  });

  test("is not kept while the history is off", () => {
    const [ann] = members();
    ann.state.keepHistory({ ...limits, ageMs: 0 }, wallMs);
    const encoded = encodeEntry({ class: mergeClasses.perWriter, type: "counter", key: "k" });
    const entries = [
      { writer: ann.state.author.writer, stamp: 1n, index: 0, hash: new Uint8Array(32), encoded },
    ];
    ann.state.erasures.keep({ namespace: ns, type: "counter", key: "k" }, 1n, entries);
    ann.write(register("k", "1"), logAppend("k", text("x")), logDelete("k"));
    revert(ann, "2");
    expect([ann.state.history.bytes, holds(ann)]).toEqual([0, []]);
  });
});

test("a value is held if a write that this node has forgotten replaces it unseen", () => {
  const [ann] = members();
  const forgotten = new Node("ann");
  forgotten.state.keepHistory(limits, wallMs - 1);
  forgotten.state.author.renewWriter();
  forgotten.nowMs = ann.nowMs + 1_000;
  ann.write(register("k", "unseen"));
  forgotten.write(register("k", "later"));
  ann.take(forgotten);
  expect(heldTypes(ann)).toEqual(["register"]);
});

test("a value that loses a tie is held, whatever the winner writes afterwards", () => {
  const pair = members().slice(0, 2);
  for (const [at, node] of pair.entries()) {
    node.nowMs = wallMs;
    node.write(register("k", `${at}`));
  }
  meet(...pair);
  const [loser, winner] = pair.toSorted((a, b) => holds(b).length - holds(a).length);
  winner!.write(register("k", "later"));
  loser!.take(winner!);
  expect(heldTypes(loser!)).toEqual(["register"]);
});

test("a field is held if it loses to the first write of a member that was rolled back", () => {
  const [ann, bob] = members();
  set(ann, "a", "mine");
  confirm(ann, "bob");
  set(bob, "a", "theirs");
  ann.take(bob);
  expect(heldTypes(ann)).toEqual(["record"]);
});

test("nothing is held while the history is off", () => {
  const [ann, bob] = members();
  ann.state.keepHistory({ ...limits, ageMs: 0 }, wallMs);
  for (const node of [ann, bob]) node.write(register("k", `${node.nowMs}`));
  ann.take(bob);
  expect(holds(ann)).toEqual([]);
});
