/** The lists that `npm run mutate` reads follow the code. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { instrument, keyOf } from "../../scripts/mutate/mutants.ts";
import { inTargets, pointTargets, readExplained } from "../../scripts/mutate/selection.ts";
import { root } from "../../harness/daemon-process.ts";

/** Each name begins with the path of a file. */
function mutantsIn(names: readonly string[]) {
  const files = new Set(names.map((name) => name.split(/[ :]/)[0]!));
  return [...files].flatMap(
    (file) => instrument(file, readFileSync(join(root, file), "utf8"), 0).mutants,
  );
}

test("each function that the testing page lists as a point of no return has a condition", () => {
  const targets = pointTargets(root);
  expect(inTargets(mutantsIn(targets), targets).length).toBeGreaterThan(1_000);
});

test("each explained survivor still exists, and has a reason", () => {
  const explained = readExplained(root);
  const existing = new Set(mutantsIn([...explained.keys()]).map(keyOf));
  expect(explained.size).toBeGreaterThan(0);
  expect([...explained].filter(([key, reason]) => !existing.has(key) || !reason)).toEqual([]);
});
