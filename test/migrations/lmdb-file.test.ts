import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { scanLmdbFile } from "../../src/migrations/lmdb-file.ts";
import { openStore } from "../../src/host/store/store.ts";
import { unpack } from "../releases/fixture.ts";
import { codedError } from "../support/coded-error.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test.each(["4c7cefb", "94175fe"])(
  "a store of %s is of another version, not damaged or empty",
  async (release) => {
    await codedError(
      () => openStore(join(unpack(release, "network"), "ann/store")),
      "STORE_VERSION",
    );
  },
);

// written by lmdb 3.5.6 in four transactions of one row, with the page size of Apple's processors
test.each([0, 16_384])("a lost root page at %i hides no rows", (at) => {
  const path = join(temporaryFolder(), "data.mdb");
  writeFileSync(
    path,
    gunzipSync(readFileSync(join(import.meta.dirname, "16k-pages.mdb.gz"))).fill(0, at, at + 512),
  );
  const { rows, damagedPages } = scanLmdbFile(path)!;
  expect(rows).toBeGreaterThanOrEqual(3);
  expect(damagedPages).toBeGreaterThan(0);
});

test("rows are found without any root page", () => {
  const path = join(unpack("94175fe", "network"), "ann/store/data.mdb");
  const missing = new Set<string>();
  scanLmdbFile(path, (key) => missing.add(key.toString("hex")));
  expect(missing.size).toBeGreaterThan(100);
  writeFileSync(path, readFileSync(path).fill(0, 0, 8_192));
  scanLmdbFile(path, (key, _value, isStray) => isStray && missing.delete(key.toString("hex")));
  expect(missing.size).toBe(0);
});
