import { expect, test } from "vitest";
import { lostWrites } from "../../../../../src/features/data/kv/history/lost-writes.ts";
import type { PastEntry } from "../../../../../src/history/history-rows.ts";

/** `5>2` is a write at 5 whose author had the one at 2. `5>?` names none, and `-` marks a deletion. */
function versionOf(text: string): PastEntry {
  const [stamp = "", predecessor = ""] = text.replace("-", "").split(">");
  return {
    author: new Uint8Array(32),
    rank: 0,
    stamp: BigInt(stamp),
    predecessor: predecessor === "?" ? undefined : BigInt(predecessor),
    body: text.startsWith("-") ? undefined : Uint8Array.of(0),
  };
}

test.each<[string, string, number[], bigint?]>([
  ["writes in a row lose nothing", "3>2 2>1 1>0", []],
  ["all writes of the other side lose", "4>1 3>2 2>1 1>0", [3, 2]],
  ["a write stays lost when the winner is replaced", "4>3 3>1 2>1 1>0", [2]],
  ["the first of two writes to a new key loses", "2>0 1>0", [1]],
  ["a deletion can lose", "3>1 -2>1 1>0", [2]],
  ["a gap in the history is no loss", "9>8 2>1 1>0", []],
  ["a write that names no predecessor proves no loss", "3>? 2>1 1>0", []],
  ["a deletion that the writer may have collected is no loss", "3>0 -2>1 1>0", []],
  ["a value before the horizon of deletions is no loss", "3>0 1>0", [], 2n],
])("%s", (_name, history, lost, horizon = 0n) => {
  const found = lostWrites(history.split(" ").map(versionOf), horizon);
  expect(Array.from(found, ({ stamp }) => Number(stamp))).toEqual(lost);
});
