import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { setPassphrase } from "../../src/host/data-dir/passphrase.ts";
import { asStored, scanLmdbFile } from "../../src/migrations/lmdb-file.ts";
import { migrateDirectory } from "../../src/migrations/directory.ts";
import { fromSchema2 } from "../../src/migrations/schema-2/step.ts";
import type { MigrationStep } from "../../src/migrations/step.ts";
import { tables } from "../../src/state/storage/tables.ts";
import { unpack } from "../releases/fixture.ts";

/** The founder of the first release, and a step that only notes which tables it gets, and changes the settings. */
function founder() {
  const paths = dataDirPaths(join(unpack("4c7cefb", "network"), "ann"));
  const given = new Set<number>();
  const step: MigrationStep = {
    ...fromSchema2,
    begin: () => ({
      addRow: (key) => void given.add(key[0]!),
      addBundle: () => undefined,
      flush: () => undefined,
      finish: (files) => ({ files: new Map(files).set("config.toml", "# new\n"), notes: ["done"] }),
    }),
  };
  const migrate = async (): Promise<string> => {
    await migrateDirectory(paths, step, () => undefined);
    return readFileSync(join(paths.originals, "schema-2/notes.txt"), "utf8");
  };
  return { paths, given, migrate, file: join(paths.store, "data.mdb") };
}

/** Erases the first page whose loss leaves both batches and other rows readable. */
function losePage(file: string): void {
  const whole = readFileSync(file);
  for (let at = 2 * 4_096; at < whole.length; at += 4_096) {
    writeFileSync(file, Buffer.from(whole).fill(0, at, at + 4_096));
    const found = new Set<number>();
    const { damagedPages } = scanLmdbFile(file, (key) => void found.add(key[0]!), asStored)!;
    if (damagedPages > 0 && found.has(tables.batches) && found.size > 1) return;
  }
  expect.unreachable("no such page");
}

test("a migration takes all rows of a whole store, and only the batches of a damaged one", async () => {
  const [whole, damaged] = [founder(), founder()];
  expect(await whole.migrate()).toBe("done\n");
  expect([...whole.given]).toEqual(expect.arrayContaining([tables.meta, tables.batches]));
  losePage(damaged.file);
  expect(await damaged.migrate()).toContain("unreadable pages");
  expect([...damaged.given]).toEqual([tables.batches]);
});

test("a migration keeps each file that it replaces or removes, and no other", async () => {
  const { paths, migrate } = founder();
  const textsIn = (folder: string): string[] =>
    ["config.toml", "network.json", "owner.key"].map((name) =>
      readFileSync(join(folder, name), "utf8"),
    );
  const before = textsIn(paths.root);
  await migrate();
  expect(textsIn(join(paths.originals, "schema-2"))).toEqual(before);
  // Otherwise a second attempt would keep its migrated files in place of the originals.
  expect(existsSync(join(paths.originals, "schema-2/identity.key"))).toBe(false);
});

test("under a passphrase, a migration encrypts the keys that it writes, but not the settings", async () => {
  const { paths, migrate } = founder();
  await setPassphrase(paths, "sesame");
  await migrate();
  expect(readFileSync(paths.config, "utf8")).toBe("# new\n");
  expect(readFileSync(paths.rootKey, "utf8")).not.toContain("coterie-root");
});
