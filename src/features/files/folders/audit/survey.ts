/** Compares the directory with the index. Unlike the engine's scans it has an end, and works in a paused folder. */
import { createYielder } from "../../../../core/concurrency.ts";
import type { UncoveredPath } from "../../../../durability/data-set.ts";
import type { ReasonCode } from "../../../../durability/reasons.ts";
import { isSameStat } from "../disk/file-system.ts";
import type { ScanRequest } from "../disk/folder-disk.ts";
import { Rules } from "../engine/rules.ts";
import { directoriesPerRequest, scanDirectories } from "../engine/scan-directories.ts";
import { equalsBase, twinReason } from "../engine/scanner.ts";
import { databaseOf, databaseReasons, hasSideName } from "../model/databases.ts";
import type { IgnoreRules } from "../model/ignore-rules.ts";
import { childOf, isAtOrBelow, pathProblem } from "../model/paths.ts";
import { liveFiles, versionsFrom } from "../store/versions.ts";
import type { LeftOut } from "./left-out.ts";
import { reasonOf } from "./obstacles.ts";
import type { AuditDeps } from "./parts.ts";
import type { Rereading, Unchanged } from "./rereading.ts";

export type Difference = {
  readonly bytes: number;
  /** Of the file or link that is there. */
  readonly ino?: number | undefined;
  /** Why it cannot be published, if that is known. */
  readonly reason?: string | undefined;
  readonly code?: ReasonCode | undefined;
};

export async function survey(
  deps: AuditDeps,
  rereading: Rereading,
  signal: AbortSignal,
  uncovered?: LeftOut,
): Promise<Map<string, Difference>> {
  const { clock, disk } = deps;
  const rules = deps.engine()?.rules ?? new Rules(deps).current;
  const breathe = createYielder(clock);
  const differences = new Map<string, Difference>();
  const sideFiles = new Map<string, string>();
  const skips = (await rereading.readsSettled()) ? undefined : "settled";
  for (const queue: ScanRequest[] = [{ path: "" }]; queue.length > 0;) {
    const directories = queue.splice(-directoriesPerRequest);
    const unchanged: Unchanged[] = [];
    for await (const each of scanDirectories(deps, directories, { rules, skips })) {
      signal.throwIfAborted();
      const { directory, bases, children, twins, problem, cause } = each;
      if (problem !== undefined) {
        differences.set(directory || ".", {
          bytes: 0,
          ...reasonOf({ kind: "error", reason: problem, cause }),
        });
        continue;
      }
      for (const path of twins.map((name) => childOf(directory, name)))
        if (!rules.ignores(path.normalize(), false))
          differences.set(path, { bytes: 0, reason: twinReason, code: "unsupported" });
      for (const [path, found] of children) {
        await breathe();
        const [base, isDirectory] = [bases.get(path), found.kind === "directory"];
        bases.delete(path);
        const isEqual = equalsBase(found, base);
        if (isEqual && base !== undefined && !isDirectory) unchanged.push({ ...base, path, found });
        if (isEqual && !isDirectory) continue;
        if (rules.ignores(path, isDirectory)) {
          uncovered?.add(path, isDirectory, await kindOf(deps, path, breathe));
          continue;
        }
        if (found.kind === "directory")
          queue.push({ path, seen: { at: found.at, ino: found.stat.ino } });
        else if (base?.content.kind === "directory") queue.push({ path });
        if (isEqual) continue;
        if (found.kind === "file" && hasSideName(path)) sideFiles.set(path, found.at);
        const stat = found.kind === "file" || found.kind === "link" ? found.stat : undefined;
        const reason = pathProblem(path, disk.isWindows);
        const code = reason === undefined ? undefined : "unsupported";
        differences.set(path, { bytes: stat?.size ?? 0, ino: stat?.ino, reason, code });
      }
      for (const [path, { content }] of bases) {
        differences.set(path, { bytes: 0 });
        if (content.kind === "directory") queue.push({ path });
      }
    }
    await rereading.add(unchanged);
  }
  await rereading.finish();
  for (const { path, file, stat } of rereading.suspects)
    if (file === undefined && !rules.ignores(path, false))
      differences.set(path, { bytes: stat?.size ?? 0, ino: stat?.ino });
  if (sideFiles.size > 0) await replaceSideFiles(deps, rules, sideFiles, differences);
  return differences;
}

/** Says whether a file at or below an ignored path has travelled. Outside `--only`, that is what the user has chosen. */
async function kindOf(
  { only, state }: AuditDeps,
  path: string,
  breathe: () => Promise<void>,
): Promise<UncoveredPath["kind"]> {
  if (only.length > 0 && !only.some((top) => isAtOrBelow(path, top) || isAtOrBelow(top, path)))
    return "ignored";
  let isWithdrawn = false;
  for await (const [, live] of versionsFrom(state, path, breathe)) {
    if (liveFiles(live).length > 0) return "sent";
    isWithdrawn ||= live.some(({ isWithdrawal }) => isWithdrawal);
  }
  return isWithdrawn ? "withdrawn" : "ignored";
}

/** Side files are never sent, so their database is the difference. It may have been closed, and thereby changed, since it was listed. */
async function replaceSideFiles(
  { disk, index }: AuditDeps,
  rules: IgnoreRules,
  spellings: ReadonlyMap<string, string>,
  differences: Map<string, Difference>,
): Promise<void> {
  const databases = await disk.databases(Array.from(spellings.values(), databaseOf));
  for (const [at, side] of [...spellings.keys()].entries()) {
    const [database, path] = [databases[at], databaseOf(side)];
    if (database === undefined) continue;
    differences.delete(side);
    if (rules.ignores(path, false)) continue;
    const { "": stat, "-wal": log } = database.files;
    if (database.state === "busy")
      differences.set(path, {
        bytes: log?.size ?? 0,
        reason: databaseReasons.open,
        code: "database",
      });
    else if (stat !== undefined && !isSameStat(index.base(path)?.stat, stat))
      differences.set(path, { bytes: stat.size, ino: stat.ino });
  }
}
