/**
 * Reads the rows of the database page by page, without SQLite, which gives up at the first damaged page of a tree. Users' values
 * cannot pass for pages, since an overflow page starts with a page number. Layout: "Database File Format" in SQLite's documentation.
 */
import { closeSync, fstatSync, openSync } from "node:fs";
import { crc32 } from "node:zlib";
import { reportProgress } from "../data-dir/start-progress.ts";
import { type FileScan, removeChecksum, type RowVisitor } from "./checksum.ts";
import { pageBytes } from "./database.ts";
import { readOrZero } from "./unreadable-pages.ts";

/** Magic, page size, WAL mode, no reserved bytes, and the fixed payload fractions. */
const fileHeader = Buffer.from("SQLite format 3\0\x10\0\x02\x02\0\x40\x20\x20", "latin1");
export const pageTypes = { indexInterior: 2, indexLeaf: 10, tableLeaf: 13 };
const localBytesMin = Math.floor(((pageBytes - 12) * 32) / 255) - 23;
const localBytesMax = {
  table: pageBytes - 35,
  index: Math.floor(((pageBytes - 12) * 64) / 255) - 23,
};
/** Serial types below it are NULL (0) and numbers. */
const firstBlobType = 12;
const progressPages = 64;

/** How much of a cell's payload is in its page. The rest is in overflow pages. */
export function localBytesOf(length: number, tree: keyof typeof localBytesMax): number {
  if (length <= localBytesMax[tree]) return length;
  const rest = localBytesMin + ((length - localBytesMin) % (pageBytes - 4));
  return rest <= localBytesMax[tree] ? rest : localBytesMin;
}

/** Calls `visit` with each row that matches its checksum, in no order. Throws errors of the file system. */
export function scanDatabaseFile(path: string, visit?: RowVisitor): FileScan {
  const file = openSync(path, "r");
  try {
    return new PageScanner(file, visit).run((percent) =>
      reportProgress("reading", path, `${percent}%`),
    );
  } finally {
    closeSync(file);
  }
}

class PageScanner {
  readonly #file: number;
  readonly #size: number;
  readonly #visit: RowVisitor | undefined;
  readonly #found = { rows: 0, damagedRows: 0, damagedTables: new Set<number>(), damagedPages: 0 };
  /** Checksums of the keys of large values, which cancel out if both tables have the same. */
  #unpairedKeys = 0;
  /** Where the next number is read. */
  #at = 0;

  constructor(file: number, visit: RowVisitor | undefined) {
    this.#file = file;
    this.#size = fstatSync(file).size;
    this.#visit = visit;
  }

  run(onProgress: (percent: number) => void): FileScan {
    const page = this.#read(1, Buffer.alloc(pageBytes));
    const hasHeader = fileHeader.equals(page.subarray(0, fileHeader.length));
    const isTruncated = this.#size < pageBytes * (hasHeader ? page.readUInt32BE(28) || 1 : 1);
    for (let number = 2; number * pageBytes <= this.#size; number++) {
      if (number % progressPages === 0)
        onProgress(Math.floor((100 * number * pageBytes) / this.#size));
      for (const { payload, isLarge } of this.#cellsOf(this.#read(number, page)))
        this.#visitRecord(payload, isLarge);
    }
    if (!hasHeader || this.#unpairedKeys !== 0) this.#found.damagedPages++;
    return { ...this.#found, isTruncated };
  }

  /** A pointer map that begins with a free page looks like an interior page without cells. */
  #cellsOf(page: Buffer): { payload: Buffer; isLarge: boolean }[] {
    if (!Object.values(pageTypes).includes(page[0]!)) return [];
    const isLarge = page[0] === pageTypes.tableLeaf;
    const childBytes = page[0] === pageTypes.indexInterior ? 4 : 0;
    const cells = [];
    for (let index = Math.min(page.readUInt16BE(3), pageBytes / 4) - 1; index >= 0; index--) {
      this.#at = page.readUInt16BE(8 + childBytes + 2 * index) + childBytes;
      const length = this.#varint(page);
      if (isLarge) this.#varint(page); // the rowid
      cells.push({
        isLarge,
        payload: this.#payload(page, length, localBytesOf(length, isLarge ? "table" : "index")),
      });
    }
    return cells;
  }

  /** Shorter than `length` if its overflow pages are lost. */
  #payload(page: Buffer, length: number, localBytes: number): Buffer {
    const end = this.#at + localBytes;
    if (localBytes === length) return page.subarray(this.#at, end);
    const parts = [page.subarray(this.#at, end)];
    let next = end + 4 <= pageBytes && length < this.#size ? page.readUInt32BE(end) : 0;
    for (
      let left = length - parts[0]!.length;
      left > 0 && next > 1 && next * pageBytes <= this.#size;
      left -= pageBytes - 4
    ) {
      const overflow = this.#read(next, Buffer.allocUnsafe(pageBytes));
      parts.push(overflow.subarray(4, 4 + left));
      next = overflow.readUInt32BE(0);
    }
    return Buffer.concat(parts);
  }

  #visitRecord(payload: Buffer, isLarge: boolean): void {
    this.#at = 0;
    const keyAt = this.#varint(payload);
    const keyEnd = keyAt + (this.#varint(payload) - firstBlobType) / 2;
    const valueType = this.#varint(payload);
    const key = payload.subarray(keyAt, keyEnd);
    if (isLarge || valueType === 0) this.#unpairedKeys ^= crc32(key);
    // the key of a large value, in `rows` or in the index of `large`
    if (
      !isLarge &&
      valueType < firstBlobType &&
      Number.isInteger(keyEnd) &&
      payload.length - keyEnd <= valueType
    )
      return;
    const isWhole = keyEnd + (valueType - firstBlobType) / 2 === payload.length;
    const value = isWhole ? removeChecksum(key, payload.subarray(keyEnd)) : undefined;
    if (value === undefined) {
      this.#found.damagedRows++;
      this.#found.damagedTables.add(key[0] ?? 0);
    } else if (key.length > 0) {
      this.#found.rows++;
      this.#visit?.(key, value, false);
    }
  }

  #varint(bytes: Buffer): number {
    let value = 0;
    for (let count = 0; count < 7; count++) {
      const byte = bytes[this.#at++] ?? 0;
      value = value * 128 + (byte & 127);
      if (byte < 128) break;
    }
    return value;
  }

  #read(number: number, page: Buffer): Buffer {
    if (!readOrZero(this.#file, page, (number - 1) * pageBytes)) this.#found.damagedPages++;
    return page;
  }
}
