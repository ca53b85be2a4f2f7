/**
 * The invariants of the engine. Each reads the index again, just before a step that cannot be undone. None looks at the disk, where a
 * user can change anything at any time.
 */
import { CoterieError } from "../../../../core/errors.ts";
import { invariant } from "../../../../core/invariant.ts";
import { folderLimits } from "../limits.ts";
import { absent, type Content, hasSameBytes } from "../model/content.ts";
import type { FolderIndex, PastVersion } from "../store/folder-index.ts";
import { liveVersions } from "../store/versions.ts";
import type { Backlog } from "./backlog.ts";
import type { EngineDeps, Task } from "./parts.ts";

/** Returns false if `check` finds a violation. The path then has a problem, since an error would stop the whole folder. */
export function passesCheck(backlog: Backlog, path: string, check: () => void): boolean {
  try {
    check();
    return true;
  } catch (error) {
    if (!(error instanceof CoterieError) || error.code !== "INTERNAL") throw error;
    backlog.report(path, "error", error.message);
    return false;
  }
}

/** For a file that is about to go to history. A merge, a conflict copy and a restore take unsent edits there on purpose. */
export function checkDisplacement(index: FolderIndex, task: Task): void {
  const { path, step, isRestore, seen } = task;
  if (step === "resolve" || isRestore) return;
  invariant(
    hasSameBytes(index.base(path)?.content ?? absent, seen.content),
    "a folder replaces or removes only files that it has synchronized",
  );
}

/** For a path that is about to be published. */
export function checkDeletion(index: FolderIndex, { path, seen }: Task): void {
  invariant(
    seen.content.kind !== "deleted" || index.base(path) !== undefined,
    "a folder publishes the deletion only of a path that it has had",
  );
}

/** For a file that is about to be destroyed. */
export function checkWithdrawal(
  { index, self, state }: Pick<EngineDeps, "index" | "self" | "state">,
  path: string,
  content: Content,
): void {
  const base = index.base(path) ?? index.shelf.get(path)?.base;
  invariant(
    base !== undefined &&
      base.author !== self &&
      hasSameBytes(base.content, content) &&
      liveVersions(state, path).some((each) => each.isWithdrawal && each.author === base.author),
    "a withdrawal destroys only an unchanged file that its author has sent",
  );
}

/** For the versions of one path that are about to be pruned. */
export function checkPruning(
  index: FolderIndex,
  path: string,
  pruned: readonly PastVersion[],
  nowMs: number,
): void {
  const recent = pruned.filter(({ untilMs }) => nowMs - untilMs < folderLimits.historyRecentMs);
  if (recent.length === 0) return;
  const ids = new Set(pruned.map(({ id }) => id));
  const latestMs = recent.reduce((most, { untilMs }) => Math.max(most, untilMs), 0);
  invariant(
    index.history(path).some(({ id, untilMs }) => !ids.has(id) && untilMs >= latestMs),
    "a folder's history keeps the latest version of each file from the last day",
  );
}
