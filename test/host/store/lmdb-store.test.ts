import { chmodSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open } from "lmdb";
import { expect, test } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { dataDirPaths } from "../../../src/host/data-dir/data-dir.ts";
import { addChecksum, scanLmdbFile } from "../../../src/host/store/lmdb-file.ts";
import { openLmdbStore } from "../../../src/host/store/lmdb-store.ts";
import { breakStore } from "../../support/break-store.ts";
import { repairState } from "../../../src/daemon/repair-state.ts";
import { testWriter } from "../../state/fixture.ts";
import { codedError } from "../../support/coded-error.ts";
import { needsLinux, needsOrdinaryUser } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { describeStore } from "./store-contract.ts";

const folders = new WeakMap<Store, string>();

function openIn(folder: string): Store {
  const store = openLmdbStore(folder);
  folders.set(store, folder);
  return store;
}

describeStore("over lmdb", {
  open: () => openIn(temporaryFolder()),
  reopen: async (store) => {
    await store.close();
    return openIn(folders.get(store)!);
  },
});

test("a store that cannot be opened is a coded error", async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "store"), "not a folder");
  await codedError(() => openLmdbStore(join(folder, "store")), "STORE_FAILED");
  writeFileSync(join(folder, "data.mdb"), "not a database ".repeat(1_000));
  await codedError(() => openLmdbStore(folder), "STORE_DAMAGED");
});

test("one that may not be written says so", async (context) => {
  needsOrdinaryUser(context);
  const folder = temporaryFolder();
  chmodSync(folder, 0o500);
  const error = await codedError(() => openLmdbStore(folder), "STORE_READ_ONLY");
  expect(error.hint).toContain("writable");
});

test("a closed store refuses by a code", async () => {
  const store = openLmdbStore(temporaryFolder());
  await store.close();
  await codedError(() => store.transaction(() => 1), "STORE_FAILED");
});

test("a flush that is not urgent waits for the next one", async () => {
  const store = openLmdbStore(temporaryFolder());
  store.transaction((tx) => tx.put(Buffer.from("k"), Buffer.from("v")));
  let isDone = false;
  const waiting = store.flushed(false).then(() => (isDone = true));
  await new Promise(setImmediate);
  expect(isDone).toBe(false);
  await store.flushed();
  await waiting;
  await store.close();
});

const keyOf = (index: number): Buffer => Buffer.from(String(index).padStart(8, "0"));

test.each([0.99, 0.5, 0.01, 0.001])(
  "a store of which only %d is left is damaged",
  async (share) => {
    const folder = temporaryFolder();
    const store = openLmdbStore(folder);
    store.transaction((tx) => {
      for (let index = 0; index < 5_000; index++) tx.put(keyOf(index), Buffer.alloc(100));
    });
    await store.close();
    const file = join(folder, "data.mdb");
    truncateSync(file, Math.floor(statSync(file).size * share));
    const { message, hint } = await codedError(() => openLmdbStore(folder), "STORE_DAMAGED");
    expect(message).toContain("the end of data.mdb is missing");
    expect(hint).toContain("coterie repair");
  },
);

test("a store without checksums is of another version, not damaged", async () => {
  const folder = temporaryFolder();
  const db = open<Buffer, Buffer>({ path: folder, noSubdir: false, encoding: "binary" });
  await db.put(keyOf(1), Buffer.from("value"));
  await db.close();
  await codedError(() => openLmdbStore(folder), "STORE_VERSION");
  const node = { paths: { ...dataDirPaths(folder), store: folder }, ...testWriter("a") };
  const network = { id: new Uint8Array(32), name: "", secret: new Uint8Array(32), epoch: 1 };
  await codedError(() => repairState({ ...node, network }), "STORE_VERSION");
});

test.each([4_096, 16_384])("one lost root page of %i bytes hides no rows", async (pageSize) => {
  const folder = temporaryFolder();
  const options = {
    path: folder,
    noSubdir: false,
    keyEncoding: "binary",
    encoding: "binary",
  } as const;
  const db = open<Buffer, Buffer>({ ...options, pageSize });
  for (let round = 0; round < 4; round++) {
    await db.put(keyOf(round), addChecksum(keyOf(round), Buffer.from("value")));
  }
  await db.close();
  const path = join(folder, "data.mdb");
  for (const at of [0, pageSize]) {
    const bytes = readFileSync(path);
    writeFileSync(path, Buffer.from(bytes).fill(0, at, at + 512));
    const { rows, damagedPages } = scanLmdbFile(path)!;
    expect(rows).toBeGreaterThanOrEqual(3);
    expect(damagedPages).toBeGreaterThan(0);
    writeFileSync(path, bytes);
  }
});

test("rows are found without any root page", async () => {
  const folder = temporaryFolder();
  const store = openLmdbStore(folder);
  store.transaction((tx) => {
    for (let index = 0; index < 1_000; index++) tx.put(keyOf(index), Buffer.alloc(100));
  });
  await store.close();
  const path = join(folder, "data.mdb");
  writeFileSync(path, readFileSync(path).fill(0, 0, 8_192));
  const found = new Set<string>();
  scanLmdbFile(path, (key, _value, isStray) => isStray && found.add(key.toString()));
  expect(found.size).toBe(1_000);
});

test("a file without the free pages at its end is whole, and damaged without a page of a large value", async () => {
  const folder = temporaryFolder();
  const store = openLmdbStore(folder);
  for (let round = 0; round < 10; round++) {
    store.transaction((tx) => {
      for (let index = 0; index < 500; index++) tx.put(keyOf(index), Buffer.alloc(100));
    });
  }
  store.transaction((tx) => {
    tx.put(keyOf(1), Buffer.alloc(1_000_000, 1));
    tx.put(keyOf(2), Buffer.alloc(3_000_000));
    tx.remove(keyOf(2));
  });
  await store.close();
  const file = join(folder, "data.mdb");
  const { size } = statSync(file);
  expect(size).toBeLessThan(2_000_000);
  const again = openLmdbStore(folder);
  expect(again.get(keyOf(1))).toEqual(Buffer.alloc(1_000_000, 1));
  await again.close();
  truncateSync(file, size - 4096);
  await codedError(() => openLmdbStore(folder), "STORE_DAMAGED");
});

test("a store that cannot be flushed says so once, and never reads as empty", async (context) => {
  needsLinux(context);
  const failures: string[] = [];
  const folder = temporaryFolder();
  const store = openLmdbStore(folder, ({ code }) => void failures.push(code));
  const put = (): void => store.transaction((tx) => tx.put(keyOf(1), Buffer.from("value")));
  put();
  await store.flushed();
  breakStore();
  put();
  await codedError(() => store.flushed(), "STORE_FAILED");
  for (let round = 0; round < 2; round++) {
    await codedError(put, "STORE_FAILED");
    await codedError(() => store.get(keyOf(1)), "STORE_FAILED");
    await codedError(() => [...store.range({ from: keyOf(0), to: keyOf(9) })], "STORE_FAILED");
  }
  expect(failures).toEqual(["STORE_FAILED"]);
  await store.close();
  const again = openLmdbStore(folder);
  expect(again.get(keyOf(1))).toEqual(Buffer.from("value"));
  await again.close();
});
