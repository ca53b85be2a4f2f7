/** Large stores, which open without a verification after a clean stop. */
import { readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Database } from "../../../src/host/store/database.ts";
import { hasStopRecord, stopRecordBytesMin } from "../../../src/host/store/clean-stop.ts";
import { openStore, type StoreOptions } from "../../../src/host/store/store.ts";
import { systemClock } from "../../../src/host/system.ts";
import { rot } from "../../../harness/bit-rot.ts";
import { codedError } from "../../support/coded-error.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

afterEach(() => void vi.restoreAllMocks());

const keyOf = (index: number): Buffer => Buffer.from(`key ${1_000 + index}`);
const patience = { timeout: 20_000 };

function setDay(day: number): void {
  vi.spyOn(systemClock, "wallMs").mockReturnValue(Date.UTC(2030, 0, 1 + day));
}

async function sealedStore() {
  setDay(0);
  const folder = join(temporaryFolder(), "a #%20 store");
  const open = (options?: StoreOptions) => {
    const store = openStore(folder, options);
    onTestFinished(() => store.close());
    return store;
  };
  const store = open();
  store.transaction((tx) => {
    for (let index = 0; index < 500; index++) tx.put(keyOf(index), Buffer.from(`value ${index}`));
    tx.put(Buffer.from("padding"), Buffer.alloc(stopRecordBytesMin));
  });
  await store.close();
  const checks = vi.spyOn(Database.prototype, "isConsistent");
  const startVerifies = async (): Promise<boolean> => {
    checks.mockClear();
    await open().close();
    return checks.mock.calls.length > 0;
  };
  return { folder, file: join(folder, "data.db"), open, startVerifies };
}

test("daily starts with short uptimes verify a store once in six days", async () => {
  const { startVerifies } = await sealedStore();
  const days: number[] = [];
  for (let day = 0; day < 14; day++) {
    setDay(day);
    if (await startVerifies()) days.push(day);
  }
  expect(days).toEqual([6, 12]);
});

test("a seal is void after any other change, and an open store has none", async () => {
  const { folder, file, open, startVerifies } = await sealedStore();
  const seal = join(folder, "seal");
  const touch = (): void => utimesSync(file, 0, statSync(file).mtimeMs / 1_000 - 10);
  const changes = {
    "no seal": () => rmSync(seal),
    "a torn seal": () => writeFileSync(seal, readFileSync(seal).subarray(0, 10)),
    "a damaged seal": () => writeFileSync(seal, readFileSync(seal).fill(0, 1_000)),
    "a write": touch,
    "another journal": () => writeFileSync(join(folder, "journal-1"), "x"),
    "an earlier date": () => setDay(-1),
    "a write while it is open": () => {
      const store = open();
      expect(hasStopRecord(folder)).toBe(false);
      touch();
      return store.close();
    },
  };
  for (const [name, change] of Object.entries(changes)) {
    await change();
    expect([await startVerifies(), await startVerifies()], name).toEqual([true, false]);
  }
});

test("a verification in the background spares the next starts theirs, and keeps all keys", async () => {
  const { open, startVerifies } = await sealedStore();
  setDay(3);
  const info = vi.fn<() => void>();
  const store = open({ verifierPollMs: 1, memtableBytes: 1, log: { ...silentLog, info } });
  for (let index = 500; index < 505; index++) {
    store.transaction((tx) => tx.put(keyOf(index), keyOf(index)));
    await store.flushed();
  }
  await expect.poll(() => info, patience).toHaveBeenCalledOnce();
  await store.close();
  setDay(8);
  expect(await startVerifies()).toBe(false);
  const again = open();
  for (let index = 0; index < 505; index++) expect(again.get(keyOf(index))).toBeDefined();
});

const valueAt = (bytes: Buffer): number => bytes.lastIndexOf("value 499");
const pageOf = (bytes: Buffer): Buffer =>
  bytes.subarray(valueAt(bytes) & ~4_095).subarray(0, 4_096);
const damages = {
  "a flipped bit": (bytes: Buffer) => (bytes[valueAt(bytes)]! ^= 1),
  "a lost row": (bytes: Buffer) => (pageOf(bytes)[4]! -= 2),
  "a lost page": (bytes: Buffer) => pageOf(bytes).fill(0),
};

test.each(Object.entries(damages))("%s under a seal is found unread", async (_, damage) => {
  const { folder, open } = await sealedStore();
  rot(folder, damage);
  setDay(3);
  let code = "";
  const store = open({ verifierPollMs: 1, onFailure: (error) => (code = error.code) });
  await expect.poll(() => code, patience).toBe("STORE_DAMAGED");
  await store.close();
  await codedError(open, "STORE_DAMAGED");
});

test("a vacuum does not hide a lost row", async () => {
  const { folder, file } = await sealedStore();
  rot(folder, damages["a lost row"]);
  await codedError(() => Database.vacuum(file), "STORE_DAMAGED");
});
