/** Resolves a conflict by restoring: the engine then moves what it replaces or removes to history, and publishes the result as an edit. */
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { changedError } from "../../../api/changed.ts";
import { requireMatch } from "../../../api/precondition.ts";
import { conflictEtag } from "./compare.ts";
import { waitUntil } from "../../../host/wait.ts";
import type { Folder } from "./folder.ts";
import { absent, type Content } from "./model/content.ts";
import { isConflictCopy, originalOf } from "./model/paths.ts";
import type { ResolveRequest } from "./schema.ts";

/** A large copy takes time to write. */
const waitLimits = { timeoutMs: 600_000, everyMs: 50 };

/** Throws `REFUSED`, `NOT_FOUND`, `CHANGED`, or `CONFLICT` if a file cannot be changed. The copy is removed last, so a failure loses nothing. */
export async function resolveConflict(
  folder: Folder,
  { path, keep, ifMatch }: ResolveRequest & { readonly ifMatch?: string | undefined },
  signal: AbortSignal,
): Promise<void> {
  folder.requireEngine();
  if (!folder.mayWrite) {
    const hint = "resolve the conflict on a member that may write";
    throw new CoterieError("REFUSED", `this node only receives ${folder.name}`, { hint });
  }
  const { index, state } = folder.open();
  const original = originalOf(path);
  requireMatch(quotePath(original), ifMatch, () => conflictEtag(state, path));
  // An edit that is not published yet shows only when the engine looks at the disk.
  const ifChecked = (content: Content): Content | undefined =>
    ifMatch === undefined ? undefined : content;
  const copy = isConflictCopy(path) ? index.base(path) : undefined;
  if (copy?.stat === undefined || copy.content.kind === "directory") {
    throw new CoterieError("NOT_FOUND", `this node has no conflict copy ${quotePath(path)}`, {
      hint: "list them with: coterie folder conflicts",
    });
  }
  if (keep === "copy") {
    const replaced = index.base(original)?.content ?? absent;
    if (replaced.kind === "directory") {
      const hint = "rename the copy instead";
      throw new CoterieError("CONFLICT", `${quotePath(original)} is a directory`, { hint });
    }
    await put(folder, original, copy.content, ifChecked(replaced), signal);
  }
  await put(folder, path, absent, ifChecked(copy.content), signal);
}

async function put(
  folder: Folder,
  path: string,
  content: Content,
  replaces: Content | undefined,
  signal: AbortSignal,
): Promise<void> {
  const engine = folder.requireEngine();
  let isChanged = false;
  const onChanged = (): void => void (isChanged = true);
  const replaced = replaces && { path, content: replaces, onChanged };
  const giveUp = engine.restores.add(new Map([[path, content]]), undefined, replaced);
  const isOver = (): boolean => {
    const failure = folder.requireEngine().failure;
    if (failure !== undefined) throw failure;
    return !engine.restores.has(path) || engine.progress.phase === "idle";
  };
  try {
    await waitUntil(isOver, { ...waitLimits, signal });
    if (isChanged) throw changedError(quotePath(path));
    if (!engine.restores.has(path)) return;
    const reason = engine.problemOf(path)?.reason ?? "it is ignored or in use";
    throw new CoterieError("CONFLICT", `cannot change ${quotePath(path)}: ${reason}`, {
      hint: "see what is not in sync with: coterie folder status",
    });
  } finally {
    giveUp();
  }
}
