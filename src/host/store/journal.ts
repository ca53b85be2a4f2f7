/**
 * The redo log of the store: one record for each transaction, in numbered files that last until their checkpoint. Layout:
 * docs/reference/formats/storage.md, "Journal".
 *
 * A power failure may tear what was not flushed, which is harmless. Anything else that is missing is damage, and must not pass for a
 * torn end. So the header says how much was flushed, and a file has a suffix until its header is on disk.
 */
import { randomBytes } from "node:crypto";
import fs, {
  close,
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  rmSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { CoterieError } from "../../core/errors.ts";
import { invariant } from "../../core/invariant.ts";
import { Memtable } from "./memtable.ts";
import { syncFolder } from "../platform/files/flush.ts";
import { renameSync } from "../platform/files/rename.ts";
import { FolderChanges } from "../disk/folder-changes.ts";
import { checkHeld, type HeldFile, holdFile, lostError } from "../disk/held-file.ts";
import { readableChunks, readOrZero } from "./unreadable-pages.ts";

const saltBytes = 4;
const headerBytes = 16;
/** The header is rewritten, so it has a sector of its own. */
const firstRecordAt = 512;
const recordHeadBytes = 12;
const unflushedSuffix = ".new";
/** Written ahead of small records: if the file has not grown, a flush writes no metadata. */
const padding = new Uint8Array(128 * 1024);
const paddedRecordBytesMax = 16 * 1024;
const folderTrustMs = 100;

/** The header of an open journal is damaged. Its memtable still has all of its changes. */
export class JournalDamage extends CoterieError {
  constructor(path: string) {
    super("STORE_DAMAGED", `the store is damaged: ${path} has a bad header`, {
      hint: "check the disk",
    });
  }
}

const hasValidHeader = (bytes: Buffer): boolean =>
  bytes.length >= headerBytes && crc32(bytes.subarray(0, 12)) === bytes.readUInt32BE(12);

export class Journal {
  #held: HeldFile;
  readonly #folderChanges: FolderChanges;
  readonly #file: number;
  readonly #header = Buffer.alloc(headerBytes);
  #end = firstRecordAt;
  #flushedEnd = firstRecordAt;
  #paddedEnd = 0;
  #flush: Promise<void> | undefined;
  #isClosed = false;

  /** `previousLength` is that of the memtable before this one. */
  constructor(folder: string, generation: number, previousLength: number) {
    const path = join(folder, `journal-${generation}${unflushedSuffix}`);
    this.#folderChanges = new FolderChanges(folder, folderTrustMs);
    this.#header.set(randomBytes(saltBytes));
    this.#header.writeUInt32BE(previousLength, 4);
    this.#file = openSync(path, "w+", 0o600);
    try {
      this.#writeHeader();
      this.#held = holdFile(path, this.#file);
    } catch (error) {
      closeSync(this.#file);
      throw error;
    }
  }

  /** If it throws, the next record overwrites what was written. */
  append(changes: Uint8Array): void {
    const record = Buffer.allocUnsafe(recordHeadBytes + changes.length);
    this.#header.copy(record, 0, 0, saltBytes);
    record.writeUInt32BE(changes.length, 4);
    record.writeUInt32BE(crc32(changes, this.#end), 8);
    record.set(changes, recordHeadBytes);
    const end = this.#end + record.length;
    if (end > this.#paddedEnd && record.length <= paddedRecordBytesMax) {
      this.#write(padding, end);
      this.#paddedEnd = end + padding.length;
    }
    this.#write(record, this.#end);
    this.#end = end;
  }

  /** One call at a time. */
  async flush(): Promise<void> {
    if (this.#isClosed || this.#flushedEnd === this.#end) return;
    const end = this.#end;
    await (this.#flush = flushFile(this.#file));
    if (this.#isClosed) return;
    this.#checkHeader();
    this.#flushedEnd = end;
    this.#writeHeader();
    if (!this.#held.path.endsWith(unflushedSuffix)) return;
    const path = this.#held.path.slice(0, -unflushedSuffix.length);
    checkHeld(this.#held);
    renameSync(this.#held.path, path);
    this.#held = holdFile(path, this.#file);
    await syncFolder(dirname(path));
  }

  /** Throws `STORE_LOST` and `JournalDamage`. */
  checkFile(): void {
    // A `stat` of the journal makes Linux update its times at the next write, which slows a put by a tenth.
    if (this.#folderChanges.mayHaveChanged() || !existsSync(this.#held.path)) checkHeld(this.#held);
    this.#checkHeader();
  }

  /** Each flush changes the header, so it reveals an older copy that was written into the same file. */
  #checkHeader(): void {
    invariant(!this.#isClosed, "a closed journal is not read");
    const found = Buffer.allocUnsafe(headerBytes);
    readOrZero(this.#file, found, 0);
    if (found.equals(this.#header)) return;
    // A disk neither shortens a file nor makes up a valid header.
    if (hasValidHeader(found) || fstatSync(this.#file).size < this.#end)
      throw lostError(this.#held.path, "was overwritten");
    throw new JournalDamage(this.#held.path);
  }

  /** Asynchronous, since closing a removed file frees its blocks. Never rejects: nothing depends on the file any more. */
  close(): Promise<void> {
    this.#isClosed = true;
    return new Promise((resolve) => {
      const release = (): void => close(this.#file, () => resolve());
      if (this.#flush === undefined) release();
      else this.#flush.then(release, release);
    });
  }

  #writeHeader(): void {
    invariant(this.#flushedEnd <= this.#end, "only appended records count as flushed");
    this.#header.writeUInt32BE(this.#flushedEnd, 8);
    this.#header.writeUInt32BE(crc32(this.#header.subarray(0, 12)), 12);
    this.#write(this.#header, 0);
  }

  #write(bytes: Uint8Array, at: number): void {
    invariant(!this.#isClosed, "a closed journal is not written");
    invariant(at >= this.#flushedEnd || at + bytes.length <= headerBytes, "flushed records stay");
    for (let done = 0; done < bytes.length;)
      done += writeSync(this.#file, bytes, done, bytes.length - done, at + done);
  }
}

function flushFile(file: number): Promise<void> {
  return new Promise((resolve, reject) =>
    fs.fdatasync(file, (error) => (error ? reject(error) : resolve())),
  );
}

export type JournalFile = { readonly path: string; readonly generation: number };

/** The oldest first. */
export function listJournals(folder: string): JournalFile[] {
  return readdirSync(folder)
    .flatMap((name) => {
      const digits = /^journal-(\d+)(?:\.new)?$/.exec(name)?.[1];
      return digits === undefined ? [] : { path: join(folder, name), generation: Number(digits) };
    })
    .toSorted((a, b) => a.generation - b.generation);
}

/** False for a journal that still has its suffix. No write in it was acknowledged. */
export const wasFlushed = (path: string): boolean => !path.endsWith(unflushedSuffix);

export function removeJournals(folder: string, isUnwanted: (generation: number) => boolean): void {
  for (const { path, generation } of listJournals(folder))
    if (isUnwanted(generation)) rmSync(path, { force: true });
}

export type Recovery = {
  /** The oldest first. Of damaged journals, all records that can be read. */
  readonly memtables: readonly Memtable[];
  readonly damagedJournals: number;
};

/** Reads the transactions after the last checkpoint, up to the first that a power failure has torn. */
export function readJournals(folder: string, checkpointed: number): Recovery {
  const memtables: Memtable[] = [];
  let damagedJournals = 0;
  for (const { path, generation } of listJournals(folder)) {
    if (generation <= checkpointed) continue;
    const bytes = Buffer.concat([...readableChunks(path)]);
    const hasHeader = hasValidHeader(bytes);
    const previous = memtables.at(-1);
    const follows =
      hasHeader &&
      generation === (previous?.generation ?? checkpointed) + 1 &&
      (previous === undefined || previous.length === bytes.readUInt32BE(4));
    if (!follows && path.endsWith(unflushedSuffix)) continue;
    const salt = bytes.subarray(hasHeader ? 0 : firstRecordAt).subarray(0, saltBytes);
    const { records, isWhole } = readRecords(
      bytes,
      salt,
      hasHeader ? bytes.readUInt32BE(8) : Infinity,
    );
    if (!follows || !isWhole) damagedJournals++;
    memtables.push(Memtable.decode(generation, Buffer.concat(records)));
  }
  return { memtables, damagedJournals };
}

/** Each record starts with the salt, which users cannot know, so the next one can be found after damage. */
function readRecords(
  bytes: Buffer,
  salt: Buffer,
  flushedEnd: number,
): { records: Buffer[]; isWhole: boolean } {
  const records: Buffer[] = [];
  let isWhole = true;
  let at = firstRecordAt;
  while (at >= 0 && at + recordHeadBytes <= bytes.length) {
    const end = at + recordHeadBytes + bytes.readUInt32BE(at + 4);
    const changes = bytes.subarray(at + recordHeadBytes, end);
    if (
      salt.equals(bytes.subarray(at, at + saltBytes)) &&
      crc32(changes, at) === bytes.readUInt32BE(at + 8)
    ) {
      records.push(changes);
      at = end;
    } else if (at < flushedEnd) {
      isWhole = false;
      at = bytes.indexOf(salt, at + 1);
    } else break;
  }
  return { records, isWhole: isWhole && at >= flushedEnd };
}
