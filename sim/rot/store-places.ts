/** Finds the bytes of a store that a seed damages. It reads SQLite's pages by itself, so that it shares no mistake with the store. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { listJournals } from "../../src/host/store/journal.ts";
import { tables } from "../../src/state/storage/tables.ts";
import type { Prng } from "../engine/prng.ts";
import { pageBytes } from "./damage.ts";

export const places = [
  "a row's key",
  "a row's value",
  "an inner page",
  "a page's list of rows",
  "the journal",
] as const;
export type Place = (typeof places)[number];

const partsOf = {
  "a row's key": ["key"],
  "a row's value": ["value"],
  "an inner page": ["key", "count", "pointer", "child"],
  "a page's list of rows": ["count", "count", "pointer"],
} as const;

/** `key` is that of a row which the damage may hide. `bit` is the mask of the bit to flip, where that matters. */
export type Spot = {
  readonly path: string;
  readonly at: number;
  readonly key: string;
  readonly bit?: number;
};

/** All offsets are in the file. */
type Cell = {
  readonly key: string;
  readonly pageAt: number;
  readonly pointerAt: number;
  readonly cellAt: number;
  readonly keyAt: number;
  readonly end: number;
  readonly isInner: boolean;
  readonly isLast: boolean;
};

const rootPage = 3;
const innerType = 2;

/** The cells of the table `rows`, in order. No key may need an overflow page. */
export function cellsOf(bytes: Buffer, page = rootPage): Cell[] {
  const pageAt = (page - 1) * pageBytes;
  const isInner = bytes[pageAt] === innerType;
  const count = bytes.readUInt16BE(pageAt + 3);
  const cells = Array.from({ length: count }, (_, index) => {
    const pointerAt = pageAt + (isInner ? 12 : 8) + 2 * index;
    const cellAt = pageAt + bytes.readUInt16BE(pointerAt);
    const [length, recordAt] = varint(bytes, cellAt + (isInner ? 4 : 0));
    const keyAt = recordAt + bytes[recordAt]!;
    const key = bytes.toString("latin1", keyAt, keyAt + (varint(bytes, recordAt + 1)[0] - 12) / 2);
    const [end, isLast] = [recordAt + length, index === count - 1];
    return { key, pageAt, pointerAt, cellAt, keyAt, end, isInner, isLast };
  });
  if (!isInner) return cells;
  const below = (at: number): Cell[] => cellsOf(bytes, bytes.readUInt32BE(at));
  return [...cells.flatMap((cell) => [...below(cell.cellAt), cell]), ...below(pageAt + 8)];
}

function varint(bytes: Buffer, at: number): [value: number, next: number] {
  return bytes[at]! < 128
    ? [bytes[at]!, at + 1]
    : [(bytes[at]! - 128) * 128 + bytes[at + 1]!, at + 2];
}

/** Prefers batches and the index rows of keys that are `isUsed`, since most other rows are never read. */
export function drawSpot(
  folder: string,
  place: Place,
  isUsed: (key: string) => boolean,
  prng: Prng,
): Spot {
  if (place === "the journal") return drawInJournal(listJournals(folder).at(-1)!.path, prng);
  const path = join(folder, "data.db");
  const bytes = readFileSync(path);
  const all = cellsOf(bytes).filter(({ key }) => key !== "");
  const draw = (fits: (cell: Cell) => boolean): Cell => {
    const fitting = all.filter((cell) => fits(cell) && (cell.isInner || place !== "an inner page"));
    const rowsOf = (table: number): Cell[] =>
      fitting.filter(({ key }) => key.charCodeAt(0) === table);
    const used = rowsOf(tables.keys).filter(({ key }) => isUsed(key));
    const preferred = prng.pick([used, used, used, rowsOf(tables.batches), fitting]);
    return prng.pick(preferred.length > 0 ? preferred : fitting);
  };
  const part = prng.pick(partsOf[place]);
  const cell = draw(({ isLast }) => isLast || part !== "count");
  const { key, pageAt, pointerAt, cellAt, keyAt, end } = cell;
  const count = bytes[pageAt + 4]!;
  const spots = {
    key: { at: keyAt + prng.below(prng.pick([1, Math.min(key.length, 40), key.length])) },
    value: { at: end - 1 - prng.below(end - keyAt - key.length) },
    // A lower count hides the last rows of the page.
    count: { at: pageAt + 4, bit: count & -count },
    pointer: { at: pointerAt + prng.below(2) },
    child: { at: cellAt + 3, key: all[all.indexOf(cell) - 1]?.key ?? key },
  };
  return { path, key, ...spots[part] };
}

/** The header, or a record that was flushed. */
function drawInJournal(path: string, prng: Prng): Spot {
  const flushedEnd = readFileSync(path).readUInt32BE(8);
  return {
    path,
    key: "",
    at: prng.chance(0.3) ? prng.below(16) : 512 + prng.below(flushedEnd - 512),
  };
}
