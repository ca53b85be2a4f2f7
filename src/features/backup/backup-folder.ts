/** Keeps the latest backups of a node in a folder. Several nodes may use the same one. */
import { statSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { inputFileError } from "../../cli/input.ts";
import type { PeerId } from "../../core/ports.ts";
import { refuseNodeFile } from "../../host/data-dir/guard.ts";
import { systemClock } from "../../host/system.ts";
import { rename } from "../../host/platform/rename.ts";

type BackupToAdd = {
  readonly folder: string;
  readonly peer: PeerId;
  /** How many stay, with the new one; all if undefined. */
  readonly keep: number | undefined;
  readonly isEncrypted?: boolean;
  /** Writes the file and verifies it. */
  readonly write: (file: string) => Promise<void>;
};

/** Backups that somebody has renamed stay. */
const timePattern = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z\.backup(?:\.age)?$/;
const unverified = ".unverified";
/** A file that nobody has written to for so long was left by a process that was killed. */
const leftoverMs = 3_600_000;

/** Removes old backups only when the new one is complete. Rejects with `NOT_FOUND` if there is no such folder. */
export async function addBackup({ folder, peer, keep, isEncrypted, write }: BackupToAdd) {
  const prefix = `coterie-${peer.slice(-8)}-`;
  const time = new Date(systemClock.wallMs()).toISOString().replaceAll(":", "-");
  const name = `${prefix}${time}.backup${isEncrypted ? ".age" : ""}`;
  const file = join(folder, name);
  refuseNodeFile("write", file);
  const before = await removeLeftovers(folder, prefix).catch((error: unknown) => {
    throw inputFileError(folder, "write", error);
  });
  try {
    await write(`${file}${unverified}`);
    await rename(`${file}${unverified}`, file);
  } catch (error) {
    await rm(`${file}${unverified}`, { force: true });
    throw error;
  }
  const others = (await readdir(folder))
    .filter((one) => one.startsWith(prefix) && timePattern.test(one.slice(prefix.length)))
    .filter((one) => before.includes(one)) // one that ends at the same time would also remove this one
    // names later than the new one are from a clock that was ahead
    .toSorted((a, b) => Number(b > name) - Number(a > name) || (a < b ? -1 : 1));
  const removed = keep === undefined ? [] : others.slice(0, Math.max(0, others.length + 1 - keep));
  for (const old of removed) await rm(join(folder, old), { force: true });
  return { file, removed: removed.length };
}

/** Resolves with the names in the folder. */
async function removeLeftovers(folder: string, prefix: string): Promise<readonly string[]> {
  const names = await readdir(folder);
  for (const name of names) {
    if (!name.startsWith(prefix) || !name.includes(unverified)) continue;
    const path = join(folder, name);
    const { mtimeMs = Infinity } = statSync(path, { throwIfNoEntry: false }) ?? {};
    if (systemClock.wallMs() - mtimeMs > leftoverMs) await rm(path, { force: true });
  }
  return names;
}
