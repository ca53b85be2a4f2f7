import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { featureCommands } from "../../../support/feature-commands.ts";

const { folder, here } = featureCommands();

test.each(["a/..", "../../../", "."])("the share name %j is no path to write to", async (name) => {
  const { code, err } = await here("share", "get", name);
  expect(code).toBe(2);
  expect(err).toContain("choose a path with -o");
});

test("--copies 1 says that there is no second copy, and how to get one", async () => {
  const file = join(folder.path, "only");
  writeFileSync(file, "text");
  const { err } = await here("share", "add", file, "--copies", "1");
  const [, flags] = /no second; .* with (.*)/.exec(err)!;
  expect((await here("share", "add", file, ...flags!.split(" "))).err).not.toContain("no second");
  expect((await here("share", "ls")).out).toContain("/2..3");
});
