import { expect, test } from "vitest";
import { withDistinctNames } from "../../../../src/features/data/namespaces/distinct-names.ts";

test("the rules and copies of members with one name can be told apart", () => {
  const [old, next] = ["12D3KooWoldaaaaaaaa", "12D3KooWnewbbbbbbbb"];
  const { holders, rules } = withDistinctNames({
    rules: [
      { who: old, name: "nas", access: "read" },
      { who: "12D3KooWanncccccccc", name: "ann", access: "write" },
      { who: "all", name: "all", access: "none" },
    ],
    holders: [{ peerId: next, name: "nas", access: "write", ready: true }],
  });
  expect(rules.map(({ name }) => name)).toEqual(["nas …aaaaaaaa", "ann", "all"]);
  expect(holders.map(({ name }) => name)).toEqual(["nas …bbbbbbbb"]);
});
