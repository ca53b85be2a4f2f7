import { globSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import {
  folderTables,
  JsonTable,
} from "../../../../src/features/files/folders/store/json-table.ts";
import { openStore } from "../../../../src/host/store/store.ts";
import { openNode } from "../../../../src/index.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { soon, write } from "../../../../harness/folder-of-test.ts";

test("a node postpones a large folder's checks before it closes the store", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const root = join(temporaryFolder(), "notes");
  for (let at = 0; at < 70; at++) write(root, { [at]: `${at}` });
  const settings = { "network.listen": "/ip4/127.0.0.1/tcp/0", "network.mdns": false };
  const node = await openNode({ dataDir, settings });
  onTestFinished(() => node.stop());
  expect(await runPiped(["folder", "add", root], dataDir)).toMatchObject({ code: 0 });
  const status = async () =>
    JSON.stringify(await runPiped(["folder", "status", "notes", "--json"], dataDir));
  await expect.poll(status, soon).toContain("idle");
  await node.stop();
  const store = openStore(join(dataDir, globSync("scopes/*/*/store", { cwd: dataDir })[0]!));
  onTestFinished(() => store.close());
  expect(new JsonTable(store, folderTables.meta).get("checksInMs")).toBe(
    folderLimits.postponedMsMax,
  );
});
