import { expect, test } from "vitest";
import { reachabilityOf } from "../../../../testnet/judge/model/sides.ts";
import { parsePartition } from "../../../../testnet/lab/record/partition.ts";

const during = (words: string) => reachabilityOf(parsePartition(words.split(" "), 5), 5);

test.each([
  [
    "0-1 2-4",
    [
      [0, 1],
      [2, 3, 4],
    ],
  ],
  ["0-2 2-4", [[0, 1, 2, 3, 4]]],
  ["0,1 1,2 2,3 3,4 4,0", [[0, 1, 2, 3, 4]]],
  [
    "0-1>2-4",
    [
      [0, 1],
      [2, 3, 4],
    ],
  ],
  ["0 1-4", [[0], [1, 2, 3, 4]]],
])("%s leaves those sides that reach one another both ways", (words, sides) => {
  expect(during(words).sides).toEqual(sides);
});

test("a one-way cut is heard in the other direction", () => {
  const { hears } = during("0-1>2-4");
  expect(hears(0, 3)).toBe(true);
  expect(hears(3, 0)).toBe(false);
});
