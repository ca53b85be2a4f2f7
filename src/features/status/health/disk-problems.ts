/** What the checks `disk` and `damage` of `doctor` find, for the other verdicts. */
import { existsSync, statfsSync } from "node:fs";
import { basename } from "node:path";
import { damagedStores } from "../../../host/data-dir/damaged-stores.ts";
import type { DataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { damagedFileFix, damageOf, lastingFiles } from "../../../host/data-dir/file-checksums.ts";
import { fileProblem, reportedFreeBytesOn } from "../../../host/files.ts";
import { failure, type Problem, published, warning } from "../../framework/problem.ts";
import { healthLimits } from "./limits.ts";
import { claimOn } from "../../../host/data-dir/claim.ts";

const nearlyFull = warning(
  "DISK_NEARLY_FULL",
  "the disk of the data directory is nearly full",
  "free space on it",
);
const repaired = warning(
  "STORE_REPAIRED",
  "the store was damaged, and has been repaired",
  "check the disk; to see how to clear this warning, run: coterie doctor",
);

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

export function diskProblems(paths: DataDirPaths): Problem[] {
  const found: Problem[] = [];
  try {
    if (reportedFreeBytesOn(statfsSync(paths.root)) < healthLimits.freeBytesMin)
      found.push(nearlyFull);
    if (damagedStores(paths).length > 0) found.push(repaired);
  } catch (error) {
    const message = `cannot examine the data directory: ${fileProblem(error)}`;
    return [warning("DATA_DIR_UNREADABLE", message, "check its disk, then run: coterie doctor")];
  }
  return found.map(published);
}
