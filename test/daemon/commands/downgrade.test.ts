import { join } from "node:path";
import { expect, test } from "vitest";
import { initNode } from "../../../src/daemon/setup.ts";
import { runPiped } from "../../../harness/cli-terminal.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("downgrade accepts only 0.9.0, and has nothing to convert", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const downgrade = (...words: string[]) => runPiped(["downgrade", ...words], dataDir);
  expect((await downgrade("0.9.0")).err).toContain("there is no node");
  await initNode({ dataDir });
  expect(await downgrade("0.8.0")).toMatchObject({
    code: 2,
    err: expect.stringContaining("can only return to 0.9.0"),
  });
  const { code, out } = await downgrade("0.9.0", "--json");
  expect([code, JSON.parse(out)]).toEqual([0, { release: "0.9.0", converted: 0, warnings: [] }]);
});
