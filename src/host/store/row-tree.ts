/**
 * Checks the pages of the table `rows` that lead to a range of keys. SQLite's pages have no checksums: a wrong count of cells or a wrong
 * pointer to a child hides rows, and leaves all others intact and in order. Layout: "Database File Format" in SQLite's documentation.
 */
import { systemClock } from "../system.ts";
import { localBytesOf, pageTypes } from "./database-file.ts";
import { pageBytes } from "./database.ts";
import { readOrZero } from "./unreadable-pages.ts";

/** Reads in quick succession share the pages of their path for this long. */
export const pathValidMs = 20;
/** No name of a key (`bytesKey`) is greater. */
const lastName = "\u0100";

export class RowTree {
  readonly #file: number;
  readonly #rootPage: () => number;
  /** The page that was last visited at each depth. */
  readonly #path: TreePage[] = [];
  #root = 0;
  #leafDepth: number | undefined;
  #validUntilMs = 0;

  constructor(file: number, rootPage: () => number) {
    this.#file = file;
    this.#rootPage = rootPage;
  }

  /** True if the pages for the names from `first` to `last` hide no row. After false, the next call reads all its pages again. */
  isWhole(first: string, last: string): boolean {
    const isCurrent = systemClock.monotonicMs() < this.#validUntilMs || this.#restart();
    if (isCurrent && this.#walk(first, last)) return true;
    this.#validUntilMs = 0;
    return false;
  }

  /** The two ends of the tree share no pointer, so a wrong one cannot change the depth of both. */
  #restart(): boolean {
    for (const page of this.#path) page.number = undefined;
    this.#root = this.#rootPage();
    this.#leafDepth = undefined;
    this.#validUntilMs = systemClock.monotonicMs() + pathValidMs;
    return this.#walk("", "") && this.#walk(lastName, lastName);
  }

  #walk(first: string, last: string): boolean {
    /** The names in the page must lie between those of the cells that surround its pointer. */
    const visit = (number: number, depth: number, low?: string, high = lastName): boolean => {
      const page = (this.#path[depth] ??= new TreePage(this.#file));
      if (page.number !== number && !page.load(number)) return false;
      if (low !== undefined && page.name(0) <= low) return false;
      if (page.name(page.cells - 1) >= high) return false;
      if (page.isLeaf) return (this.#leafDepth ??= depth) === depth;
      for (let index = page.firstCellFrom(first); ; index++) {
        const before = index === 0 ? low : page.name(index - 1);
        const after = index === page.cells ? high : page.name(index);
        if (!visit(page.child(index), depth + 1, before, after)) return false;
        if (index === page.cells || after > last) return true;
      }
    };
    try {
      return visit(this.#root, 0);
    } catch (error) {
      if (error instanceof RangeError) return false; // An offset points out of its page.
      throw error;
    }
  }
}

/** A page of an index tree, which is how SQLite stores a table without row ids. */
class TreePage {
  /** Undefined if the page must be read again. */
  number: number | undefined;
  cells = 0;
  isLeaf = true;
  readonly #file: number;
  readonly #bytes = Buffer.alloc(pageBytes);
  #names: string[] = [];
  /** Where the next number is read. */
  #at = 0;

  constructor(file: number) {
    this.#file = file;
  }

  /** Returns true if the page's cells and free blocks add up to its content area, so that it has lost none. */
  load(number: number): boolean {
    const bytes = this.#bytes;
    this.number = number;
    this.#names = [];
    readOrZero(this.#file, bytes, (number - 1) * pageBytes);
    this.isLeaf = bytes[0] === pageTypes.indexLeaf;
    this.cells = bytes.readUInt16BE(3);
    let end = bytes.readUInt16BE(5) + bytes[7]!;
    for (let index = 0; index < this.cells; index++) {
      const length = this.#enterCell(index);
      const local = localBytesOf(length, "index");
      end += this.#at - this.#cellAt(index) + local + (local < length ? 4 : 0);
    }
    // The list of free blocks ascends, and ends with 0.
    for (let [last, at] = [0, bytes.readUInt16BE(1)]; at > last; at = bytes.readUInt16BE(at)) {
      end += bytes.readUInt16BE(at + 2);
      last = at;
    }
    return end === pageBytes;
  }

  /** The page before a cell, or after the last one. */
  child(index: number): number {
    return this.#bytes.readUInt32BE(index === this.cells ? 8 : this.#cellAt(index));
  }

  /** The first cell whose name is not smaller. */
  firstCellFrom(name: string): number {
    let low = 0;
    for (let high = this.cells; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.name(middle) < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  name(index: number): string {
    return (this.#names[index] ??= this.#readName(index));
  }

  #readName(index: number): string {
    const local = localBytesOf(this.#enterCell(index), "index");
    const localEnd = this.#at + local;
    const keyAt = this.#at + this.#varint();
    const keyEnd = keyAt + ((this.#varint() - 12) >> 1);
    if (keyEnd <= localEnd) return this.#bytes.toString("latin1", keyAt, keyEnd);
    // The rest of a long key follows the first four bytes of an overflow page.
    const overflow = Buffer.allocUnsafe(pageBytes);
    readOrZero(this.#file, overflow, (this.#bytes.readUInt32BE(localEnd) - 1) * pageBytes);
    const rest = overflow.toString("latin1", 4, 4 + keyEnd - localEnd);
    return this.#bytes.toString("latin1", keyAt, localEnd) + rest;
  }

  #cellAt(index: number): number {
    return this.#bytes.readUInt16BE((this.isLeaf ? 8 : 12) + 2 * index);
  }

  /** Moves to the payload of a cell, and returns its length. */
  #enterCell(index: number): number {
    this.#at = this.#cellAt(index) + (this.isLeaf ? 0 : 4);
    return this.#varint();
  }

  /** No length in this table needs more than two bytes. */
  #varint(): number {
    const first = this.#bytes.readUInt8(this.#at++);
    return first < 128 ? first : (first - 128) * 128 + this.#bytes.readUInt8(this.#at++);
  }
}
