/**
 * Lets SQLite's databases travel only as whole files. Side files are neither sent nor received, and a database waits while its log has
 * commits. Earlier releases do send side files, so their deletions still pass. disk/changes.ts refuses to replace an open database.
 */
import type { Database } from "../disk/databases.ts";
import { isSameStat } from "../disk/file-system.ts";
import { absent, type Content, hasSameBytes } from "../model/content.ts";
import {
  databaseOf,
  databaseReasons,
  hasSideName,
  hasWholePages,
  sideSuffixes,
} from "../model/databases.ts";
import { contendersOf } from "../model/planner.ts";
import { liveVersions } from "../store/versions.ts";
import type { Backlog } from "./backlog.ts";
import type { Sighting } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";
import type { Rules } from "./rules.ts";
import { equalsBase } from "./scanner.ts";

type DatabasesDeps = EngineDeps & { readonly backlog: Backlog; readonly rules: Rules };

/** True for a side file whose database waits, and may go on once that file is gone. */
export const delaysDatabase = ({ problems }: Backlog, path: string): boolean =>
  hasSideName(path) && problems.get(databaseOf(path))?.cause === "database";

/** Returns the paths that must be left alone for now, and reports those that the user should know of. */
export async function heldByDatabases(
  deps: DatabasesDeps,
  all: readonly Sighting[],
): Promise<Set<string>> {
  const sightings = all.filter(({ path, found }) =>
    found.kind === "file"
      ? hasSideName(path) || hasWholePages(found.stat.size)
      : hasSideName(path) && found.kind === "absent",
  );
  if (sightings.length === 0) return new Set();
  const databases = await deps.disk.databases(
    sightings.map(({ path, found }) => databaseOf("at" in found ? found.at : path)),
  );
  const held = sightings.filter((each, at) =>
    (hasSideName(each.path) ? holdsSideFile : holdsDatabase)(deps, each, databases[at]),
  );
  for (const { path } of sightings)
    if (delaysDatabase(deps.backlog, path)) deps.backlog.add(databaseOf(path));
  return new Set(held.map(({ path }) => path));
}

function holdsDatabase(
  deps: DatabasesDeps,
  { path, found }: Sighting,
  database: Database | undefined,
): boolean {
  const { backlog, index } = deps;
  const isChanged = !equalsBase(found, index.base(path));
  if (database?.state === "busy" && isChanged) {
    backlog.report(path, "error", databaseReasons.open, "database");
    return true;
  }
  // That member would let its open database be replaced, and its own version may lack pages.
  if (database?.state !== "closed" || sizeOf(winnerAt(deps, `${path}-wal`)) === 0) return false;
  const report = isChanged ? "report" : "reportIncoming";
  backlog[report](path, "error", databaseReasons.openElsewhere, "database");
  return true;
}

function holdsSideFile(
  deps: DatabasesDeps,
  { path, found }: Sighting,
  database: Database | undefined,
): boolean {
  const { backlog, index, rules } = deps;
  const [base, winner, main] = [index.base(path), winnerAt(deps, path), databaseOf(path)];
  const isHere = found.kind === "file";
  if (!isHere && (base !== undefined || winner.kind !== "file")) return false;
  if (database === undefined) return false;
  // A log without a database is an ordinary file if the folder has it already.
  if (isHere && !database.files[""] && isSameStat(base?.stat, found.stat)) return false;
  const isReceived = areReceived(deps, main, database);
  if (isHere && isReceived && winner.kind === "deleted") return false;
  const hasCommits =
    isHere &&
    database.state === "busy" &&
    !path.endsWith("-shm") &&
    !rules.current.ignores(main, false);
  if (hasCommits && !isReceived) backlog.report(path, "error", databaseReasons.open, "database");
  else if (winner.kind === "file" && (hasCommits || !hasSameBytes(winner, base?.content ?? absent)))
    backlog.reportIncoming(path, "impossible", databaseReasons.openElsewhere, "database");
  return true;
}

/** True if all side files came from another member, and no program has opened the database since. */
function areReceived({ index, self }: DatabasesDeps, path: string, { files }: Database): boolean {
  return sideSuffixes.every((suffix) => {
    const [stat, base] = [files[suffix], index.base(path + suffix)];
    return stat === undefined || (base?.author !== self && isSameStat(base?.stat, stat));
  });
}

const winnerAt = ({ state }: DatabasesDeps, path: string): Content =>
  contendersOf(liveVersions(state, path))[0]?.content ?? absent;

const sizeOf = (content: Content): number => (content.kind === "file" ? content.size : 0);
