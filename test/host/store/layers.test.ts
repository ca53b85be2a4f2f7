/** Compares the layers with a sorted map, while writes, rollbacks and checkpoints happen between the rows of open ranges. */
import { expect, test, vi } from "vitest";
import { bytesKey, keyBytes } from "../../../src/core/codec.ts";
import type { Row } from "../../../src/core/ports.ts";
import type { PageRow } from "../../../src/host/store/database.ts";
import { KeyFilter } from "../../../src/host/store/key-filter.ts";
import { Layers } from "../../../src/host/store/layers.ts";
import { Memtable } from "../../../src/host/store/memtable.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { bySuite } from "../../../harness/suite.ts";
import { largeRowBytes } from "../../../src/host/store/recent-rows.ts";

type Rows = Map<string, string>;

function namesIn(rows: Rows, from: string, to: string, reverse: boolean): string[] {
  const names = [...rows.keys()].filter((name) => name >= from && name < to).toSorted();
  return reverse ? names.toReversed() : names;
}

/** As in SQLite, the empty key has the generation, and pages leave out large values. */
class MemoryDatabase {
  readonly rows: Rows = new Map([["", "generation"]]);
  /** The limit of each page that was read. */
  readonly pages: number[] = [];

  get(key: Uint8Array): Uint8Array | undefined {
    const value = this.rows.get(bytesKey(key));
    return value === undefined ? undefined : keyBytes(value);
  }

  valueBytes(key: Uint8Array): number | undefined {
    return this.get(key)?.length;
  }

  page(from: Uint8Array, to: Uint8Array, reverse: boolean, limit: number): PageRow[] {
    this.pages.push(limit);
    const names = namesIn(this.rows, bytesKey(from), bytesKey(to), reverse).slice(0, limit);
    return names.map((name) => {
      const key = keyBytes(name);
      return { name, key, value: this.rows.get(name)!.startsWith("L") ? undefined : this.get(key) };
    });
  }

  uncheckedPage(from: Uint8Array, to: Uint8Array, limit: number): PageRow[] {
    return this.page(from, to, false, limit);
  }

  checkpoint(memtable: Memtable): void {
    for (const { key, value } of memtable.changes()) {
      if (value === null) this.rows.delete(bytesKey(key));
      else this.rows.set(bytesKey(key), bytesKey(value));
    }
  }
}

const newMemtable = (): Memtable => new Memtable(0, Buffer.alloc(64));

function layersOver(rows: Iterable<readonly [string, string]>) {
  const database = new MemoryDatabase();
  const keys = new KeyFilter();
  for (const [name, value] of rows) {
    database.rows.set(name, value);
    keys.add(keyBytes(name));
  }
  return { database, layers: new Layers(database, [newMemtable()], keys) };
}

/** An open range, and the part of it that the model has yet to return. */
type Reader = { rows: Iterator<Row>; from: string; to: string; reverse: boolean; left: number };

/** Neighbouring keys differ by a trailing zero byte, the smallest possible step. */
const names = ["\0", "\x01", "\xff"].flatMap((table) =>
  ["", "\0", "\0\0", "a", "a\0", "b", "c", "\xff"].map((rest) => table + rest),
);

/** Returns the number of rows that it compared. */
function runSchedule(seed: number): number {
  const random = seededRandom(seed);
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random.float() * list.length)]!;
  const valueAt = (step: number): string =>
    pick(["", `${step}`, `${step}`, `L${step}`.padEnd(largeRowBytes)]);
  const storedShare = random.float();
  let model: Rows = new Map(
    names.filter(() => random.float() < storedShare).map((name) => [name, valueAt(0)]),
  );
  let committed = new Map(model);
  const { database, layers } = layersOver(model);
  // Few bounds, so that ranges repeat and meet what was read ahead.
  const bounds = ["", "\xff\xff\xff", pick(names), pick(names), pick(names)];
  const readers: Reader[] = [];
  let compared = 0;

  const commit = (): void => {
    layers.memtables[0]!.commit(() => undefined);
    committed = new Map(model);
  };
  const writeCheckpoint = (): void => {
    for (const memtable of layers.memtables.slice(1).toReversed()) database.checkpoint(memtable);
  };
  const openRange = (): void => {
    const [from, to] = [pick(bounds), pick(bounds)].toSorted() as [string, string];
    const reverse = pick([false, true]);
    const limit = pick([undefined, undefined, undefined, 0, 1, 2, 5]);
    const range = { from: keyBytes(from), to: keyBytes(to), ...(reverse && { reverse }) };
    const rows = layers.range(limit === undefined ? range : { ...range, limit });
    readers.push({ rows, from, to, reverse, left: limit ?? Infinity });
  };
  const readRow = (step: number): void => {
    if (readers.length === 0) openRange();
    const reader = pick(readers);
    const [name] = reader.left-- > 0 ? namesIn(model, reader.from, reader.to, reader.reverse) : [];
    const row = reader.rows.next().value as Row | undefined;
    const found = row && `${bytesKey(row.key)}=${bytesKey(row.value)}`;
    const expected = name && `${name}=${model.get(name)}`;
    if (found !== expected) expect(found, `seed ${seed}, step ${step}`).toBe(expected);
    if (name === undefined) return void readers.splice(readers.indexOf(reader), 1);
    compared++;
    if (reader.reverse) reader.to = name;
    else reader.from = `${name}\0`;
  };
  const put = (step: number): void => {
    const [name, value] = [pick(names), valueAt(step)];
    layers.put(keyBytes(name), keyBytes(value));
    model.set(name, value);
  };
  const remove = (): void => {
    const name = pick(names);
    layers.remove(keyBytes(name));
    model.delete(name);
  };
  const get = (step: number): void => {
    const name = pick(names);
    const value = layers.get(keyBytes(name));
    expect(value && bytesKey(value), `seed ${seed}, step ${step}`).toBe(model.get(name));
  };
  const rollBack = (): void => {
    layers.rollBack();
    model = new Map(committed);
  };
  const rotate = (): void => {
    commit();
    layers.memtables = [newMemtable(), ...layers.memtables];
  };
  const finishCheckpoint = (): void => {
    writeCheckpoint();
    layers.memtables = layers.memtables.slice(0, 1);
  };

  // Each schedule has weights of its own, so that some have long reads or many memtables.
  const changes = [put, put, remove, remove, commit, rollBack, rotate, rotate];
  const steps = [...changes, writeCheckpoint, finishCheckpoint, get, openRange]
    .flatMap((each) => Array.from({ length: pick([0, 1, 1, 2]) }, () => each))
    .concat(Array.from({ length: pick([4, 12, 30]) }, () => readRow));
  for (let step = 1; step <= 200; step++) pick(steps)(step);
  return compared;
}

test("each row of a range is the next one of a sorted map, whatever changes between rows", () => {
  const seeds = bySuite(40, 3_000);
  let compared = 0;
  for (let seed = 0; seed < seeds; seed++) compared += runSchedule(seed);
  expect(compared).toBeGreaterThan(20 * seeds);
});

const everything = { from: keyBytes("0"), to: keyBytes("9") };
const numbered = (count: number): [string, string][] =>
  Array.from({ length: count }, (_, index) => [`${1_000 + index}`, "value"]);

test.for([
  { rows: 300, range: everything, pages: [4, 16, 64, 128, 128] },
  { rows: 300, range: { ...everything, limit: 1 }, pages: [1] },
  { rows: 300, range: { ...everything, limit: 200 }, pages: [128, 128] },
  { rows: 300, range: { ...everything, expectedRows: 130 }, pages: [130, 128, 128] },
  { rows: 3, range: everything, pages: [4] },
  { rows: 3, range: { from: everything.to, to: everything.to }, pages: [] },
])("a range over $rows rows reads pages of $pages", ({ rows, range, pages }) => {
  const { database, layers } = layersOver(numbered(rows));
  Array.from(layers.range(range));
  expect(database.pages).toEqual(pages);
});

test.for(["get", "remove", "range"] as const)("keys in order take few queries for %s", (how) => {
  const { database, layers } = layersOver(numbered(1_000));
  const queries = [vi.spyOn(database, "page"), vi.spyOn(database, "valueBytes")];
  for (const [name] of numbered(1_000)) {
    const key = keyBytes(name);
    if (how === "range")
      expect([...layers.range({ from: key, to: keyBytes(`${name}\0`) })]).toHaveLength(1);
    else layers[how](key);
  }
  expect(database.pages.length).toBeGreaterThan(0);
  expect(queries.flatMap(({ mock }) => mock.calls as unknown[]).length).toBeLessThan(20);
});

test("keys that ascend in long steps seldom read ahead, until they follow one another again", () => {
  const { database, layers } = layersOver(numbered(1_000));
  const keys = numbered(1_000).map(([name]) => keyBytes(name));
  for (let index = 0; index < 700; index += 7) layers.get(keys[index]!);
  expect(database.pages.length).toBeLessThanOrEqual(10);
  for (const key of keys.slice(700)) layers.get(key);
  expect(database.pages.at(-1)).toBe(128);
});

test("a range counts the tombstones that it steps over", () => {
  const { layers } = layersOver(numbered(5));
  for (const name of ["1001", "1003"]) layers.remove(keyBytes(name));
  expect([...layers.range(everything)]).toHaveLength(3);
  expect(layers.skipped).toBe(2);
});

test("a large row that is listed but cannot be read is damage", () => {
  const { database, layers } = layersOver([["1", "L"]]);
  database.get = () => undefined;
  expect(() => [...layers.range(everything)]).toThrow("a row cannot be found by its key");
});
