import { expect, test } from "vitest";
import {
  partitionKinds,
  randomPartition,
} from "../../../../testnet/commands/partition-test/partitions.ts";
import { passedText } from "../../../../testnet/commands/partition-test/report.ts";
import { reachabilityOf } from "../../../../testnet/judge/model/sides.ts";
import { parsePartition } from "../../../../testnet/lab/record/partition.ts";
import { seededRandom } from "../../../../testnet/lab/faults/random-faults.ts";

test.each(partitionKinds)("%s can be drawn for any number of nodes from four", (kind) => {
  const random = seededRandom(1);
  for (let count = 4; count <= 12; count++) {
    const cut = parsePartition(randomPartition(kind, count, random), count);
    const { sides } = reachabilityOf(cut, count);
    expect(sides.flat().toSorted((a, b) => a - b)).toEqual([...Array(count).keys()]);
    if (["full", "majority", "isolated", "one-way"].includes(kind)) {
      expect(sides.length).toBeGreaterThan(1);
    }
  }
});

test("a pass names the slowest round, and never rounds its time down", () => {
  expect(passedText([900, 25_419], 4, 0)).toMatch(/within 25.5 s after each partition healed$/);
});

test("a pass admits the writes about which it says nothing", () => {
  expect(passedText([900], 4, 3)).toContain("3 unanswered writes may or may not have taken effect");
});
