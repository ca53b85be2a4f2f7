/**
 * A *stop record* lets a large store open without being verified. A clean stop writes it, and opening removes it. Its checksum also covers the
 * release and the stat data of the store's files, so any other writer voids it. Layout: docs/reference/formats/storage.md, "Files".
 */
import { createHash } from "node:crypto";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkClaim } from "../data-dir/claim.ts";
import { unlessFailing } from "../files.ts";
import { systemClock, version } from "../system.ts";
import { databaseFile, readUnlessDamaged } from "./database.ts";
import { listJournals } from "./journal.ts";
import { KeyFilter } from "./key-filter.ts";
import { checkDiskWritable } from "./store-errors.ts";

export type Verification = {
  /** When all of the store was last found whole, in Unix ms; 0 if that is unknown. */
  readonly verifiedAt: number;
  readonly keys: KeyFilter;
};

const format = 1;
const checksumBytes = 32;
const timeBytes = 8;
/** If no uptime was long enough for the background, a start verifies the store. With daily starts, that happens within a week. */
export const validMs = 6 * 86_400_000;
/** A smaller database is verified at each start, which takes little time. */
export const stopRecordBytesMin = 8 * 1024 * 1024;

const recordPath = (folder: string): string => join(folder, "seal");

/** Changes whenever a program writes or replaces the file. Undefined if the file is empty or cannot be reached. */
export function fileStamp(path: string): string | undefined {
  const stats = unlessFailing(() => statSync(path, { bigint: true }));
  if (stats === undefined || stats.size === 0n) return undefined;
  return `${stats.ino} ${stats.size} ${stats.mtimeNs} ${stats.ctimeNs}`;
}

/** A time in the future is not recent, since a wrong clock must not put off a verification. */
export function isRecent(verifiedAt: number, withinMs: number): boolean {
  const ageMs = systemClock.wallMs() - verifiedAt;
  return verifiedAt > 0 && ageMs >= 0 && ageMs < withinMs;
}

function checksumOf(folder: string, generation: number, body: Uint8Array): Buffer {
  const file = join(folder, databaseFile);
  const paths = [file, `${file}-wal`, ...listJournals(folder).map(({ path }) => path)];
  const subject = JSON.stringify([format, version, generation, ...paths.map(fileStamp)]);
  return createHash("sha256").update(subject).update(body).digest();
}

/** Writes the stop record of a closed store, if that is large. A record that is torn or missing only costs a verification, so it is not flushed. */
export function writeStopRecord(folder: string, { verifiedAt, keys }: Verification): void {
  const file = join(folder, databaseFile);
  if (statSync(file).size < stopRecordBytesMin) return;
  checkClaim(file);
  const generation = readUnlessDamaged(file, (database) => database.generation);
  if (generation === undefined) return;
  const body = Buffer.concat([Buffer.alloc(timeBytes), keys.encode()]);
  body.writeDoubleBE(verifiedAt);
  checkDiskWritable(file);
  const bytes = Buffer.concat([checksumOf(folder, generation, body), body]);
  writeFileSync(recordPath(folder), bytes, { mode: 0o600 });
}

export const hasStopRecord = (folder: string): boolean =>
  fileStamp(recordPath(folder)) !== undefined;

/** Undefined if the stop record is missing, void or too old. `generation` is that of the database. */
export function readStopRecord(folder: string, generation: number): Verification | undefined {
  const bytes = unlessFailing(() => readFileSync(recordPath(folder)));
  if (bytes === undefined) return undefined;
  const body = bytes.subarray(checksumBytes);
  if (!checksumOf(folder, generation, body).equals(bytes.subarray(0, checksumBytes)))
    return undefined;
  const verifiedAt = body.readDoubleBE();
  if (!isRecent(verifiedAt, validMs)) return undefined;
  const keys = new KeyFilter();
  keys.load(body.subarray(timeBytes));
  return { verifiedAt, keys };
}

export function removeStopRecord(folder: string): void {
  rmSync(recordPath(folder), { force: true });
}
