/** The steps that make the index describe the directory, before any path is examined. */
import { ownDirectory } from "../model/paths.ts";
import type { JoinCause } from "../model/phase.ts";
import type { Parts } from "./assemble.ts";
import { startChecks } from "./postponed-checks.ts";
import { replayJournal } from "./replay.ts";

/** Starts over with whatever the directory has. */
export async function joinDirectory(parts: Parts, cause: JoinCause): Promise<void> {
  await parts.marker.join(cause, () => replayJournal({ ...parts, cause }));
  parts.onJoined();
  parts.rules.reload();
}

/** Resolves with true if the index is older than the directory. Rejects with `UnknownDirectory`. */
export async function isRolledBack({ disk, journal, marker }: Parts): Promise<boolean> {
  marker.verify(await disk.markers());
  // No journal is ahead of the marker, so one that cannot be read then has nothing to tell, and is written anew.
  return !(await journal
    .open()
    .catch((error: unknown) => marker.isCurrent || Promise.reject(error)));
}

/** Settles interrupted changes. The scan and the feed find the other paths of a failed pass. */
export async function resumeWork(parts: Parts): Promise<void> {
  const { applier, backlog, disk, feed, marker, observer, ruleFiles, scanner } = parts;
  await probeCase(parts);
  parts.rules.resume();
  await parts.uncovered.open();
  for (const path of [...ruleFiles.paths, ...parts.index.rot.distrusted]) backlog.add(path);
  observer.hasModes = await disk.hasModes(marker.name);
  await applier.recover();
  feed.open();
  scanner.scanAll();
  startChecks(parts);
}

/** As in git, ignore rules disregard case if the disk does. */
async function probeCase({ disk, index, marker }: Parts): Promise<void> {
  const {
    found: [found],
    markers,
  } = await disk.inspect([`${ownDirectory}/ID-${marker.name}`]);
  marker.verify(markers);
  if (found?.kind === "unknown") throw new Error(`${ownDirectory}: ${found.reason}`);
  const foldsCase = found?.kind === "file";
  if (foldsCase !== (index.meta?.foldsCase ?? false)) index.update({ foldsCase });
}
