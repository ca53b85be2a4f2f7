import type { TSchema } from "typebox";
import { describe, expect, test } from "vitest";
import { NameList, WriteResult } from "../../../../src/api/schema.ts";
import { SetElementView, SetElementList } from "../../../../src/features/data/sets/routes.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { here, outOf, expectJson } = featureCommands();

describe("--json prints one document of the API's shape", () => {
  test.each<[string, TSchema]>([
    ["set add j x y", WriteResult],
    ["set has j x", SetElementView],
    ["set ls j", SetElementList],
    ["set ls", NameList],
    ["set rm j x", WriteResult],
  ])("%s", expectJson);
});

test("set says by its exit code whether it has an element, and lists what it has", async () => {
  await outOf("set", "add", "fruits", "pear", "apple", "evil\u001b[2J");
  expect(await outOf("set", "ls", "fruits")).toBe("apple\nevil\\x1b[2J\npear\n");
  expect(await outOf("set", "has", "fruits", "apple")).toBe("");
  await outOf("set", "rm", "fruits", "apple");
  expect(await here("set", "has", "fruits", "apple")).toMatchObject({ code: 1, out: "", err: "" });
  expect(await outOf("set", "ls", "--prefix", "fr")).toBe("fruits\n");
  expect(await outOf("set", "ls", "fruits", "--long", "--limit", "1")).toMatch(/^evil\S+\t\d{4}-/);
});
