import { expect, test } from "vitest";
import { distinctFindings, lossText } from "../../../../testnet/judge/model/losses.ts";
import { findingOf, subjectOf } from "../../../../testnet/judge/model/check-history.ts";

test("a write that several nodes lack counts once, and the others are named too", () => {
  const lost = ["4", "3", "4"].map((held, node) => {
    const finding = findingOf("lost", subjectOf("counter", "visits"), "5", held);
    return { node, losses: [{ ...finding, place: "shop" }] };
  });
  expect(lossText(lost, [0, 1, 2, 3])).toBe(
    '1 lost write:\n  lost: counter "visits" in shop: expected 5, but nodes 0,2 have 4, node 1 has 3, node 3 has what was expected',
  );
  expect(distinctFindings(lost)).toHaveLength(1);
});

test("many losses of one type are cut short, and do not hide another type", () => {
  const losses = Array.from({ length: 1_000 }, (_, key) =>
    findingOf("lost", subjectOf("register", `k${key}`), '"v"', "nothing"),
  );
  losses.push(findingOf("resurrected", subjectOf("set", "tags", "old"), "its removal", "it"));
  const lines = lossText([{ node: 0, losses }], [0]).split("\n");
  expect(lines).toHaveLength(10);
  expect(lines[0]).toBe("1,000 lost writes, 1 resurrected value:");
  expect(lines[2]).toContain('resurrected: set "tags", element "old"');
  expect(lines[9]).toBe("  and 993 more");
});
