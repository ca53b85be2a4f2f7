/** Keeps the latest backups of a node in a folder. Several nodes may use the same one. */
import { statSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { inputFileError } from "../../../cli/input.ts";
import { invariant } from "../../../core/invariant.ts";
import type { PeerId } from "../../../core/ports.ts";
import { refuseNodeFile } from "../../../host/data-dir/guard.ts";
import { systemClock } from "../../../host/system.ts";
import { syncFolder } from "../../../host/platform/files/flush.ts";
import { rename } from "../../../host/platform/files/rename.ts";
import type { BackupInfo } from "./format.ts";

type BackupToAdd = {
  readonly folder: string;
  readonly peer: PeerId;
  /** How many stay, with the new one; all if undefined. */
  readonly keep: number | undefined;
  readonly isEncrypted?: boolean;
  /** Writes the file and verifies it. */
  readonly write: (file: string) => Promise<Pick<BackupInfo, "unsynced"> | void>;
};

/** Backups that somebody has renamed stay. */
const timePattern = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z(?:\.unsynced)?\.backup(?:\.age)?$/;
const unsynced = ".unsynced";
const unverified = ".unverified";
/** A file that nobody has written to for so long was left by a process that was killed. */
const leftoverMs = 3_600_000;

/**
 * Removes old backups only when the new one is complete and on disk. One of a node that lacks data never displaces the last one without
 * that mark. Rejects with `NOT_FOUND` if there is no such folder.
 */
export async function addBackup({ folder, peer, keep, isEncrypted, write }: BackupToAdd) {
  const prefix = `coterie-${peer.slice(-8)}-`;
  const time = new Date(systemClock.wallMs()).toISOString().replaceAll(":", "-");
  const extension = isEncrypted ? ".backup.age" : ".backup";
  let name = prefix + time + extension;
  const temporary = join(folder, name + unverified);
  refuseNodeFile("write", join(folder, name));
  const before = await removeLeftovers(folder, prefix).catch((error: unknown) => {
    throw inputFileError(folder, "write", error);
  });
  try {
    if ((await write(temporary))?.unsynced) name = prefix + time + unsynced + extension;
    await rename(temporary, join(folder, name));
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  await syncFolder(folder).catch((error: unknown) => {
    throw inputFileError(folder, "write", error);
  });
  const others = (await readdir(folder))
    .filter((one) => one.startsWith(prefix) && timePattern.test(one.slice(prefix.length)))
    .filter((one) => before.includes(one)) // one that ends at the same time would also remove this one
    // names later than the new one are from a clock that was ahead
    .toSorted((a, b) => Number(b > name) - Number(a > name) || (a < b ? -1 : 1));
  const surplus = keep === undefined ? [] : others.slice(0, Math.max(0, others.length + 1 - keep));
  const lastSynced = [...others, name].findLast(isSynced);
  const removed = surplus.filter((one) => one !== lastSynced);
  checkRemoval([...others, name], removed, keep ?? Infinity);
  for (const old of removed) await rm(join(folder, old), { force: true });
  return { file: join(folder, name), removed: removed.length };
}

function isSynced(name: string): boolean {
  return !name.includes(unsynced);
}

/** Recounts in memory, since a user or another run may change the folder at any time. */
function checkRemoval(backups: readonly string[], removed: readonly string[], keep: number): void {
  const staying = [...new Set(backups).difference(new Set(removed))];
  invariant(
    removed.length === 0 || staying.length >= keep,
    "as many backups stay as were asked for",
  );
  invariant(staying.some(isSynced) || !removed.some(isSynced), "the last synced backup stays");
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
