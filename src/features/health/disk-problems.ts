/** What the checks `disk` and `damage` of `doctor` find, for the other verdicts. */
import { readdirSync, statfsSync } from "node:fs";
import { damagedStorePrefix, type DataDirPaths } from "../../host/data-dir/data-dir.ts";
import { fileProblem, ifPresent } from "../../host/files.ts";
import { type Problem, published, warning } from "../problem.ts";
import { healthLimits } from "./limits.ts";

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

export function diskProblems({ root, store }: DataDirPaths): Problem[] {
  const found: Problem[] = [];
  try {
    const { bavail, bsize } = statfsSync(root);
    if (bavail * bsize < healthLimits.freeBytesMin) found.push(nearlyFull);
    const names = ifPresent(() => readdirSync(store), []);
    if (names.some((name) => name.startsWith(damagedStorePrefix))) found.push(repaired);
  } catch (error) {
    const message = `cannot examine the data directory: ${fileProblem(error)}`;
    return [warning("DATA_DIR_UNREADABLE", message, "check its disk, then run: coterie doctor")];
  }
  return found.map(published);
}
