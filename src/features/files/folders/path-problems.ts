/**
 * Sums up the paths of a folder that are not in sync. It is an error if this node cannot store or
 * publish changes, and a warning if only something about a single path is in the way.
 */
import { join } from "node:path";
import { plural } from "../../../cli/format.ts";
import { quote } from "../../../host/platform/shell.ts";
import { failure, type Problem, warning } from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";
import type { Problem as PathProblem } from "./engine/parts.ts";
import { databaseOf, databaseReasons, hasSideName } from "./model/databases.ts";

type Found = readonly [path: string, problem: PathProblem & { readonly isIncoming?: boolean }];
type Group = "database" | "diskFull" | "unwritable" | "quota" | "other";

function groupOf([, { cause, isIncoming }]: Found): Group {
  if (cause === "database" || cause === "diskFull" || cause === "unwritable" || cause === "quota")
    return cause;
  return cause === "denied" && isIncoming === true ? "unwritable" : "other";
}

export function* pathProblems(
  name: string,
  directory: string,
  found: Iterable<Found>,
): Generator<Problem, void> {
  const { database = [], diskFull, unwritable, quota, other } = Object.groupBy(found, groupOf);
  const seeWhy = `see why with: coterie folder status ${quote(name)}`;
  if (diskFull !== undefined) {
    yield failure(
      "FOLDER_DISK_FULL",
      `its disk is full, so ${plural(diskFull.length, "path")} cannot be written`,
      `free space on the disk of ${quote(directory)}; it is retried every minute`,
    );
  }
  if (unwritable !== undefined) {
    yield failure(
      "FOLDER_UNWRITABLE",
      `${plural(unwritable.length, "path")} cannot be written`,
      `check the disk and the permissions of ${quote(directory)}; ${seeWhy}`,
    );
  }
  if (quota !== undefined) {
    yield failure(
      "FOLDER_QUOTA",
      `its quota is used up, so ${plural(quota.length, "path")} cannot be sent`,
      `each GiB holds about two million paths, including deleted ones; have a manager raise it with: coterie namespace quota ${quote(`@${name}`)} SIZE; or drop the deleted ones with: coterie folder compact ${quote(name)}`,
    );
  }
  for (const [reason, group] of Map.groupBy(database, ([, problem]) => problem.reason)) {
    const paths = [...new Set(group.map(([path]) => databaseOf(path)))];
    const file = join(directory, paths[0]!);
    const log = group.map(([path]) => path).find(hasSideName) ?? `${paths[0]}-wal`;
    yield warning(
      "FOLDER_DATABASE",
      `${namesText(paths)}: not in sync, since ${reason}`,
      reason === databaseReasons.open
        ? `close the program; if none has it open, run: sqlite3 ${quote(file)} .tables; then delete a -wal file that is empty or has no database`
        : `close the database on that member; if the member is gone for good, run: coterie folder keep ${quote(join(directory, log))}`,
    );
  }
  if (other !== undefined)
    yield warning("FOLDER_PATHS_FAILING", `${plural(other.length, "path")} not in sync`, seeWhy);
}
