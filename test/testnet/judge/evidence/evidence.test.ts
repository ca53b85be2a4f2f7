import { expect, test } from "vitest";
import { evidenceText, quoted } from "../../../../testnet/judge/evidence/evidence.ts";

const heldBy = (...values: string[]) => values.map((value, node) => ({ node, value }));

test("evidence names the key, the expected value, and each group of nodes, the largest first", () => {
  const held = heldBy("5", "4", "nothing", "4").toReversed();
  expect(evidenceText({ subject: 'counter "visits"', expected: "5", held })).toBe(
    'counter "visits": expected 5, but nodes 1,3 have 4, node 0 has 5, node 2 has nothing',
  );
  expect(evidenceText({ expected: "5", held: heldBy("5", "5") })).toBe("nodes 0-1 have 5");
});

test("long values are cut to where they differ, and no character is split", () => {
  const [before, after] = ["😀".repeat(5_000), "好".repeat(5_000)];
  const held = heldBy(`${before}xblue${after}`);
  const text = evidenceText({ expected: `${before}xred${after}`, held });
  expect(text).toMatch(
    /^expected …😀+xred好+… \(15,004 characters\), but node 0 has …😀+xblue好+…/u,
  );
  expect(text.length).toBeLessThan(250);
});

test("sixteen different values are bounded, and every node is named", () => {
  const values = Array.from({ length: 16 }, (_, node) => `${node} ${"x".repeat(100_000)}`);
  const text = evidenceText({ held: heldBy(...values) });
  expect(text).toMatch(/^node 0 has 0 x+….*node 5 has 5 x+….*, nodes 6-15 have 10 other values$/);
  expect(text.length).toBeLessThan(800);
});

test("a key or value cannot move the cursor or reorder the line", () => {
  expect(evidenceText({ subject: "a\nb", held: heldBy(quoted("\u001b[2J\u202e")) })).toBe(
    String.raw`a\nb: node 0 has "\u001b[2J\u{202e}"`,
  );
});
