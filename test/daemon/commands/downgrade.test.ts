import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { initNode } from "../../../src/daemon/setup.ts";
import { runPiped } from "../../support/cli-terminal.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("downgrade accepts only 0.8.0, and names what it cannot read or could not be checked", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const downgrade = (release = "0.8.0") => runPiped(["downgrade", release], dataDir);
  expect((await downgrade()).err).toContain("there is no node");
  await initNode({ dataDir });
  expect(await downgrade("0.7.0")).toMatchObject({
    code: 2,
    err: expect.stringContaining("0.8.0"),
  });
  expect(await downgrade()).toMatchObject({ code: 0, err: "" });
  writeFileSync(join(dataDir, "config.toml"), 'folders.history = "auto"\nnetwork.sparse = false');
  writeFileSync(join(dataDir, "folders.json"), "{");
  const { code, err } = await downgrade();
  expect(code).toBe(0);
  expect(err).toContain("unset folders.history");
  expect(err).toContain("unset network.sparse");
  expect(err).toContain("could not check the folders");
});
