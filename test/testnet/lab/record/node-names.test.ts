import * as fc from "fast-check";
import { expect, test } from "vitest";
import { untriedKinds } from "../../../../testnet/lab/faults/fault-kinds.ts";
import { parseDirections } from "../../../../testnet/lab/faults/faults.ts";
import { parsePartition } from "../../../../testnet/lab/record/partition.ts";
import { parseNodeSet } from "../../../../testnet/lab/record/node-set.ts";
import { parseScenario } from "../../../../testnet/run/scenario/parse.ts";
import { codedError } from "../../../support/coded-error.ts";

const count = 12;
const all = [...Array(count).keys()];
const prefix = fc.constantFrom("", "node-", "n");
/** The last node is in no set, so that each set can be cut off from it. */
const index = fc.nat(count - 2);
const single = fc.tuple(prefix, index).map(([name, at]) => ({ text: `${name}${at}`, nodes: [at] }));
const range = fc.tuple(prefix, index, prefix, index).map(([from, a, to, b]) => ({
  text: `${from}${Math.min(a, b)}-${to}${Math.max(a, b)}`,
  nodes: all.slice(Math.min(a, b), Math.max(a, b) + 1),
}));

function readings(set: string): unknown[] {
  return [
    parsePartition([set, `11>${set}`], count),
    parseDirections([set, "11"], count),
    untriedKinds(
      [
        ["partition", set],
        ["kill", set],
      ],
      count,
    ),
  ];
}

test("any mix of names, numbers and ranges means the same nodes everywhere", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(single, range), { minLength: 1, maxLength: 4 }), (parts) => {
      const texts = parts.map(({ text }) => text);
      const set = texts.join(",");
      const meant = all.filter((at) => parts.some(({ nodes }) => nodes.includes(at)));
      expect(parseNodeSet(set, count)).toEqual(meant);
      expect(readings(set)).toEqual(readings(meant.join(",")));
      for (const on of [set, texts]) {
        const file = `nodes = ${count}\n[[step]]\nwrite = "all"\non = ${JSON.stringify(on)}`;
        expect(parseScenario("a.toml", file).steps[0]).toMatchObject({ on: meant });
      }
    }),
  );
});

test("all is every node", () => {
  expect(parseNodeSet("all", count)).toEqual(all);
  expect(untriedKinds([["kill", "all"]], count)).not.toContain("outage");
});

test.each([
  ["node-12", "there is no node 12: the last one is 11"],
  ["node-3-node-1", "descending range"],
  ["node-", "not a set of nodes"],
  ["node-1-", "not a set of nodes"],
  ["node--1", "not a set of nodes"],
  ["0-all", "not a set of nodes"],
])("%s is refused", async (text, said) => {
  expect((await codedError(() => parseNodeSet(text, count), "USAGE")).message).toContain(said);
});
