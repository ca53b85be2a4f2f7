import fs, { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openRepairedState, repairNode } from "../../src/daemon/repair-state.ts";
import { loadNode } from "../../src/daemon/setup.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { migrateNode, otherSchemaOf } from "../../src/migrations/index.ts";
import { unpack } from "../releases/fixture.ts";
import { codedError } from "../support/coded-error.ts";
import { replaceBuiltins } from "../support/replace-builtins.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { takeViolations } from "../support/violations.ts";
import { rowsOf } from "./stored-rows.ts";

function oldNode() {
  const paths = dataDirPaths(join(unpack("94175fe", "network"), "ann"));
  const migrate = () => migrateNode(paths.root, () => undefined);
  const start = async (): Promise<number> => {
    await migrate();
    const { store, state } = await openRepairedState(await loadNode(paths.root), {}, silentLog);
    const values = state.valueCount("default");
    await store.close();
    return values;
  };
  return { paths, migrate, start, file: join(paths.store, "data.mdb") };
}

test("every row is copied, and the original is kept", async () => {
  const { paths, migrate } = oldNode();
  const before = rowsOf(paths.store);
  await migrate();
  expect(rowsOf(join(paths.originals, "schema-4/store"))).toEqual(before);
  expect(rowsOf(paths.store)).toEqual(before.set("\x08schema", "0006"));
  expect(otherSchemaOf(paths)).toBeUndefined();
});

test("a store that was not kept whole is not replaced", async () => {
  const { paths, migrate } = oldNode();
  replaceBuiltins(fs.promises, {
    copyFile: async (_, kept: string) => writeFileSync(kept, "a part"),
  });
  await codedError(migrate, "INTERNAL");
  expect(takeViolations()).toEqual(["an old store is kept before it is replaced"]);
  expect(otherSchemaOf(paths)).toBe(4);
});

test("a damaged store is repaired into the new format", async () => {
  const { paths, file, start } = oldNode();
  writeFileSync(
    file,
    readFileSync(file, "latin1").replaceAll("incarnation", "incarnatiom"),
    "latin1",
  );
  expect(await start()).toBe(await oldNode().start());
  expect(otherSchemaOf(paths)).toBeUndefined();
});

test.each([12_288, 100_000])(
  "one that is cut after %i bytes waits for coterie repair",
  async (bytes) => {
    const { paths, file, start } = oldNode();
    truncateSync(file, bytes);
    expect((await codedError(start, "STORE_DAMAGED")).message).toContain(
      "the end of data.mdb is missing",
    );
    await repairNode(paths.root);
    await start();
  },
);
