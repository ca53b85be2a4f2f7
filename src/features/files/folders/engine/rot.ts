/**
 * Tells rot from edits, for a file that has other bytes than its base but the same size and modification time.
 *
 * | What else is known | Verdict |
 * |---|---|
 * | Its ctime is the same too, and it was settled where that rules out hidden edits | Damaged: it is fetched again |
 * | The disk cannot read it | Damaged: it is fetched again |
 * | `folder verify` has found it | Damaged: it is held until the user decides |
 * | Nothing | Suspect: it is sent, and members keep the version from before (store/path-notices.ts) |
 *
 * A damaged file counts as its base, so its bytes are never published. They go to history when the file is replaced.
 */
import { isSameFile, isSameStat } from "../disk/file-system.ts";
import { absent, hasSameBytes } from "../model/content.ts";
import type { Base } from "../store/folder-index.ts";
import type { Rot } from "../store/rot-rows.ts";
import type { Backlog } from "./backlog.ts";
import type { EngineDeps, Seen, Task } from "./parts.ts";

type RotDeps = EngineDeps & { readonly backlog: Backlog };

/** True if the bytes have changed under the base's stat data. FAT gives a file another inode number at each mount. */
export function isSilentChange(
  base: Base | undefined,
  { content, stat }: Seen,
  hasStableInodes: boolean,
): boolean {
  if (base?.stat === undefined || base.content.kind !== "file" || content.kind !== "file")
    return false;
  // Two writes within one tick of the file system's clock are nothing unusual.
  if (base.isRacy && !base.stat.hasHiddenEdit) return false;
  const ino = hasStableInodes ? base.stat.ino : stat?.ino;
  return isSameFile(stat, { ...base.stat, ino: ino! }) && !hasSameBytes(base.content, content);
}

/** Records whether the file is damaged, and returns its row if so. */
export async function judgeRot(
  deps: RotDeps,
  path: string,
  base: Base | undefined,
  seen: Seen,
): Promise<Rot | undefined> {
  const { index } = deps;
  // A doubt that has come up since the file was observed needs another examination.
  if (seen.content.kind === "file" && seen.blocks === undefined) return undefined;
  const rot = base && (await rotOf(deps, base, seen, index.rot.all.get(path)));
  index.rot.set(path, rot);
  return rot;
}

async function rotOf(
  { disk }: RotDeps,
  base: Base,
  { content, stat, isUnreadable }: Seen,
  known: Rot | undefined,
): Promise<Rot | undefined> {
  if (content.kind !== "file" || (hasSameBytes(content, base.content) && !isUnreadable))
    return undefined;
  const isUntouched = isSameStat(base.stat, stat!);
  const isDamaged =
    isUnreadable ||
    hasSameBytes(content, known?.found ?? absent) ||
    (isUntouched && base.stat!.isSettled && (await disk.showsWritesAfterFlush()));
  if (!isDamaged) return undefined;
  return {
    id: base.id,
    stat: stat!,
    found: isUnreadable ? undefined : content,
    action: known?.action ?? "repair",
  };
}

export const whyDamaged = ({ found }: Rot): string =>
  found ? "its bytes differ from its record" : "the disk cannot read it";

/** What the planner gets to see of a damaged file. */
export function asIntact(base: Base, seen: Seen): Seen {
  const { blocks: _blocks, content, ...rest } = seen;
  const isExecutable = content.kind === "file" && content.isExecutable;
  return {
    ...rest,
    content: { ...base.content, ...(base.content.kind === "file" && { isExecutable }) },
  };
}

/** Makes the repair the task's first step, unless the file is to be replaced anyway. `found` is what the disk really has. */
export function withRepair({ backlog }: RotDeps, task: Task, rot: Rot, found: Seen): Task {
  const { path, seen, step, winner, isRestore } = task;
  backlog.reportIncoming(path, "waiting", `it is damaged: ${whyDamaged(rot)}`, "damaged");
  const isHeld = rot.action === "hold" && !isRestore;
  if (step === "apply" && !isHeld && !hasSameBytes(winner, seen.content))
    return { ...task, damage: { found, cure: "replace" } };
  const damage = { found, cure: isHeld ? "hold" : "repair" } as const;
  return { ...task, step: "apply", winner: seen.content, damage };
}
