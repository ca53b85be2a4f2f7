/**
 * Pack files `<id>.pack` (id: eight hexadecimal digits) in a folder. Each is written sequentially, and only read after that
 * until it is truncated or deleted. Appends must not overlap; reads may run at any time.
 *
 * A pack consists of records: a header of 52 bytes, then the block (docs/reference/formats/storage.md, "Pack files"). There are two checks. The
 * CRC-32 of header and block finds incomplete and damaged records at 2 to 5 GB/s, cheap enough for every read. The SHA-256 proves
 * that a block matches its CID; it is computed when a block arrives, before its links are used, and by `coterie share verify`.
 */
import { constants } from "node:fs";
import { type FileHandle, mkdir, open, readdir, rm, statfs, truncate } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import QuickLRU from "quick-lru";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../../../../core/errors.ts";
import type { Hasher } from "../../../../core/ports.ts";
import { errnoOf, freeBytesOn, pathError } from "../../../../host/files.ts";
import { transferLimits } from "../../transfer/limits.ts";
import { writeAll } from "../write-all.ts";
import { blockKeyBytes, sha256Of } from "../../transfer/cid.ts";
import { syncFolder } from "../../../../host/platform/files/flush.ts";
import { checkClaim } from "../../../../host/data-dir/claim.ts";
import { holdFile } from "../../../../host/disk/held-file.ts";
import { HeldPacks } from "./held-packs.ts";

const packNamePattern = /^([0-9a-f]{8})\.pack$/;
/** The cache may have twice as many. */
const openFilesMax = 32;
const MiB = 1024 * 1024;
const sectorBytes = 4_096;
/** These errors say nothing about the disk. Its own have many codes: EIO, and EBADMSG, EUCLEAN or EBADE from file systems with checksums. */
const processErrors = ["EACCES", "EPERM", "EMFILE", "ENFILE", "ENOMEM"];

/** Location of a record: its pack, its offset, and the length of its block. */
export type BlockLocation = { readonly pack: number; readonly at: number; readonly length: number };

export class PackFiles {
  readonly #folder: string;
  readonly #held: HeldPacks;
  /** The pack that is being written, and its size so far. */
  #active: { readonly id: number; readonly file: FileHandle; size: number } | undefined;
  /** The previous active pack, with its final size. */
  #closed: { readonly id: number; readonly size: number } | undefined;
  /** A flush that has not begun yet, for all that wait for one. */
  #nextSync: Promise<void> | undefined;
  #lastSync: Promise<void> = Promise.resolve();
  #isClosed = false;
  /** Packs that are open for reading. */
  readonly #readers = new QuickLRU<number, Promise<FileHandle>>({
    maxSize: openFilesMax,
    // `close` waits for pending reads
    onEviction: (_id, file) => void file.then((handle) => handle.close()).catch(() => undefined),
  });

  private constructor(folder: string) {
    this.#folder = folder;
    this.#held = new HeldPacks(folder);
  }

  /** Creates the folder if necessary. Throws `STORE_FULL`, `STORE_READ_ONLY` or `STORE_FAILED`. */
  static async open(folder: string): Promise<PackFiles> {
    return withStoreErrors("open", folder, async () => {
      checkClaim(folder);
      await mkdir(folder, { recursive: true, mode: 0o700 });
      return new PackFiles(folder);
    });
  }

  /** Ids and sizes of all packs, in ascending order. */
  async list(): Promise<{ readonly id: number; readonly size: number }[]> {
    return withStoreErrors("read", this.#folder, async () => {
      const names = (await readdir(this.#folder)).toSorted();
      const found = names.flatMap((name) => packNamePattern.exec(name)?.[1] ?? []);
      return Promise.all(
        found.map(async (digits) => {
          const id = Number.parseInt(digits, 16);
          this.#held.add(this.#path(id));
          return { id, size: (await (await this.#reader(id)).stat()).size };
        }),
      );
    });
  }

  /** Continues a pack at `size` and truncates what follows, or creates it. Does not flush the pack that was written before. */
  async openForAppend(id: number, size: number): Promise<void> {
    const path = this.#path(id);
    await withStoreErrors("write", path, async () => {
      this.#held.checkActive();
      const file = await open(path, constants.O_RDWR | constants.O_CREAT, 0o600);
      try {
        await file.truncate(size);
        if (size === 0) await syncFolder(this.#folder);
        await this.#closeActive();
      } catch (error) {
        await file.close();
        throw error;
      }
      this.#active = { id, file, size };
      this.#held.add(path);
      this.#held.active = holdFile(path, file.fd);
    });
  }

  /** @internal Throws `STORE_LOST` if a pack is no longer at its path. */
  checkFiles(): void {
    this.#held.checkAll();
  }

  get active(): { readonly id: number; readonly size: number } | undefined {
    return this.#active;
  }

  /** @internal The size of the pack that is being written, or of the one before, which may still be closing. */
  writtenBytes(id: number): number | undefined {
    if (id === this.#active?.id) return this.#active.size;
    return id === this.#closed?.id ? this.#closed.size : undefined;
  }

  /**
   * Appends all pieces to the active pack, or nothing if it rejects; with `STORE_FULL` if less than `headroomBytes` of disk
   * space would stay free. Returns their location.
   */
  async append(
    pieces: readonly Uint8Array[],
    headroomBytes: number,
  ): Promise<{ pack: number; at: number }> {
    const active = this.#active;
    if (active === undefined) throw new Error("no pack is being written");
    const at = active.size;
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    this.#held.checkActive();
    await this.#checkDiskSpace(length, headroomBytes);
    await withStoreErrors("write", this.#path(active.id), async () => {
      try {
        await writeAll(active.file, pieces, at);
      } catch (error) {
        await active.file.truncate(at).catch(() => undefined); // overwritten by the next append
        throw error;
      }
    });
    active.size = at + length;
    return { pack: active.id, at };
  }

  /**
   * Resolves when all appends to the active pack that resolved before are on disk. Runs one flush at a time, since the kernel
   * reports a failed write to only one of several.
   */
  sync(): Promise<void> {
    this.#nextSync ??= this.#lastSync.then(() => {
      this.#nextSync = undefined;
      return this.#flushActive();
    });
    this.#lastSync = this.#nextSync.catch(() => undefined);
    return this.#nextSync;
  }

  /** Up to `length` bytes; fewer at the end of the pack, none if the pack does not exist. Throws `ABORTED` after `close`. */
  async read(pack: number, at: number, length: number): Promise<Buffer> {
    return (await this.tryRead(pack, at, length)) ?? Buffer.alloc(0);
  }

  /** @internal As `read`, with zeros in place of the sectors that cannot be read. */
  async readAroundErrors(pack: number, at: number, length: number): Promise<Buffer> {
    const bytes = await this.tryRead(pack, at, length);
    if (bytes !== undefined) return bytes;
    const middle = Math.ceil((at + 1 + Math.max(0, length / 2 - sectorBytes)) / sectorBytes);
    const first = middle * sectorBytes - at;
    if (first >= length) return Buffer.alloc(length);
    return Buffer.concat([
      await this.readAroundErrors(pack, at, first),
      await this.readAroundErrors(pack, at + first, length - first),
    ]);
  }

  /** @internal As `read`, but undefined if the disk fails. */
  async tryRead(pack: number, at: number, length: number): Promise<Buffer | undefined> {
    if (this.#isClosed) throw new CoterieError("ABORTED", "the block store is closed");
    const buffer = Buffer.allocUnsafeSlow(length);
    return withStoreErrors("read", this.#path(pack), async () => {
      try {
        const file = await this.#reader(pack);
        let filled = 0;
        // A read ends early before a bad sector, and only the next one fails.
        while (filled < length) {
          const { bytesRead } = await file.read(buffer, filled, length - filled, at + filled);
          if (bytesRead === 0) break;
          filled += bytesRead;
        }
        return buffer.subarray(0, filled);
      } catch (error) {
        const errno = errnoOf(error);
        // the pack was removed or closed meanwhile, and the caller looks up the block again
        if (errno === "ENOENT" || errno === "EBADF") return buffer.subarray(0, 0);
        if (errno === undefined || processErrors.includes(errno)) throw error;
        return undefined;
      }
    });
  }

  /**
   * Deletes packs; pending reads still complete. The folder is not flushed, which would delay writers: a pack that reappears
   * after a power failure is indexed again at the next start, and is all garbage.
   */
  async remove(ids: readonly number[]): Promise<void> {
    await withStoreErrors("remove packs of", this.#folder, async () => {
      for (const id of ids) {
        this.#held.checkActive();
        this.#held.delete(this.#path(id));
        await rm(this.#path(id), { force: true });
        // only now, since a read may have opened it meanwhile, and an open file keeps its space
        const reader = this.#readers.peek(id);
        this.#readers.delete(id);
        await (await reader?.catch(() => undefined))?.close(); // that read reports a failure to open
      }
    });
  }

  /** @internal Cuts off the end of a complete pack. */
  async truncate(id: number, size: number): Promise<void> {
    this.#held.checkActive();
    await withStoreErrors("truncate", this.#path(id), () => truncate(this.#path(id), size));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#held.close();
    await this.#closeActive();
    const readers = [...this.#readers.values()];
    this.#readers.clear();
    // One that could not be opened must not keep the others open.
    for (const reader of await Promise.allSettled(readers))
      if (reader.status === "fulfilled") await reader.value.close();
  }

  #path(id: number): string {
    return join(this.#folder, `${id.toString(16).padStart(8, "0")}.pack`);
  }

  #reader(id: number): Promise<FileHandle> {
    const known = this.#readers.get(id);
    if (known !== undefined) return known;
    const file = open(this.#path(id), constants.O_RDONLY);
    this.#readers.set(id, file);
    file.catch(() => this.#readers.delete(id));
    return file;
  }

  async #closeActive(): Promise<void> {
    const active = this.#active;
    if (active === undefined) return;
    this.#closed = active;
    this.#active = undefined;
    this.#held.active = undefined;
    // a file system may report here that an earlier write failed; the flush has reported that as well
    await active.file.close().catch(() => undefined);
  }

  async #flushActive(): Promise<void> {
    const active = this.#active;
    if (active === undefined) return;
    await withStoreErrors("flush", this.#path(active.id), () => active.file.datasync());
  }

  async #checkDiskSpace(bytes: number, headroomBytes: number): Promise<void> {
    if (freeBytesOn(await statfs(this.#folder)) - bytes >= headroomBytes) return;
    const reserve = headroomBytes / MiB;
    throw new CoterieError("STORE_FULL", `less than ${reserve} MiB of disk space would stay free`, {
      hint: "free disk space; to see what Coterie can free, run: coterie usage",
    });
  }
}

async function withStoreErrors<T>(verb: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw pathError(verb, path, error, "STORE_FAILED");
  }
}

export const recordHeaderBytes = 4 + 4 + 4 + blockKeyBytes + 3 + 4;
const recordMagic = Buffer.from("CBk1", "latin1");
const keyOffset = 12;
const crcOffset = recordHeaderBytes - 4;

export type RecordHeader = {
  readonly key: Uint8Array;
  readonly length: number;
  readonly crc: number;
};
export type PackRecord = {
  readonly key: Uint8Array;
  readonly bytes: Uint8Array;
  /** Offset of its header in the scanned bytes. */
  readonly at: number;
};

export function recordBytes(length: number): number {
  return recordHeaderBytes + length;
}

export function encodeRecordHeader(key: Uint8Array, bytes: Uint8Array): Buffer {
  const head = Buffer.alloc(recordHeaderBytes);
  recordMagic.copy(head);
  head.writeUInt32BE(bytes.length, 4);
  head.writeUInt32BE(crc32(bytes), 8);
  head.set(key, keyOffset);
  head.writeUInt32BE(crc32(head.subarray(0, crcOffset)), crcOffset);
  return head;
}

/** Undefined if there is no complete and valid header at this offset. */
function decodeRecordHeader(bytes: Buffer, at: number): RecordHeader | undefined {
  if (at + recordHeaderBytes > bytes.length) return undefined;
  const head = bytes.subarray(at, at + recordHeaderBytes);
  if (!head.subarray(0, recordMagic.length).equals(recordMagic)) return undefined;
  if (head.readUInt32BE(crcOffset) !== crc32(head.subarray(0, crcOffset))) return undefined;
  const length = head.readUInt32BE(4);
  if (length > transferLimits.blockBytesMax) return undefined;
  const key = new Uint8Array(head.subarray(keyOffset, keyOffset + blockKeyBytes));
  return { key, length, crc: head.readUInt32BE(8) };
}

/** As `blockInRecord`, with a large block checked on another thread. It takes over the record's buffer. */
export async function checkOnThread(
  record: Buffer,
  key: Uint8Array,
  hasher: Hasher,
): Promise<Uint8Array | undefined> {
  if (hasher.crc32 === undefined || record.length < transferLimits.hashInThreadBytesMin)
    return blockInRecord(record, key);
  const head = decodeRecordHeader(record, 0);
  if (head === undefined || !equals(head.key, key)) return undefined;
  const { bytes, crc } = await hasher.crc32(record.subarray(recordHeaderBytes));
  return bytes.length === head.length && crc === head.crc ? bytes : undefined;
}

/** The block of a complete record; undefined if it is damaged or another block. */
export function blockInRecord(record: Buffer, key: Uint8Array): Uint8Array | undefined {
  const head = decodeRecordHeader(record, 0);
  if (head === undefined || !equals(head.key, key)) return undefined;
  const bytes = record.subarray(recordHeaderBytes);
  return bytes.length === head.length && crc32(bytes) === head.crc ? bytes : undefined;
}

export type ScannedRecords = {
  readonly records: PackRecord[];
  /** End of the last valid record; what follows is incomplete or damaged. */
  readonly to: number;
  /** Number of damaged bytes between records. */
  readonly skipped: number;
};

/**
 * Finds the valid records in a part of a pack. Skips damaged bytes up to the next valid record, so one bad sector costs one
 * block. Damage at the end is not counted as skipped: the last record may just be incomplete.
 */
export function scanRecords(bytes: Buffer): ScannedRecords {
  const records: PackRecord[] = [];
  let to = 0;
  let skipped = 0;
  for (let at = 0; at >= 0 && at < bytes.length;) {
    const record = recordAt(bytes, at);
    // after damage, this may be the content of a block that was made to look like a record
    if (record === undefined || (at !== to && !hasValidHash(record))) {
      at = bytes.indexOf(recordMagic, at + 1);
      continue;
    }
    records.push(record);
    skipped += at - to;
    at += recordBytes(record.bytes.length);
    to = at;
  }
  return { records, to, skipped };
}

export function hasValidHash({ key, bytes }: Omit<PackRecord, "at">): boolean {
  return equals(sha256Of(bytes), key.subarray(1));
}

function recordAt(bytes: Buffer, at: number): PackRecord | undefined {
  const head = decodeRecordHeader(bytes, at);
  if (head === undefined) return undefined;
  const block = bytes.subarray(at + recordHeaderBytes, at + recordBytes(head.length));
  if (block.length < head.length || crc32(block) !== head.crc) return undefined;
  return { key: head.key, bytes: block, at };
}
