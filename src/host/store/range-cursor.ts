/** The position of a range read. Keys are held as names (`bytesKey`), which sort as their bytes do. */
import { bytesKey } from "../../core/codec.ts";
import type { RangeOptions } from "../../core/ports.ts";
import type { PageRow } from "./database.ts";

/** Many readers want only the first row, so pages start small. */
const pageRows = { first: 4, growth: 4, max: 128 };

/** The names that a read has yet to visit: `from <= name < to`. It shrinks from the front, or with `reverse` from the back. */
export class UnreadRange {
  from: string;
  to: string;
  readonly reverse: boolean;

  constructor({ from, to, reverse = false }: RangeOptions) {
    this.from = bytesKey(from) || "\0"; // The empty key belongs to the database itself.
    this.to = bytesKey(to);
    this.reverse = reverse;
  }

  get isEmpty(): boolean {
    return this.from >= this.to;
  }

  /** True if the read reaches `a` before `b`. Undefined is the end of a layer, which comes last. */
  precedes(a: string | undefined, b: string | undefined): boolean {
    if (a === undefined) return false;
    return b === undefined || (this.reverse ? a > b : a < b);
  }

  advancePast(name: string): void {
    if (this.reverse) this.to = name;
    else this.from = `${name}\0`;
  }
}

/** Returns the first `limit` rows of the database in a range, in its direction. */
export type PageReader = (range: UnreadRange, limit: number) => readonly PageRow[];

/** Reads the database's rows of a range ahead, in pages that grow. */
export class PageCursor {
  readonly #readPage: PageReader;
  #nextLimit: number;
  #rows: readonly PageRow[] = [];
  #index = 0;
  #isLastPage = false;
  #version: object | undefined;

  /** `limit` is that of the whole read. For `expectedRows`, see `RangeOptions`. */
  constructor(readPage: PageReader, limit: number = pageRows.first, expectedRows?: number) {
    this.#readPage = readPage;
    this.#nextLimit = expectedRows ?? Math.min(limit, pageRows.max);
  }

  /** The next row, if any. `version` must be another object whenever the rows that were read ahead may be stale. */
  peek(range: UnreadRange, version: object): PageRow | undefined {
    const needsNextPage = this.#index === this.#rows.length && !this.#isLastPage;
    if (needsNextPage || version !== this.#version) this.#read(range, version);
    return this.#rows[this.#index];
  }

  /** Moves past the row that `peek` has just found. */
  take(): void {
    this.#index++;
  }

  #read(range: UnreadRange, version: object): void {
    this.#rows = this.#readPage(range, this.#nextLimit);
    this.#index = 0;
    this.#version = version;
    this.#isLastPage = this.#rows.length < this.#nextLimit;
    this.#nextLimit = Math.min(this.#nextLimit * pageRows.growth, pageRows.max);
  }
}
