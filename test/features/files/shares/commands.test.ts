import { expect, test } from "vitest";
import { featureCommands } from "../../../support/feature-commands.ts";

const { here } = featureCommands();

test.each(["a/..", "../../../", "."])("the share name %j is no path to write to", async (name) => {
  const { code, err } = await here("share", "get", name);
  expect(code).toBe(2);
  expect(err).toContain("choose a path with -o");
});
