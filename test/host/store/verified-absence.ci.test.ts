/** Whichever bit of the tree of rows has flipped, a read tells the truth or reports damage. */
import fs, { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { cellsOf } from "../../../sim/rot/store-places.ts";
import { keyBytes } from "../../../src/core/codec.ts";
import { openDatabase as openSqlite } from "../../../src/host/sqlite.ts";
import { Database } from "../../../src/host/store/database.ts";
import { HeldStore } from "../../../src/host/store/held-store.ts";
import { pathValidMs, RowTree } from "../../../src/host/store/row-tree.ts";
import { storeError } from "../../../src/host/store/store-errors.ts";
import { scanStore } from "../../../src/host/store/store-folder.ts";
import { readOrZero } from "../../../src/host/store/unreadable-pages.ts";
import { VerifiedRows } from "../../../src/host/store/verified-rows.ts";
import { systemClock } from "../../../src/host/system.ts";
import { codedError } from "../../support/coded-error.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

afterEach(() => void vi.restoreAllMocks());

/** One flipped bit turns many of these keys into another. */
const nameOf = (index: number, bytes = 256): string =>
  "k".padEnd(bytes - 1, "-") + String.fromCharCode(index);
const names = Array.from({ length: 250 }, (_, index) => nameOf(index));

/** A tree of three levels with free blocks. Of each eight values, the last four are large. */
function databaseOf(keys: readonly string[]) {
  const folder = temporaryFolder();
  const file = join(folder, "data.db");
  Database.create(file, (tx) => {
    for (const [index, name] of keys.entries())
      tx.put(keyBytes(name), Buffer.alloc(index & 4 ? 800 : 100));
  });
  {
    using database = new Database(file);
    const spare = keys.filter((_, index) => index % 40 === 3).map((name) => keyBytes(`${name}+`));
    for (const value of [Buffer.alloc(1), null])
      database.checkpoint(
        database.generation + 1,
        spare.map((key) => ({ key, value })),
      );
  }
  const open = () => {
    const database = new Database(file);
    database.hasTables();
    const held = new HeldStore(folder);
    const close = (): void => {
      database.close();
      held.close();
    };
    return { database, held, rows: new VerifiedRows(database, held), [Symbol.dispose]: close };
  };
  const whole = readFileSync(file);
  const change = (edit: (bytes: Buffer) => unknown): void => {
    const bytes = Buffer.from(whole);
    edit(bytes);
    writeFileSync(file, bytes, { flag: "r+" });
  };
  return { file, open, change, whole };
}

const damaged = "STORE_DAMAGED";
const everything = [Uint8Array.of(0), Uint8Array.of(255), false, 1_000] as const;
const pageOf = ({ pageAt }: { pageAt: number }): number => pageAt / 4_096 + 1;

test.for([256, 1_100, 1_600])("an intact tree with keys of %i bytes raises no alarm", (bytes) => {
  const keys = names.map((_, index) => nameOf(index, bytes));
  using opened = databaseOf(keys).open();
  using checks = vi.spyOn(Database.prototype, "isConsistent");
  for (const name of keys) expect(opened.rows.get(keyBytes(`${name}?`))).toBeUndefined();
  expect(opened.rows.page(...everything).map(({ name }) => name)).toEqual(keys);
  expect(checks).not.toHaveBeenCalled();
});

test("a pointer to any other page of the tree is found", async () => {
  const { open, change, whole } = databaseOf(names);
  const cells = cellsOf(whole);
  const inner = cells.filter(({ isInner }) => isInner);
  const inRoot = inner.filter((cell) => pageOf(cell) === 3);
  for (const cell of [inRoot[0]!, inner[1]!, inner.at(-1)!]) {
    const hidden = cells[cells.indexOf(cell) - 1]!;
    for (const page of new Set(cells.map(pageOf))) {
      if (page === whole.readUInt32BE(cell.cellAt) || page === pageOf(hidden)) continue;
      change((bytes) => bytes.writeUInt32BE(page, cell.cellAt));
      using opened = open();
      const read = () => opened.rows.get(keyBytes(hidden.key));
      await codedError(() => throwCoded(read), damaged);
    }
  }
});

function throwCoded(read: () => unknown): void {
  try {
    read();
  } catch (error) {
    throw storeError(error, "cannot read");
  }
}

/** The database is open, and has read the page that `lose` takes the last row from. */
function openDatabase() {
  const { file, open, change, whole } = databaseOf(names);
  const last = cellsOf(whole).findLast(({ isInner }) => !isInner)!;
  const opened = open();
  onTestFinished(() => opened[Symbol.dispose]());
  let nowMs = 1;
  vi.spyOn(systemClock, "monotonicMs").mockImplementation(() => nowMs);
  const wait = (ms: number): void => void (nowMs += ms);
  const readAll = () => opened.rows.page(...everything);
  readAll();
  const lose = (): void => {
    change((bytes) => bytes[last.pageAt + 4]!--);
    wait(pathValidMs);
  };
  return { ...opened, file, lose, wait, readAll, last };
}

test("a row that is lost while the database is open is missed", async () => {
  const { file, lose, rows, last } = openDatabase();
  lose();
  expect(scanStore(dirname(file))).toMatchObject({ damagedRows: 0, damagedPages: 1 });
  await codedError(() => rows.get(keyBytes(`${last.key}?`)), damaged);
});

test("a read checks only the pages on its way, and shares them with the next", () => {
  const { rows, wait } = openDatabase();
  const read = vi.fn<typeof fs.readSync>(fs.readSync);
  replaceBuiltins(fs, { readSync: read });
  wait(pathValidMs);
  for (const reverse of [false, true]) {
    const [from, to] = reverse ? [0, 101] : [100, 250];
    rows.page(keyBytes(nameOf(from)), keyBytes(nameOf(to)), reverse, 1);
  }
  // Both ends of the tree, and at most two paths to a key that an inner page has.
  expect(read.mock.calls.length).toBeGreaterThan(5);
  expect(read.mock.calls.length).toBeLessThan(14);
  rows.get(keyBytes(`${names[7]}?`));
  read.mockClear();
  rows.get(keyBytes(`${names[7]}?`));
  expect(read).not.toHaveBeenCalled();
});

test("pages from before a checkpoint raise no alarm", () => {
  const { database, readAll } = openDatabase();
  using checks = vi.spyOn(Database.prototype, "isConsistent");
  const removals = names.slice(10).map((name) => ({ key: keyBytes(name), value: null }));
  database.checkpoint(database.generation + 1, removals);
  expect(readAll()).toHaveLength(10);
  expect(checks).not.toHaveBeenCalled();
});

test("pages are judged until a checkpoint has committed, and not while it rewrites them", () => {
  const { file, held } = openDatabase();
  using writer = openSqlite(file);
  writer.exec("PRAGMA cache_size = 1; PRAGMA wal_autocheckpoint = 0");
  const steps = [
    "BEGIN; INSERT INTO large VALUES (x'ff', zeroblob(1000000))",
    "COMMIT",
    "PRAGMA wal_checkpoint(TRUNCATE)",
  ];
  const states = steps.map((step) => {
    writer.exec(step);
    return [fs.statSync(`${file}-wal`).size > 0, held.isSettled];
  });
  expect(states).toEqual([
    [true, true],
    [true, false],
    [false, true],
  ]);
});

test("SQLite is asked about an alarm once the file is settled, and seldom about a false one", () => {
  const { held, readAll, wait } = openDatabase();
  vi.spyOn(RowTree.prototype, "isWhole").mockReturnValue(false);
  const checks = vi.spyOn(Database.prototype, "isConsistent");
  vi.spyOn(held, "isSettled", "get").mockReturnValueOnce(false);
  const counts = [0, 0, 1_000, 600_000].map((ms) => {
    wait(ms);
    readAll();
    return checks.mock.calls.length;
  });
  expect(counts).toEqual([0, 1, 1, 2]);
});

test("a key that has turned into that of the next large value is found", async () => {
  const { open, change, whole } = databaseOf(names);
  const cells = cellsOf(whole);
  const inLeaf = (index: number): boolean =>
    cells.some(({ key, isInner }) => key === names[index] && !isInner);
  const index = names.findIndex(
    (_, at) => at % 8 === 4 && [-1, 0, 1, 2].every((by) => inLeaf(at + by)),
  );
  const { key, keyAt } = cells.find((cell) => cell.key === names[index])!;
  change((bytes) => (bytes[keyAt + key.length - 1]! ^= 1));
  using opened = open();
  await codedError(() => opened.rows.get(keyBytes(key)), damaged);
});

test("a damaged key that stays in order is found", async () => {
  const { open, change, whole } = databaseOf(["a", "m", "z"]);
  change((bytes) => (bytes[cellsOf(whole)[2]!.keyAt]! ^= 1));
  using opened = open();
  await codedError(() => opened.rows.get(keyBytes("m")), damaged);
});

test("a lost row is found among keys that need overflow pages", async () => {
  const keys = names.map((_, index) => nameOf(index, 1_100));
  const { open, change, whole } = databaseOf(keys);
  const cells = cellsOf(whole).slice(1);
  const index = cells.findIndex(({ isLast, isInner }, at) => at > 100 && isLast && !isInner);
  change((bytes) => bytes[cells[index]!.pageAt + 4]!--);
  using opened = open();
  await codedError(() => opened.rows.get(keyBytes(keys[index]!)), damaged);
});

test("a pointer that skips a level is found at the end of the tree too", async () => {
  const { open, change, whole } = databaseOf(names);
  const cells = cellsOf(whole);
  change((bytes) => bytes.writeUInt32BE(pageOf(cells.at(-1)!), 2 * 4_096 + 8));
  const hidden = cells[cells.findLastIndex((cell) => pageOf(cell) === 3) + 1]!;
  using opened = open();
  await codedError(() => opened.rows.get(keyBytes(hidden.key)), damaged);
});

test("an error other than a bad sector is not taken for damage", () => {
  const { readAll, wait } = openDatabase();
  wait(pathValidMs);
  replaceBuiltins(fs, { readSync: () => expect.unreachable("out of memory") });
  expect(readAll).toThrow("out of memory");
});

test("a page after the end of the file reads as zeros", () => {
  const { held, file } = openDatabase();
  const page = Buffer.alloc(8, 1);
  readOrZero(held.database.descriptor, page, fs.statSync(file).size);
  expect(page).toEqual(Buffer.alloc(8));
});

test("a key that is found needs no check of its gap", () => {
  const { rows } = openDatabase();
  using pages = vi.spyOn(Database.prototype, "page");
  expect(rows.get(keyBytes(names[7]!))).toBeDefined();
  expect(pages).not.toHaveBeenCalled();
});

type Read = { readonly ask: (rows: VerifiedRows) => unknown; readonly truth: unknown };

/** Each read is tried alone, since the first damage that a store reports ends its reads. */
function readsAround(index: number): Read[] {
  const page = (from: number, to: number, reverse: boolean, limit: number): Read => {
    const [first, end] = [Math.max(from, 0), Math.min(to, names.length)];
    const inRange = names.slice(first, end);
    const [low, high] = [keyBytes(nameOf(first)), keyBytes(nameOf(end))];
    return {
      ask: (rows) => rows.page(low, high, reverse, limit).map(({ name }) => name),
      truth: (reverse ? inRange.toReversed() : inRange).slice(0, limit),
    };
  };
  return [
    { ask: (rows) => rows.get(keyBytes(names[index]!)) !== undefined, truth: true },
    ...[false, true].flatMap((reverse) => [
      page(index, index + 1, reverse, 4),
      page(index - 2, index + 3, reverse, 3),
      page(index - 20, index + 20, reverse, 128),
    ]),
  ];
}

test("no flipped bit makes a row look absent", () => {
  const { open, change, whole } = databaseOf(names);
  const cells = cellsOf(whole);
  const { float } = seededRandom(1);
  const rows = cells.filter(({ key }) => key !== "");
  const pages = new Set(cells.map(({ pageAt }) => pageAt));
  const spots = rows.flatMap(
    ({ key, pageAt, pointerAt, cellAt, keyAt, isInner, isLast }, index) => [
      ...(isLast && (isInner || float() < 0.2) ? [0, 4] : []).map((at) => ({
        index,
        at: pageAt + at,
      })),
      ...(isLast && isInner ? [{ index: index + 1, at: pageAt + 11 }] : []),
      ...(isInner && float() < 0.3 ? [{ index: index - 1, at: cellAt + 3 }] : []),
      ...[
        pointerAt,
        pointerAt + 1,
        keyAt - 2,
        keyAt - 3,
        keyAt,
        keyAt + key.length - 1,
        keyAt + key.length - 1,
      ]
        .filter(() => float() < 0.025)
        .map((at) => ({ index, at })),
    ],
  );
  const lies: string[] = [];
  let reports = 0;
  for (const { index, at } of spots)
    for (let bit = 0; bit < 8; bit++) {
      change((bytes) => (bytes[at]! ^= 1 << bit));
      using opened = open();
      for (const [number, { ask, truth }] of readsAround(index).entries())
        try {
          if (String(ask(opened.rows)) !== String(truth)) lies.push(`${at}:${bit} read ${number}`);
        } catch (error) {
          if (storeError(error, "").code !== "STORE_DAMAGED") throw error;
          reports++;
        }
    }
  expect(lies).toEqual([]);
  expect([pages.size > 20, reports > 1_000]).toEqual([true, true]);
});
