/**
 * Reads the lmdb file of schemas 2 and 4, also a damaged one, to migrate or repair it.
 *
 * It reads both trees of the last transaction: the rows, and the free pages, whose stale rows must not come back.
 * Layout: `MDB_page`, `MDB_meta`, `MDB_db`, `MDB_node` and `MDB_IDL` in lmdb's mdb.c, on
 * 64-bit little-endian machines.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { errnoOf } from "../host/files.ts";
import { type FileScan, removeChecksum, type RowVisitor } from "../host/store/checksum.ts";
import { lmdbMagic } from "../host/store/schema-marker.ts";

/**
 * Calls `visit` with each row that matches its checksum; they ascend unless pages are damaged. Returns undefined if the file does
 * not exist or is empty. `unwrap` is for rows without checksums. Throws errors of the file system, also if the file is not writable.
 */
export function scanLmdbFile(
  path: string,
  visit?: RowVisitor,
  unwrap = removeChecksum,
): FileScan | undefined {
  let file: number;
  try {
    file = openSync(path, "r+");
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw error;
  }
  try {
    return fstatSync(file).size === 0 ? undefined : new Scanner(file, unwrap, visit).run();
  } finally {
    closeSync(file);
  }
}

export const asStored = (_key: Uint8Array, stored: Buffer): Buffer => stored;

/** Returns a value as it is stored. Reads all rows before it, so it suits those at the beginning. */
export function findLmdbRow(path: string, wanted: Uint8Array): Buffer | undefined {
  const reached = new Error("the key is reached");
  let found: Buffer | undefined;
  const visit: RowVisitor = (key, value, isStray) => {
    if (isStray || key.compare(wanted) < 0) return;
    if (key.equals(wanted)) found = Buffer.from(value);
    throw reached;
  };
  try {
    scanLmdbFile(path, visit, asStored);
  } catch (error) {
    if (error !== reached) throw error;
  }
  return found;
}

const pageHeaderBytes = 24;
const nodeHeaderBytes = 8;
const metaBytes = 168;
/** lmdb uses the page size of the system. */
const pageSizes = [4_096, 8_192, 16_384, 32_768, 65_536];
const pageFlags = { branch: 1, leaf: 2, overflow: 4 } as const;
/** Flag of a node whose value is on pages of its own. */
const largeValueFlag = 1;
/** More than 64 GiB need. */
const levelsMax = 16;

type Tree = { readonly levels: number; readonly entries: number; readonly root: number };

/** What a transaction wrote last. */
type Meta = {
  readonly pageBytes: number;
  readonly transaction: number;
  readonly lastPage: number;
  readonly free: Tree;
  readonly rows: Tree;
};

type Node = {
  readonly key: Buffer;
  /** The first page of a large value, or that of a branch. */
  readonly page: number | undefined;
  /** Size of a value. */
  readonly length: number;
  /** Empty if it is on pages of its own. */
  readonly value: Buffer;
};

type Order = (a: Buffer, b: Buffer) => number;

/** Keys must not be smaller than `from`, and smaller than `to`. */
type KeyRange = { readonly from: Buffer | undefined; readonly to: Buffer | undefined };

class Scanner {
  readonly #file: number;
  readonly #unwrap: typeof removeChecksum;
  readonly #visit: RowVisitor;
  readonly #pageBytes: number;
  /** Whole pages in the file. */
  readonly #pages: number;
  /** 1 for each page that belongs to a tree or is free. */
  readonly #used: Uint8Array;
  #lastPage = 0;
  #isTruncated = false;
  #rows = 0;
  #damagedRows = 0;
  readonly #damagedTables = new Set<number>();
  #damagedPages = 0;

  constructor(file: number, unwrap: typeof removeChecksum, visit: RowVisitor = () => undefined) {
    this.#file = file;
    this.#unwrap = unwrap;
    this.#visit = visit;
    // the second one is a page after the first one
    const sizes = [0, ...pageSizes].flatMap((at) => this.#readMeta(at)?.pageBytes ?? []);
    this.#pageBytes = sizes.find((size) => pageSizes.includes(size)) ?? 4_096;
    this.#pages = Math.floor(fstatSync(file).size / this.#pageBytes);
    this.#used = new Uint8Array(this.#pages);
  }

  run(): FileScan {
    const metas = [0, this.#pageBytes].flatMap((at) => this.#readMeta(at) ?? []);
    if (metas.length < 2) this.#damagedPages++;
    // lmdb uses the later one
    const [meta] = metas.toSorted((a, b) => b.transaction - a.transaction);
    if (this.#pages < 2) this.#isTruncated = true;
    if (meta === undefined) this.#scanUnused();
    else this.#scan(meta);
    return {
      isTruncated: this.#isTruncated,
      rows: this.#rows,
      damagedRows: this.#damagedRows,
      damagedTables: this.#damagedTables,
      damagedPages: this.#damagedPages,
    };
  }

  #scan({ lastPage, free, rows }: Meta): void {
    this.#lastPage = lastPage;
    this.#scanTree(rows, Buffer.compare, (...row) => this.#visitRow(...row));
    const damaged = this.#damagedPages;
    const byNumber: Order = (a, b) => readNumber(a, 0) - readNumber(b, 0);
    this.#scanTree(free, byNumber, (_transaction, list) => this.#markFree(list));
    if (damaged > 0 && this.#damagedPages === damaged) this.#scanUnused();
  }

  #visitRow(key: Buffer, stored: Buffer, isStray: boolean): void {
    const value = this.#unwrap(key, stored);
    if (value === undefined) {
      this.#damagedRows++;
      this.#damagedTables.add(key[0] ?? 0);
    } else {
      this.#rows++;
      this.#visit(key, value, isStray);
    }
  }

  #scanTree({ levels, entries, root }: Tree, order: Order, visit: RowVisitor): void {
    if (levels === 0) return;
    const damaged = this.#damagedPages;
    let count = 0;
    const visitNode: RowVisitor = (key, value) => {
      count++;
      visit(key, value, false);
    };
    if (levels > levelsMax) this.#damagedPages++;
    else this.#scanPage(root, levels, { from: undefined, to: undefined }, order, visitNode);
    if (count !== entries && this.#damagedPages === damaged) this.#damagedPages++;
  }

  #scanPage(page: number, levels: number, range: KeyRange, order: Order, visit: RowVisitor): void {
    const isLeaf = levels === 1;
    const nodes = this.#use(page, 1)
      ? this.#readNodes(page, isLeaf ? pageFlags.leaf : pageFlags.branch)
      : undefined;
    if (nodes === undefined || !isInOrder(nodes.slice(isLeaf ? 0 : 1), range, order)) {
      this.#damagedPages++;
      return;
    }
    for (const [index, { key, page: child = -1 }] of nodes.entries()) {
      if (isLeaf) this.#visitNode(nodes[index]!, visit, false);
      else {
        const from = index === 0 ? range.from : key;
        const to = nodes[index + 1]?.key ?? range.to;
        this.#scanPage(child, levels - 1, { from, to }, order, visit);
      }
    }
  }

  #visitNode({ key, value, page, length }: Node, visit: RowVisitor, isStray: boolean): void {
    if (page === undefined) return visit(key, value, isStray);
    const pages = Math.ceil((pageHeaderBytes + length) / this.#pageBytes);
    const header = this.#use(page, pages) ? this.#readPage(page, pageFlags.overflow) : undefined;
    if (header === undefined) this.#damagedPages++;
    else visit(key, this.#read(page * this.#pageBytes + pageHeaderBytes, length), isStray);
  }

  /** Visits rows on pages that were reached only through damaged ones. Without a root page, those are all. */
  #scanUnused(): void {
    this.#lastPage ||= this.#pages - 1;
    for (let page = 2; page < this.#pages; page++) {
      if (this.#used[page] !== 0) continue;
      const nodes = this.#readNodes(page, pageFlags.leaf) ?? [];
      for (const node of nodes) this.#visitNode(node, (...row) => this.#visitRow(...row), true);
    }
  }

  /** Marks pages as part of a tree. Returns false if they are not in the file, or already in use. */
  #use(page: number, count: number): boolean {
    const end = page + count;
    if (!(page >= 2 && end <= this.#lastPage + 1)) return false;
    if (end > this.#pages) {
      this.#isTruncated = true;
      return false;
    }
    if (this.#used.subarray(page, end).includes(1)) return false;
    this.#used.fill(1, page, end);
    return true;
  }

  /** A list has its length, then pages. A negative number is the length of a series of pages, the first of which follows; 0 is a gap. */
  #markFree(list: Buffer): void {
    const length = readNumber(list, 0);
    let count = 1;
    for (let index = 1; index <= length; index++) {
      const number = list.length < 8 * index + 8 ? Number.NaN : readNumber(list, 8 * index);
      if (number < 0) count = -number;
      else if (number !== 0) {
        const isFree = number >= 2 && number + count <= this.#lastPage + 1;
        const pages = this.#used.subarray(number, number + count);
        if (!isFree || pages.includes(1)) {
          this.#damagedPages++;
          return;
        }
        pages.fill(1);
        count = 1;
      }
    }
  }

  #readMeta(at: number): Meta | undefined {
    const bytes = this.#read(at, metaBytes);
    if (bytes.length < metaBytes || bytes.readUInt32LE(24) !== lmdbMagic) return undefined;
    const treeAt = (offset: number): Tree => ({
      levels: bytes.readUInt16LE(offset + 6),
      entries: readNumber(bytes, offset + 32),
      root: readNumber(bytes, offset + 40),
    });
    return {
      pageBytes: bytes.readUInt32LE(48),
      free: treeAt(48),
      rows: treeAt(96),
      lastPage: readNumber(bytes, 144),
      transaction: readNumber(bytes, 152),
    };
  }

  /** Returns undefined if it is another page, or of another kind. */
  #readPage(page: number, flags: number): Buffer | undefined {
    const bytes = this.#read(page * this.#pageBytes, this.#pageBytes);
    const isRight =
      bytes.length === this.#pageBytes &&
      readNumber(bytes, 0) === page &&
      bytes.readUInt16LE(18) === flags;
    return isRight ? bytes : undefined;
  }

  #readNodes(page: number, flags: number): Node[] | undefined {
    const bytes = this.#readPage(page, flags);
    if (bytes === undefined) return undefined;
    const count = bytes.readUInt16LE(20) / 2;
    const nodes: Node[] = [];
    for (let index = 0; index < count; index++) {
      const node = readNode(bytes, pageHeaderBytes + 2 * index, flags === pageFlags.branch);
      if (node === undefined) return undefined;
      nodes.push(node);
    }
    return nodes;
  }

  /** Fewer bytes at the end of the file. */
  #read(at: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    return bytes.subarray(0, readSync(this.#file, bytes, 0, length, at));
  }
}

/** `at`: where the page has the offset of the node. Returns undefined if the node would not fit in the page. */
function readNode(page: Buffer, at: number, isBranch: boolean): Node | undefined {
  if (at + 2 > page.length) return undefined;
  const start = pageHeaderBytes + page.readUInt16LE(at);
  if (start + nodeHeaderBytes > page.length) return undefined;
  const keyEnd = start + nodeHeaderBytes + page.readUInt16LE(start + 6);
  const key = page.subarray(start + nodeHeaderBytes, keyEnd);
  const none = page.subarray(0, 0);
  if (isBranch) {
    const child = page.readUIntLE(start, 6);
    return keyEnd > page.length ? undefined : { key, page: child, length: 0, value: none };
  }
  const length = page.readUInt32LE(start);
  const isLarge = page.readUInt16LE(start + 4) === largeValueFlag;
  const end = keyEnd + (isLarge ? 24 : length);
  if (end > page.length) return undefined;
  return isLarge
    ? { key, page: readNumber(page, keyEnd), length, value: none }
    : { key, page: undefined, length, value: page.subarray(keyEnd, end) };
}

function isInOrder(nodes: readonly Node[], { from, to }: KeyRange, order: Order): boolean {
  const [first, last] = [nodes[0]?.key, nodes.at(-1)?.key];
  if (first === undefined || last === undefined) return true;
  if (from !== undefined && order(first, from) < 0) return false;
  if (to !== undefined && order(last, to) >= 0) return false;
  return nodes.every(({ key }, index) => index === 0 || order(nodes[index - 1]!.key, key) < 0);
}

/** Page numbers and the like; exact up to 2^53. */
function readNumber(bytes: Buffer, at: number): number {
  return Number(bytes.readBigInt64LE(at));
}
