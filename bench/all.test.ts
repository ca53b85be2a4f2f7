import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { benchmarks, scriptOf } from "./benchmarks.ts";

const names = Object.values(benchmarks).flatMap((group) => Object.keys(group));

test("`all` runs every benchmark that `list` names", () => {
  const run = readFileSync(scriptOf("all")!, "utf8").match(/(?<=bench\(\s*")[\w-]+/g);
  expect(new Set(run)).toEqual(new Set(names));
});

test("each benchmark is in the directory under which `list` names it", () => {
  expect(names.filter((name) => !existsSync(scriptOf(name)!))).toEqual([]);
});
