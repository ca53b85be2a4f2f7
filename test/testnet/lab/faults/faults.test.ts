import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseProbability } from "../../../../testnet/lab/faults/faults.ts";
import {
  blockedSenders,
  formatPartition,
  parsePartition,
  partitionedFrom,
} from "../../../../testnet/lab/record/partition.ts";
import { formatNodeSet, parseNodeSet } from "../../../../testnet/lab/record/node-set.ts";
import { codedError } from "../../../support/coded-error.ts";

test("a cut holds in both directions, between nodes that share no group alone", async () => {
  const groupsOf = fc.array(fc.subarray([0, 1, 2, 3]), { minLength: 2 });
  await fc.assert(
    fc.property(groupsOf, (groups) => {
      const nodes = [...groups.keys()];
      const partition = [0, 1, 2, 3].map((group) =>
        nodes.filter((node) => groups[node]?.includes(group)),
      );
      for (const a of nodes) {
        for (const b of nodes) {
          const [ofA = [], ofB = []] = [groups[a], groups[b]];
          const apart =
            ofA.length > 0 && ofB.length > 0 && !ofA.some((group) => ofB.includes(group));
          expect(partitionedFrom(partition, a).includes(b)).toBe(apart);
        }
      }
    }),
  );
});

test("a node in two groups is a bridge between them", () => {
  const { partition } = parsePartition(["0-2", "2-4"], 5);
  expect(partitionedFrom(partition, 2)).toEqual([]);
  expect(partitionedFrom(partition, 0)).toEqual([3, 4]);
  expect(partitionedFrom(partition, 4)).toEqual([0, 1]);
});

test("one way, those behind the arrow hear nothing of those before it", () => {
  const cut = parsePartition(["0-1>2-3"], 5);
  expect(cut.partition).toBeNull();
  expect([0, 1, 2, 3, 4].map((index) => blockedSenders(cut.oneWay, index))).toEqual([
    [],
    [],
    [0, 1],
    [0, 1],
    [],
  ]);
});

test("both kinds at once are read and shown", () => {
  expect(formatPartition(parsePartition(["0-1", "3>0", "3-4"], 5))).toBe("0-1 | 3-4, 3 > 0");
});

test("healed, nobody is cut from anybody", () => {
  expect(partitionedFrom(null, 0)).toEqual([]);
  expect(formatPartition({ partition: null, oneWay: [] })).toBe("");
});

describe("a partition", () => {
  test("has groups that may leave nodes out", () => {
    expect(parsePartition(["0-1", "3", "4,5"], 10).partition).toEqual([[0, 1], [3], [4, 5]]);
  });

  test("with a single group cuts it from all other nodes", () => {
    expect(parsePartition(["1,3"], 5).partition).toEqual([
      [1, 3],
      [0, 2, 4],
    ]);
  });

  test.each([
    [["0-9"]],
    [["0-4", "0-4"]],
    [["0-4", "5-10"]],
    [["0-4", ""]],
    [["3>3"]],
    [["1>2>3"]],
  ])("%j is refused", async (words) => {
    await codedError(() => parsePartition(words, 10), "USAGE");
  });
});

test.each([
  ["3", [3]],
  ["0-4", [0, 1, 2, 3, 4]],
  ["0,2,4", [0, 2, 4]],
  ["7,0-2,1", [0, 1, 2, 7]],
])("%s is a set of nodes", (text, nodes) => {
  expect(parseNodeSet(text, 10)).toEqual(nodes);
});

test.each([
  "",
  ",",
  "a",
  "-1",
  "1-",
  "1--2",
  "1 2",
  "0x1",
  "1.5",
  "99999999999",
  "5-3",
  "10",
  "0-10",
])("%j is none in a testnet of ten", async (text) => {
  await codedError(() => parseNodeSet(text, 10), "USAGE");
});

test("a probability is a number or a percentage", async () => {
  expect(["0.1", "10%", "0.5%", ".5", "1.0", "100%"].map(parseProbability)).toEqual([
    0.1, 0.1, 0.005, 0.5, 1, 1,
  ]);
  for (const text of ["", "%", "0", "0%", "1", "1.1", "101%", "-1", "10 %", "x"]) {
    await codedError(() => parseProbability(text), "USAGE");
  }
});

test("every set is read back from its shortest spelling", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(fc.nat(253), { minLength: 1 }), (drawn) => {
      const nodes = drawn.toSorted((a, b) => a - b);
      expect(parseNodeSet(formatNodeSet(nodes), 254)).toEqual(nodes);
    }),
  );
  expect(formatNodeSet([0, 1, 2, 3, 4, 7])).toBe("0-4,7");
});
