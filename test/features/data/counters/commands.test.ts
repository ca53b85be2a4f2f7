import type { TSchema } from "typebox";
import { describe, expect, test } from "vitest";
import { WriteResult } from "../../../../src/api/schema.ts";
import {
  CounterItem,
  CounterList,
  CounterResult,
} from "../../../../src/features/data/counters/routes.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { here, outOf, expectJson } = featureCommands();

describe("--json prints one document of the API's shape", () => {
  test.each<[string, TSchema]>([
    ["counter add j 7", CounterResult],
    ["counter get j", CounterItem],
    ["counter ls", CounterList],
    ["counter del j", WriteResult],
  ])("%s", expectJson);
});

test("counter adds one, or N, or less than nothing, and prints what it is", async () => {
  expect(await outOf("counter", "add", "c")).toBe("1\n");
  expect(await outOf("counter", "add", "c", "18446744073709551614")).toBe("18446744073709551615\n");
  expect(await outOf("counter", "add", "c", "--", "-5")).toBe("18446744073709551610\n");
  expect(await outOf("counter", "get", "c")).toBe("18446744073709551610\n");
  expect(await outOf("counter", "ls", "--prefix", "c", "--long")).toMatch(
    /^c\t18446744073709551610\t/,
  );
  const over = await here("counter", "add", "c", "9");
  expect(over).toMatchObject({ code: 1, out: "" });
  expect(over.err).toMatch(/^coterie: .*2\^64.*; delete the counter/);
  expect((await here("counter", "add", "c", "1.5")).code).toBe(2);
  await outOf("counter", "del", "c");
  expect((await here("counter", "get", "c")).code).toBe(1);
});
