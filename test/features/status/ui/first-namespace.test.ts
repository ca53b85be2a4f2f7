import { expect, test } from "vitest";
import { firstNamespace } from "../../../../src/features/status/ui/page/first-namespace.ts";

test.each<[Record<string, number>, string[], string]>([
  [{ board: 1, councils: 3, default: 1 }, ["@pay"], "default"],
  [{ councils: 3, default: 0, emptied: 0, schedules: 2, todo: 1 }, ["@pay"], "todo"],
  [{ councils: 3 }, ["@pay"], "@pay"],
  [{ councils: 3 }, [], "default"],
])("with the keys %j and copies of %j, the Keys view opens on %s", (counts, held, expected) => {
  const all = Object.entries(counts).map(([name, values]) => ({ name, values }));
  expect(firstNamespace(all, held)).toBe(expected);
});
