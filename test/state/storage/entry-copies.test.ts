import { expect, test } from "vitest";
import { addCopies } from "../../../src/state/storage/entry-copies.ts";
import { batchRecordKey, tables } from "../../../src/state/storage/tables.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { checkTables } from "../check-tables.ts";
import { dump, openState, register, wallMs } from "../../../harness/state.ts";

const keys = Array.from({ length: 30 }, (_, index) => `key ${100 + index}`);
const plainRowBytes = 47;

function written(order: readonly string[]) {
  const store = memoryStore();
  const state = openState(store);
  const entries = [
    ...order.map((key) => register(key, "small")),
    register("large", "x".repeat(1_000)),
    register("deleted"),
  ];
  state.author.write(
    [
      { namespace: "default", entries },
      { namespace: "default", entries: [register(keys[0]!, "later")] },
    ],
    wallMs,
  );
  checkTables(store, [state.author.writer.toHex()]);
  const rows = [
    ...store.range({ from: Uint8Array.of(tables.keys), to: Uint8Array.of(tables.keys + 1) }),
  ];
  return { store, copies: rows.filter(({ value }) => value[plainRowBytes] === 0) };
}

test("only small values of scattered batches are copied", () => {
  expect(written(keys).copies).toHaveLength(0);
  expect(written(keys.toReversed()).copies).toHaveLength(29);
});

test("a migration adds the copies that a write would, and none of overwritten values", () => {
  const { store, copies } = written(keys.toReversed());
  const expected = dump(store);
  store.transaction((tx) => {
    for (const { key, value } of copies) tx.put(key, value.subarray(0, plainRowBytes));
    addCopies(tx, 1, tx.get(batchRecordKey(1))!);
  });
  expect(dump(store)).toEqual(expected);
});
