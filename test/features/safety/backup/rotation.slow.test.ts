import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test("a node that waits for a namespace to be refilled keeps the last backup that has all of it", async () => {
  const { folder, run, start, stop } = await namedDaemons(["ann"], { ann: testedBuild() });
  const backups = temporaryFolder();
  const backUp = async (): Promise<string> =>
    (JSON.parse(await run("ann", "--json backup --keep 1 --to", backups)) as { file: string }).file;
  await run("ann", "namespace create @p");
  await run("ann", "backup", join(folder, "early"));
  await run("ann", "kv put -n @p key precious");
  const whole = await backUp();
  await stop("ann");
  rmSync(join(folder, "ann"), { recursive: true });
  await run("ann", "restore", join(folder, "early"));
  await start("ann");
  const files = [whole, await backUp(), await backUp()];
  expect(files.map((file) => existsSync(file))).toEqual([true, false, true]);
}, 120_000);
