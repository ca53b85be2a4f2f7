/** What a restore adds to a namespace that has its own writes. */
import { expect, test } from "vitest";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import type { Value } from "../../../../src/core/value.ts";
import { counterAdd, counterDelete } from "../../../../src/crdt/counter.ts";
import { logAppend, logDelete } from "../../../../src/crdt/log.ts";
import { multiValueWrite } from "../../../../src/crdt/multi-value.ts";
import { recordChange, recordDelete } from "../../../../src/crdt/record.ts";
import { registerEntry } from "../../../../src/crdt/register.ts";
import { setAdd, setRemove } from "../../../../src/crdt/set.ts";
import { docKeyRef } from "../../../../src/crdt/text.ts";
import type { Item } from "../../../../src/features/data/export/format.ts";
import { missingPart } from "../../../../src/features/data/namespaces/missing-part.ts";
import { scopeNamespace as ns } from "../../../../src/private-namespaces/genesis.ts";
import type { State } from "../../../../src/state/state.ts";
import type { Write } from "../../../../src/state/write.ts";
import { Group } from "../../../private-namespaces/fixture.ts";

const text = (value: string): Value => ({ kind: "text", bytes: encodeUtf8(value) });
const [key, old, newer] = ["k", text("old"), text("new")];
const [a, b] = [
  { name: "a", value: old },
  { name: "b", value: old },
];
const items = {
  register: { type: "register", key, value: old },
  multi: { type: "multi", key, values: [old] },
  record: { type: "record", key, fields: [a, b] },
  counter: { type: "counter", key, value: 10n },
  set: { type: "set", key, element: "e" },
  log: { type: "log", key, value: old },
} satisfies Record<string, Item>;

type Step = (state: State) => Write;
const put =
  (value?: Value): Step =>
  () =>
    registerEntry(key, value);
const multi =
  (value: Value): Step =>
  (state) =>
    multiValueWrite(state, ns, key, value);
const field =
  (name: string, value?: Value): Step =>
  (state) =>
    recordChange(state, ns, key, [{ name, value }]);
const count =
  (by: bigint): Step =>
  () =>
    counterAdd(key, by);
const add: Step = (state) => setAdd(state, ns, key, "e");
const append: Step = () => logAppend(key, newer);
const onlyB = { ...items.record, fields: [b] };

test.each<[string, Item, Step[], Item | undefined, boolean]>([
  ...Object.values(items).map((item): [string, Item, Step[], Item, boolean] => [
    `an absent ${item.type}`,
    item,
    [],
    item,
    false,
  ]),
  ["an equal register", items.register, [put(old)], undefined, false],
  ["a changed register", items.register, [put(newer)], undefined, true],
  ["a deleted register", items.register, [put(old), put()], undefined, true],
  ["an equal multi-value", items.multi, [multi(old)], undefined, false],
  ["a changed multi-value", items.multi, [multi(newer)], undefined, true],
  ["an equal record", items.record, [field("a", old), field("b", old)], undefined, false],
  ["a record that lacks a field", items.record, [field("a", old)], onlyB, false],
  ["a changed and an absent field", items.record, [field("a", newer)], onlyB, true],
  [
    "a removed field",
    items.record,
    [field("a", old), field("b", old), field("b")],
    undefined,
    true,
  ],
  ["a deleted record", items.record, [field("a", old), () => recordDelete(key)], undefined, true],
  ["an equal counter", items.counter, [count(10n)], undefined, false],
  ["a changed counter", items.counter, [count(11n)], undefined, true],
  ["a deleted counter", items.counter, [count(10n), () => counterDelete(key)], undefined, true],
  ["a present element", items.set, [add], undefined, false],
  [
    "a removed element",
    items.set,
    [add, (state) => setRemove(state, ns, key, "e")],
    undefined,
    true,
  ],
  ["a deleted log", items.log, [append, () => logDelete(key)], undefined, true],
])(
  "a restore adds only what the namespace never had: %s",
  async (_, item, steps, missing, differs) => {
    const group = new Group();
    const { state, node } = group.add(3).held.serve();
    for (const step of steps) await group.finish(node.write(ns, [step(state)]));
    const target = { shownAs: "@pay", state, namespace: ns, readDocument: async () => undefined };
    expect(await missingPart(target, item)).toEqual({ missing, differs });
  },
);

test.each(["old", "new"])("a document with the text %s stays as it is", async (held) => {
  const group = new Group();
  const { state, node } = group.add(3).held.serve();
  await group.finish(node.write(ns, [{ ...docKeyRef(ns, key), body: Uint8Array.of(0) }]));
  const target = { shownAs: "@pay", state, namespace: ns, readDocument: async () => held };
  const compared = await missingPart(target, { type: "doc", key, text: "old" });
  expect(compared).toEqual({ missing: undefined, differs: held === "new" });
});
