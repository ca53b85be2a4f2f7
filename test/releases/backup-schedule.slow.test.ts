import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { coterie, coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";

test("a scheduled backup runs on the last release, and again after the upgrade", async () => {
  const [dataDir, folder] = [temporaryFolder(), temporaryFolder()];
  const count = (): number => readdirSync(folder).filter((name) => name.endsWith(".backup")).length;
  await daemonOfTest({ dataDir });
  await coterieJson(["backup", "--every", "1d", "--to", folder], { dataDir });
  for (const build of [buildRelease(lastRelease), root]) {
    expect(await coterie(["down"], { dataDir })).toMatchObject({ code: 0 });
    await daemonOfTest({ build, dataDir });
    const before = count();
    await coterieJson(["schedule", "run", "backup"], { dataDir });
    await expect.poll(count, { timeout: 30_000 }).toBeGreaterThan(before);
  }
});
