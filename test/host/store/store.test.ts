import { execFileSync } from "node:child_process";
import { chmodSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { listJournals } from "../../../src/host/store/journal.ts";
import { scanStore } from "../../../src/host/store/store-folder.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { breakStore } from "../../support/break-store.ts";
import { codedError } from "../../support/coded-error.ts";
import { needsOrdinaryUser } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { describeStore } from "./store-contract.ts";
import { slowTest } from "../../../harness/suite.ts";

for (const [name, options] of [
  ["on disk", {}],
  ["with a checkpoint after each transaction", { memtableBytes: 1 }],
] as const) {
  let folder = "";
  describeStore(name, {
    open: () => openStore((folder = temporaryFolder()), options),
    reopen: async (store) => {
      await store.close();
      return openStore(folder, options);
    },
  });
}

test("a store that cannot be opened is a coded error", async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "store"), "not a folder");
  await codedError(() => openStore(join(folder, "store")), "STORE_FAILED");
  writeFileSync(join(folder, "data.db"), "not a database ".repeat(1_000));
  await codedError(() => openStore(folder), "STORE_DAMAGED");
});

test("one that may not be written says so", async (context) => {
  needsOrdinaryUser(context);
  const folder = temporaryFolder();
  chmodSync(folder, 0o500);
  const error = await codedError(() => openStore(folder), "STORE_READ_ONLY");
  expect(error.hint).toContain("writable");
});

test("a closed store refuses by a code", async () => {
  const store = openStore(temporaryFolder());
  await store.close();
  await codedError(() => store.transaction(() => 1), "STORE_FAILED");
});

test("a flush that is not urgent waits for the next one", async () => {
  const store = openStore(temporaryFolder());
  store.transaction((tx) => tx.put(Buffer.from("k"), Buffer.from("v")));
  let isDone = false;
  const waiting = store.flushed(false).then(() => (isDone = true));
  await new Promise(setImmediate);
  expect(isDone).toBe(false);
  await store.flushed();
  await waiting;
  await store.close();
});

test("a large row that was read is not stale after a checkpoint", async () => {
  const [folder, key] = [temporaryFolder(), Buffer.from("k")];
  const first = openStore(folder);
  first.transaction((tx) => tx.put(key, Buffer.alloc(5_000, 1)));
  await first.close();
  const store = openStore(folder, { memtableBytes: 1 });
  expect(store.get(key)![0]).toBe(1);
  store.transaction((tx) => tx.put(key, Buffer.alloc(5_000, 2)));
  const [written] = listJournals(folder);
  store.transaction((tx) => tx.put(Buffer.from("next"), key));
  await expect.poll(() => listJournals(folder)).not.toContainEqual(written);
  expect(store.get(key)![0]).toBe(2);
  await store.close();
});

const keyOf = (index: number): Buffer => Buffer.from(String(index).padStart(8, "0"));

test.each([0.99, 0.5, 0.01, 0.001])(
  "a store of which only %d is left is damaged",
  async (share) => {
    const folder = temporaryFolder();
    const store = openStore(folder);
    store.transaction((tx) => {
      for (let index = 0; index < 5_000; index++) tx.put(keyOf(index), Buffer.alloc(100));
    });
    await store.close();
    const file = join(folder, "data.db");
    truncateSync(file, Math.floor(statSync(file).size * share));
    const { message, hint } = await codedError(() => openStore(folder), "STORE_DAMAGED");
    expect(message).toContain("the end of data.db is missing");
    expect(hint).toContain("coterie repair");
  },
);

const everything = { from: Uint8Array.of(0), to: Uint8Array.of(255) };

/** A closed store whose values have all sizes around the limits of SQLite's pages. */
async function filledStore() {
  const folder = temporaryFolder();
  const store = openStore(folder);
  store.transaction((tx) => {
    for (let index = 0; index < 1_000; index++) tx.put(keyOf(index), Buffer.alloc(9 * index, 1));
  });
  await store.close();
  return { folder, file: join(folder, "data.db") };
}

test("rows are found without the first page, and removed ones are not", async () => {
  const { folder, file } = await filledStore();
  const store = openStore(folder);
  store.transaction((tx) => {
    for (let index = 50; index < 450; index++) tx.remove(keyOf(index));
  });
  await store.close();
  writeFileSync(file, readFileSync(file).fill(0, 0, 4_096));
  await codedError(() => openStore(folder), "STORE_DAMAGED");
  expect(scanStore(folder)).toMatchObject({ rows: 600, damagedRows: 0 });
});

test("the files of schema 5 open, with the journal that a killed process left", async () => {
  const cwd = temporaryFolder();
  execFileSync("tar", ["-xzf", join(import.meta.dirname, "schema-5.tar.gz")], { cwd });
  const store = openStore(cwd);
  const rows = Array.from(
    store.range(everything),
    ({ key, value }) => `${Buffer.from(key).toString()} ${value.length}`,
  );
  expect(rows).toEqual(["journal 3", "large 9000", "small 1"]);
  await store.close();
});

test("a changed key is found in each of the places that hold it", async () => {
  const { folder, file } = await filledStore();
  const whole = readFileSync(file);
  const places = [...whole.toString("latin1").matchAll(/00000999/g)];
  expect(places).toHaveLength(3);
  for (const { index } of places) {
    writeFileSync(file, Buffer.from(whole).fill("A", index + 7, index + 8));
    await codedError(() => openStore(folder), "STORE_DAMAGED");
  }
});

test("a range sees what changes while it is read, across checkpoints", async () => {
  const { folder } = await filledStore();
  const store = openStore(folder, { memtableBytes: 1 });
  const rows = store.range(everything)[Symbol.iterator]();
  rows.next();
  for (const index of [1, 2]) store.transaction((tx) => tx.remove(keyOf(index)));
  await expect.poll(() => listJournals(folder), { timeout: 20_000 }).toHaveLength(1);
  expect(Buffer.from(rows.next().value.key)).toEqual(keyOf(3));
  await store.close();
});

slowTest("a large store closes without waiting for checkpoints", async () => {
  const folder = temporaryFolder();
  for (let round = 0; round < 3; round++) {
    const store = openStore(folder);
    expect([...store.range(everything)]).toHaveLength(Math.min(round, 1) * 35);
    expect(store.get(keyOf(5))?.[0] ?? 0).toBe(round);
    for (let index = 0; index < (round === 0 ? 35 : 6); index++)
      store.transaction((tx) => tx.put(keyOf(index), Buffer.alloc(2 ** 20, round + 1)));
    await store.close();
  }
  expect(listJournals(folder)).not.toEqual([]);
});

test("a writer that never waits leaves a bounded number of journals", async () => {
  const folder = temporaryFolder();
  const store = openStore(folder, { memtableBytes: 1 });
  for (let index = 0; index < 50; index++)
    store.transaction((tx) => tx.put(keyOf(index), keyOf(0)));
  expect(listJournals(folder).length).toBeLessThanOrEqual(16);
  expect([...store.range(everything)]).toHaveLength(50);
  await store.close();
});

test("memtables that wait share one checkpoint, in which the latest change of a key wins", async () => {
  const folder = temporaryFolder();
  const store = openStore(folder, { memtableBytes: 1 });
  expect(store.congestion?.()).toBeUndefined();
  for (let index = 0; index < 10; index++) {
    store.transaction((tx) => {
      tx.put(keyOf(0), keyOf(index));
      if (index % 2 === 1) tx.remove(keyOf(1));
      else tx.put(keyOf(1), keyOf(index));
    });
  }
  store.transaction((tx) => tx.put(keyOf(2), keyOf(2)));
  const journals = new Set<number>();
  await vi.waitUntil(async () => {
    await store.congestion?.();
    return journals.add(listJournals(folder).length).has(1);
  }, 20_000);
  expect([...journals].filter((count) => count !== 10)).toEqual([1]);
  const values = Array.from(store.range(everything), ({ value }) => Buffer.from(value));
  expect(values).toEqual([keyOf(9), keyOf(2)]);
  await store.close();
});

test("a store that cannot be flushed says so once, and never reads as empty", async () => {
  const failures: string[] = [];
  const folder = temporaryFolder();
  const store = openStore(folder, { onFailure: ({ code }) => void failures.push(code) });
  const put = (): void => store.transaction((tx) => tx.put(keyOf(1), Buffer.from("value")));
  put();
  await store.flushed();
  const mend = breakStore();
  put();
  await codedError(() => store.flushed().finally(mend), "STORE_FAILED");
  for (let round = 0; round < 2; round++) {
    await codedError(put, "STORE_FAILED");
    await codedError(() => store.get(keyOf(1)), "STORE_FAILED");
    await codedError(() => [...store.range({ from: keyOf(0), to: keyOf(9) })], "STORE_FAILED");
  }
  expect(failures).toEqual(["STORE_FAILED"]);
  await store.close();
  const again = openStore(folder);
  expect(again.get(keyOf(1))).toEqual(new TextEncoder().encode("value"));
  await again.close();
});

test("a read that may miss rows returns the same as a checked one", async () => {
  const folder = temporaryFolder();
  const first = openStore(folder);
  first.transaction((tx) => {
    for (let at = 0; at < 200; at++) tx.put(Buffer.of(at), Buffer.alloc((at % 3) * 3_000, at));
  });
  await first.close();
  const store = openStore(folder);
  store.transaction((tx) => tx.remove(Buffer.of(50)));
  for (const more of [{}, { limit: 3 }, { reverse: true }]) {
    const range = { from: Buffer.of(10), to: Buffer.of(190), ...more };
    const read = (mayMiss: boolean) =>
      Array.from(store.range({ ...range, mayMiss }), ({ key, value }) => [key[0], value.length]);
    expect(read(true)).toEqual(read(false));
    expect(read(true)).toHaveLength(more.limit ?? 179);
  }
  await store.close();
});
