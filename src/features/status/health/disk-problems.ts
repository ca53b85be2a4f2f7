/** Problems of the data directory. `doctor` finds those of `diskProblems` without a daemon too. */
import { existsSync, statfsSync } from "node:fs";
import { basename } from "node:path";
import { damagedStores } from "../../../host/data-dir/damaged-stores.ts";
import type { DataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { damagedFileFix, damageOf, lastingFiles } from "../../../host/data-dir/file-checksums.ts";
import { fileProblem, reportedFreeBytesOn } from "../../../host/files.ts";
import { failure, type Problem, published, warning } from "../../framework/problem.ts";
import { healthLimits } from "./limits.ts";
import { claimOn } from "../../../host/data-dir/claim.ts";
import type { Store } from "../../../core/ports.ts";
import { quote } from "../../../host/platform/shell.ts";
import { untilDismissed } from "../../framework/dismissals.ts";

/** A node that has only lost its keys keeps running, so that its data can still be saved. */
export function lostFileProblems({ lock, identity, network }: DataDirPaths): Problem[] {
  const claim = claimOn(lock);
  if (claim === undefined) return [];
  const loss = claim.anyLoss();
  if (loss !== undefined) return [failure("FILES_LOST", loss.message, loss.hint!)];
  const missing = [identity, network].find((path) => !existsSync(path));
  if (missing === undefined) return [];
  const message = `the data directory has lost ${basename(missing)}, so the daemon could not start again`;
  const fix = "put it back; or, before you stop the daemon, run: coterie sync";
  return [published(failure("FILES_LOST", message, fix))];
}

/** A running node has these files in memory, and would otherwise learn of their damage only at its next start. */
export function damagedFileProblems(paths: DataDirPaths): Problem[] {
  return lastingFiles(paths).flatMap((path) => {
    const damage = damageOf(path);
    if (damage === undefined) return [];
    return failure("DATA_FILE_DAMAGED", `${path} ${damage}`, damagedFileFix);
  });
}

/** `store` is absent while no daemon runs, and no repair counts as dismissed then. */
export function diskProblems(paths: DataDirPaths, store?: Store): Problem[] {
  try {
    const freeBytes = reportedFreeBytesOn(statfsSync(paths.root));
    return [...spaceProblems(freeBytes), ...repairProblems(paths, store)];
  } catch (error) {
    const message = `cannot examine the data directory: ${fileProblem(error)}`;
    return [warning("DATA_DIR_UNREADABLE", message, "check that its disk is mounted, and works")];
  }
}

function spaceProblems(freeBytes: number): Problem[] {
  if (freeBytes >= healthLimits.freeBytesMin) return [];
  const message = "the disk of the data directory is nearly full";
  return [published(warning("DISK_NEARLY_FULL", message, "free space on it"))];
}

/** A repair keeps the damaged file (`repairState`). */
function repairProblems(paths: DataDirPaths, store: Store | undefined): Problem[] {
  const files = damagedStores(paths);
  if (files.length === 0) return [];
  const message = "the store was damaged, and has been repaired";
  const fix = `check the disk, and whether anything is missing; the damaged file is ${quote(files[0]!)}; to clear this warning, run: coterie dismiss repair`;
  const problem = published(warning("STORE_REPAIRED", message, fix));
  const marks = files.map((file) => `dismissed-repairs/1/${basename(file)}`);
  return store === undefined ? [problem] : untilDismissed(store, "repair", marks, problem);
}
