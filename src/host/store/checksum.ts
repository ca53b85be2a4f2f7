/** Checksums of rows, and what a scan of a whole store finds with them. */
import { crc32 } from "node:zlib";

export const checksumBytes = 4;

/** Returns the value with a checksum of the row at its end. */
export function addChecksum(key: Uint8Array, value: Uint8Array): Buffer {
  const stored = Buffer.allocUnsafe(value.length + checksumBytes);
  stored.set(value);
  stored.writeUInt32LE(crc32(value, crc32(key)), value.length);
  return stored;
}

/** Returns the value without its checksum; undefined if the row is damaged. */
export function removeChecksum(key: Uint8Array, stored: Buffer): Buffer | undefined {
  const length = stored.length - checksumBytes;
  if (length < 0) return undefined;
  const value = stored.subarray(0, length);
  return crc32(value, crc32(key)) === stored.readUInt32LE(length) ? value : undefined;
}

export type FileScan = {
  /** True if the end of the file is missing, as after an interrupted copy. */
  readonly isTruncated: boolean;
  /** Number of rows that match their checksums. */
  readonly rows: number;
  readonly damagedRows: number;
  /** The first bytes of their keys. */
  readonly damagedTables: ReadonlySet<number>;
  /** Pages that cannot be used, without those that only they refer to. */
  readonly damagedPages: number;
};

/** The buffers are valid only during the call. `isStray`: the row was reached through no tree. Then anybody may have written it into a large value. */
export type RowVisitor = (key: Buffer, value: Buffer, isStray: boolean) => void;

export function isDamaged({ isTruncated, damagedRows, damagedPages }: FileScan): boolean {
  return isTruncated || damagedRows + damagedPages > 0;
}
