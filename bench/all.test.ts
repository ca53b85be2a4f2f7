import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

function namesIn(file: string, pattern: RegExp): Set<string> {
  return new Set(readFileSync(new URL(file, import.meta.url), "utf8").match(pattern));
}

test("`all` runs every benchmark that `list` names", () => {
  const listed = namesIn("./main.ts", /(?<=^ {2}"?)[\w-]+(?="?: ")/gm);
  expect(namesIn("all.ts", /(?<=bench\(\s*")[\w-]+/g).add("all")).toEqual(listed);
});
