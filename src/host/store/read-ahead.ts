/**
 * Remembers stretches of the database, including the gaps between their rows. A write reads its key several times, and bulk work mostly
 * goes through keys in order. A query costs as much as ten rows, so a stretch that was read to its end is followed by a longer one.
 */
import { bytesKey, copyRange, keyBytes } from "../../core/codec.ts";
import type { Database, PageRow } from "./database.ts";
import { partitionPoint } from "./partition-point.ts";
import type { PageReader } from "./range-cursor.ts";
import { largeRowBytes } from "./recent-rows.ts";

/** All rows with `from <= name < to`. */
type Stretch = {
  readonly from: string;
  readonly to: string;
  readonly rows: readonly PageRow[];
  /** The number of stretches that were read before it. */
  readonly serial: number;
  /** How many single rows are to follow it before the next longer stretch. */
  readonly pause: number;
  isReadToEnd: boolean;
};

const stretchRows = { growth: 4, max: 128, backwards: 16 };
/** A read continues a stretch only if few others were read since, which is unlikely for random keys. */
const interleavedMax = 8;
/** Keys can ascend in steps that are longer than a stretch. So one that was read in vain is followed by this many single rows. */
const pauseRows = 16;
/** Rows and stretches together. */
const keptMax = 4_096;

export class ReadAhead {
  readonly #database: Pick<Database, "get" | "page" | "valueBytes">;
  /** Sorted by `from`. They may overlap. */
  #stretches: Stretch[] = [];
  #kept = 0;
  #serial = 0;

  constructor(database: Pick<Database, "get" | "page" | "valueBytes">) {
    this.#database = database;
  }

  /** Call it when the database has changed. */
  clear(): void {
    this.#stretches = [];
    this.#kept = 0;
  }

  get(name: string, key: Uint8Array): Uint8Array | undefined {
    const stretch = this.#stretchAt(name);
    if (stretch !== undefined) {
      const row = rowNamed(stretch, name);
      return row && (row.value ? copyOf(row.value) : this.#database.get(key));
    }
    const value = this.#database.get(key);
    if (value !== undefined && value.length < largeRowBytes) {
      const row = { name, key: keyBytes(name), value: copyOf(value) };
      this.#keep(name, `${name}\0`, [row], this.#pauseAt(name));
    }
    return value;
  }

  /** See `Database.valueBytes`. */
  valueBytes(name: string, key: Uint8Array): number | undefined {
    const stretch = this.#stretchAt(name);
    if (stretch !== undefined) {
      const row = rowNamed(stretch, name);
      return row && (row.value?.length ?? this.#database.valueBytes(key));
    }
    const bytes = this.#database.valueBytes(key);
    if (bytes === undefined) this.#read(name, `${name}\0`, 1); // Its neighbours are often in the same gap.
    else if (bytes < largeRowBytes)
      this.#keep(name, `${name}\0`, [{ name, key: keyBytes(name), value: undefined }]);
    return bytes;
  }

  readonly page: PageReader = ({ from, to, reverse }, limit) => {
    if (limit >= stretchRows.max)
      return this.#database.page(keyBytes(from), keyBytes(to), reverse, limit);
    if (reverse) return this.#pageBackwards(from, to, limit);
    const known = this.#stretchAt(from);
    const rows = known && rowsIn(known, from, to, limit);
    return rows ?? rowsIn(this.#read(from, to, limit), from, to, limit)!;
  };

  #pageBackwards(from: string, to: string, limit: number): PageRow[] {
    const index = partitionPoint(this.#stretches, (each) => each.from < to);
    const [known, next] = [this.#stretches[index - 1], this.#stretches[index]];
    const found =
      known !== undefined && to <= known.to ? rowsBefore(known, from, to, limit) : undefined;
    if (found !== undefined) return found;
    const count = Math.max(limit, next && this.#isRecent(next, to) ? stretchRows.backwards : 0);
    const rows = this.#database.page(keyBytes(from), keyBytes(to), true, count).toReversed();
    return rowsBefore(
      this.#keep(rows.length < count ? from : rows[0]!.name, to, rows),
      from,
      to,
      limit,
    )!;
  }

  /** Returns the stretch that has a name, or reads one if the name continues a stretch that was read to its end. */
  #stretchAt(name: string): Stretch | undefined {
    const last = this.#stretches[this.#indexAfter(name) - 1];
    if (last === undefined || name < last.to) return last;
    const continues = last.isReadToEnd && last.pause === 0 && this.#isRecent(last, name);
    const limit = Math.min(stretchRows.growth * Math.max(1, last.rows.length), stretchRows.max);
    return continues ? this.#read(name, `${name}\0`, limit) : undefined;
  }

  /** Returns the pause of a single row, for which `#stretchAt` has read nothing. */
  #pauseAt(name: string): number {
    const last = this.#stretches[this.#indexAfter(name) - 1];
    if (last === undefined || !this.#isRecent(last, name)) return 0;
    return last.isReadToEnd ? last.pause - 1 : pauseRows;
  }

  /** True if a stretch is in the table of a name, and among the last that were read. */
  #isRecent({ from, serial }: Stretch, name: string): boolean {
    return from[0] === name[0] && this.#serial - serial <= interleavedMax;
  }

  /** Reads past `to`, up to the end of its table, since the query fetches those rows anyway. */
  #read(from: string, to: string, limit: number): Stretch {
    const tableEnd = bytesKey(Uint8Array.of(Math.min(from.charCodeAt(0) + 1, 0xff)));
    const end = to > tableEnd ? to : tableEnd;
    const rows = this.#database.page(keyBytes(from), keyBytes(end), false, limit);
    return this.#keep(from, rows.length < limit ? end : `${rows.at(-1)!.name}\0`, rows);
  }

  #keep(from: string, to: string, rows: readonly PageRow[], pause = 0): Stretch {
    if (this.#kept > keptMax) this.clear();
    const serial = this.#serial++;
    const stretch = { from, to, rows, serial, pause, isReadToEnd: rows.length === 1 };
    this.#stretches.splice(this.#indexAfter(from), 0, stretch);
    this.#kept += 1 + rows.length;
    return stretch;
  }

  #indexAfter(name: string): number {
    return partitionPoint(this.#stretches, ({ from }) => from <= name);
  }
}

const copyOf = (value: Uint8Array): Uint8Array => copyRange(value, 0, value.length);

function rowNamed(stretch: Stretch, name: string): PageRow | undefined {
  const row = stretch.rows[indexIn(stretch, name)];
  return row?.name === name ? row : undefined;
}

/** Returns undefined if the stretch ends before both the range and the limit. */
function rowsIn(stretch: Stretch, from: string, to: string, limit: number): PageRow[] | undefined {
  const first = indexIn(stretch, from);
  const rows = stretch.rows.slice(first, first + limit).filter(({ name }) => name < to);
  return rows.length === limit || to <= stretch.to ? rows : undefined;
}

/** As `rowsIn`, from the end of the range. */
function rowsBefore(
  stretch: Stretch,
  from: string,
  to: string,
  limit: number,
): PageRow[] | undefined {
  const end = partitionPoint(stretch.rows, ({ name }) => name < to);
  const rows = stretch.rows.slice(Math.max(0, end - limit), end).filter(({ name }) => name >= from);
  return rows.length === limit || from >= stretch.from ? rows.toReversed() : undefined;
}

/** Returns the index of the first row at or after a name, and notes if that is in the last quarter. */
function indexIn(stretch: Stretch, name: string): number {
  const index = partitionPoint(stretch.rows, (row) => row.name < name);
  if (index + 1 > 0.75 * stretch.rows.length) stretch.isReadToEnd = true;
  return index;
}
