/** Removes old runs, so that they do not fill the disk. */
import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isRunning } from "../../../../src/host/process/process-tree.ts";
import { testnetLimits } from "../../../lab/limits.ts";
import { type Manifest, readManifest, removeRun } from "./manifest.ts";

/** A tester that still runs will name its failure, and removes its other runs itself. */
function isInUse({ tester, hasFailed }: Manifest): boolean {
  return (hasFailed || tester.pid !== process.pid) && isRunning(tester);
}

/** Removes runs beside `newest`. Failures get the space first, since they may be hard to repeat. */
export function pruneRuns(newest: string): void {
  const folder = dirname(newest);
  const runs = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== basename(newest))
    .flatMap(({ name }) => readManifest(join(folder, name)) ?? [])
    .toSorted((a, b) => b.endedAt - a.endedAt);
  let bytesLeft: number = testnetLimits.oldRunsBytesMax;
  for (const hasFailed of [true, false]) {
    for (const [newer, run] of runs.filter((each) => each.hasFailed === hasFailed).entries()) {
      const bytes = run.files.reduce((sum, { size }) => sum + size, 0);
      const fits = newer < testnetLimits.oldRunsMax && bytes <= bytesLeft;
      if (fits || isInUse(run)) bytesLeft -= bytes;
      else removeRun(join(folder, run.name));
    }
  }
}
