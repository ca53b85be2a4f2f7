/** Which rows a version vector gets. Their number is limited, and releases up to 0.5.0 know only first spans. */
import { expect, test } from "vitest";
import { counterAdd } from "../../../src/crdt/counter.ts";
import {
  laterSpanName,
  spansUpTo,
  VersionVector,
} from "../../../src/state/deletions/version-vector.ts";
import type { Write } from "../../../src/state/write.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { openState, register, wallMs } from "../../../harness/state.ts";

function newStore() {
  const store = memoryStore();
  const state = openState(store);
  return {
    state,
    write: (entry: Write) =>
      state.author.write([{ namespace: "default", entries: [entry] }], wallMs),
    names: () =>
      new Set(
        new VersionVector(store, () => state.author.writer)
          .next(9)
          .map(({ writer }) => writer.join()),
      ),
  };
}

test.each([
  ["a value", 1, register("k", "v")],
  ["a deletion", 0, register("k")],
  ["a counter", 0, counterAdd("c", 1n)],
])("%s adds %i spans, since only a recoverable value needs one", (_, spans, entry) => {
  const { write, names } = newStore();
  write(entry);
  expect(names().size).toBe(spans);
});

test("each new writer id begins with a first span, which has its name", () => {
  const { state, write, names } = newStore();
  const writers = new Set<string>();
  for (let count = 0; count < 2; count++) {
    write(register("k", "v"));
    writers.add(state.author.writer.join());
    state.author.renewWriter();
  }
  expect(names()).toEqual(writers);
});

test("a span that begins after what was compared takes no row", () => {
  const span = { writer: laterSpanName({ writer: new Uint8Array(40), stamp: 5n }), stamp: 9n };
  expect([spansUpTo([span], 4n), spansUpTo([span], 5n)]).toEqual([[], [{ ...span, stamp: 5n }]]);
});
