/** What only this node had when its daemon stopped, for `leave` and `join`. The next start deletes it, so there is none after a crash. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { Type } from "typebox";
import { humanCount } from "../../../cli/format.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { DataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { writeCheckedFile } from "../../../host/data-dir/file-checksums.ts";
import { readJsonFile } from "../../framework/json-file.ts";
import { quickCheck } from "./access-losses.ts";
import type { LossContext } from "./holder-losses.ts";
import { farewellLimits } from "./limits.ts";
import { Loss } from "./loss-schema.ts";
import { lossOf, unchecked } from "./losses.ts";
import { leavingLosses } from "./own-losses.ts";

const Content = Type.Object({ version: Type.Literal(1), losses: Type.Array(Loss) });

/** Call it while the features still run. */
export function lossesAtStop(context: LossContext): Promise<Loss[]> {
  return quickCheck(context, async function* (signal) {
    const reports = await context.node.durability.refresh();
    for (const folder of reports.filter(({ kind }) => kind === "folder"))
      yield lossOf(
        folder,
        "unchecked",
        "not checked for edits since the daemon last scanned it, nor for .git and ignored files, which are never copied",
      );
    yield* leavingLosses(context, reports, signal);
  });
}

/** Call it once the store is closed. */
export function saveLosses(paths: DataDirPaths, all: readonly Loss[]): Promise<void> {
  const losses = all.slice(0, farewellLimits.savedMax);
  const rest = all.length - losses.length;
  if (rest > 0) losses.push(unchecked(`${humanCount(rest)} more at risk, but not recorded`));
  return writeCheckedFile(paths.losses, JSON.stringify({ version: 1, losses }));
}

/** Never rejects: a damaged node can leave too. */
export async function readSavedLosses(paths: DataDirPaths): Promise<Loss[]> {
  if (!existsSync(paths.network) || !existsSync(paths.store)) return [];
  try {
    const file = await readJsonFile(paths.losses, Content, { secret: false, name: paths.losses });
    if (file === undefined)
      return [unchecked("the daemon left no record, as after a crash, a restore or an upgrade")];
    const { losses } = file;
    return isOutdated(paths)
      ? [unchecked("the store was opened after the last check"), ...losses]
      : losses;
  } catch (error) {
    return [unchecked(`the daemon's record is unreadable: ${toCoterieError(error).message}`)];
  }
}

/** An earlier release neither deletes nor updates the file. */
function isOutdated({ losses, store }: DataDirPaths): boolean {
  const savedMs = statSync(losses).mtimeMs;
  return readdirSync(store).some((name) => statSync(join(store, name)).mtimeMs > savedMs);
}
