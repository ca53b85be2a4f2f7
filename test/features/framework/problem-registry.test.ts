import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, expectTypeOf, test } from "vitest";
import { problemRegistry } from "../../../src/features/framework/problem-registry.ts";
import type { failure, warning } from "../../../src/features/framework/problem.ts";
import type { Problem } from "../../../src/plugin.ts";

const src = join(import.meta.dirname, "../../../src");
const sources = globSync("**/*.ts", { cwd: src })
  .filter((file) => basename(file) !== "problem-registry.ts")
  .map((file) => readFileSync(join(src, file), "utf8"))
  .join("\n");

test("the types limit built-in problems to registered codes, but not those of plugins", () => {
  expectTypeOf<"PUMP_STUCK">().not.toExtend<Parameters<typeof warning | typeof failure>[0]>();
  expectTypeOf<"FOLDER_PAUSED">().not.toExtend<Parameters<typeof failure>[0]>();
  expectTypeOf<"PUMP_STUCK">().toExtend<Problem["code"]>();
});

test("no built-in problem bypasses the registry as an object literal", () => {
  const literal = /code: "\w+",[^;]*?\bseverity[:,]|\bseverity: "\w+",[^;]*?code: "\w+"/g;
  expect(sources.match(literal)).toBeNull();
});

test("every registered code is in use", () => {
  const unused = Object.keys(problemRegistry).filter((code) => !sources.includes(`"${code}"`));
  expect(unused).toEqual([]);
});
