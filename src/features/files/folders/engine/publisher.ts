/** Writes local changes to the namespace, each in one transaction with its new base. */
import { toCoterieError } from "../../../../core/errors.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import type { DeferredWrite } from "../../../../state/write.ts";
import { folderLimits } from "../limits.ts";
import { type Sides, sidesOf } from "../model/conflict-authors.ts";
import { absent, bytesId, type Content, hasSameBytes } from "../model/content.ts";
import { isConflictCopy, originalOf } from "../model/paths.ts";
import { contendersOf } from "../model/planner.ts";
import type { Base } from "../store/folder-index.ts";
import { type Edit, fitsContext, liveVersions, pathWrite, startOf } from "../store/versions.ts";
import type { Backlog } from "./backlog.ts";
import { type Deletions, isDeletion } from "./deletions.ts";
import type { Downloads } from "./downloads.ts";
import { noteConflict } from "./feed.ts";
import { checkDeletion, passesCheck } from "./invariants.ts";
import type { Marker } from "./marker.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps, Task } from "./parts.ts";
import { Renames } from "./renames.ts";
import { isSilentChange } from "./rot.ts";
import type { Uncovered } from "./uncovered.ts";

type PublisherDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly deletions: Deletions;
  readonly downloads: Downloads;
  readonly marker: Marker;
  readonly observer: Observer;
  readonly uncovered: Uncovered;
};

/** A write blocks the event loop, and a deletion costs more than a new path since it replaces an entry and a base. */
const deletionsPerWrite = 128;

export class Publisher {
  readonly #deps: PublisherDeps;
  readonly #renames: Renames;

  constructor(deps: PublisherDeps) {
    this.#deps = deps;
    this.#renames = new Renames(deps);
  }

  /** Call it for all tasks, before `formerPath` and `publish`. */
  noteVanished(tasks: readonly Task[]): void {
    this.#renames.note(tasks);
  }

  /** The path whose base is this very file, if the task's path is new. */
  formerPath({ path, base, seen: { content, stat } }: Task): string | undefined {
    const { index, uncovered } = this.#deps;
    if (base !== undefined || content.kind !== "file") return undefined;
    const holders = index.blocks.find(content.hash).map((holder) => holder.path);
    if (holders.length === 0) return undefined;
    // Of many equal files, the holders are only a few.
    const likely = [...this.#renames.vanishedWith(stat!.ino), ...uncovered.pathsBeforeMoves(path)];
    return [...likely, ...holders].find((from) => {
      const other = index.base(from);
      return (
        other?.stat?.ino === stat!.ino && from !== path && hasSameBytes(other.content, content)
      );
    });
  }

  /** In the order of the tasks. */
  async publish(all: readonly Task[]): Promise<void> {
    const { backlog, index } = this.#deps;
    const tasks = all
      .filter((task) => this.#isReady(task))
      .filter((task) => passesCheck(backlog, task.path, () => checkDeletion(index, task)));
    if (tasks.length === 0) return;
    await this.#deps.marker.raise();
    // The two paths of a rename must stay in one write.
    const step = tasks.every(isDeletion) ? deletionsPerWrite : tasks.length;
    for (let from = 0; from < tasks.length; from += step)
      await this.#write(tasks.slice(from, from + step));
  }

  async #write(tasks: readonly Task[]): Promise<void> {
    const { backlog, deletions, node } = this.#deps;
    const written = new Set<Task>();
    const writes = tasks.map((task) => this.#writeOf(task, () => written.add(task)));
    const failure = await node.write(scopeNamespace, writes).then(() => undefined, toCoterieError);
    if (failure !== undefined && failure.code !== "STATE_QUOTA") throw failure;
    for (const task of tasks) {
      const { path, seen } = task;
      if (!written.has(task)) {
        backlog.report(
          path,
          "error",
          failure?.message ?? "it changed while it was being published",
          failure === undefined ? undefined : "quota",
        );
      } else {
        deletions.forget(path);
        if (seen.content.kind === "deleted") backlog.addParentOf(path);
      }
    }
  }

  #isReady(task: Task): boolean {
    const [{ path, base, live }, { content }] = [task, task.seen];
    const { backlog, deletions, index } = this.#deps;
    if (deletions.guards(task) && !deletions.offer(task)) return false;
    // its children go first, since they imply the directory; the last of them brings it back to the backlog
    if (content.kind !== "directory" && index.hasChildren(path)) return false;
    const isTooLarge = content.kind === "file" && content.size > folderLimits.fileBytesMax;
    if (isTooLarge) backlog.report(path, "impossible", "it is larger than 1 TiB");
    else if (!fitsContext(base, live))
      backlog.report(path, "impossible", "over 255 nodes have written it");
    else return true;
    return false;
  }

  /** A received file has the time of its arrival, and its conflict copy would seem to be this node's work. */
  #originOf(task: Task): Partial<Edit> {
    const { index, self, state } = this.#deps;
    const { content } = task.seen;
    const from = this.formerPath(task);
    if (from !== undefined && isConflictCopy(from) && from !== originalOf(task.path))
      return { sides: index.base(from)!.sides };
    const path = originalOf(task.path);
    const loser = [...index.history(path), index.base(path)].findLast(
      (each) => each && hasSameBytes(each.content, content),
    );
    // A deletion wins only over a version that its author has forgotten.
    const live = liveVersions(state, path);
    const winner = [...contendersOf(live), ...live].find(
      (each) => !hasSameBytes(each.content, content),
    );
    const sides = sidesOf([loser ?? { author: self, isMerge: false }], winner ? [winner] : []);
    return loser === undefined || loser.author === self
      ? { sides }
      : { sides, mtimeMs: loser.mtimeMs, editor: loser.author };
  }

  /** Until a merge is published, its base is the winner, and the loser is the last file that went to history. */
  #sidesOfMerge(path: string, base: Base): Sides | undefined {
    const loser = this.#deps.index.history(path).findLast(({ file }) => file !== undefined);
    return loser && sidesOf([loser], [base]);
  }

  /** Where the file may come from, and whether rot may have changed it. Members keep what they had at its first former path. */
  #lineageOf(task: Task): Pick<Edit, "formerPaths" | "isSuspect"> {
    const { index, observer, uncovered } = this.#deps;
    const { path, base, seen } = task;
    // A rename or a change of the mode keeps the mark, for members that have missed the version before.
    const isSuspect = (earlier: Base | undefined, hasStableInodes: boolean): boolean =>
      (earlier?.isSuspect && hasSameBytes(earlier.content, seen.content)) ||
      isSilentChange(earlier, seen, hasStableInodes);
    if (base !== undefined) return isSuspect(base, observer.hasModes) ? { isSuspect: true } : {};
    const formerPaths = this.#renames.formerPaths(task, () => this.formerPath(task));
    const likely = new Set([
      ...(formerPaths?.slice(0, 1) ?? []),
      ...uncovered.pathsBeforeMoves(path),
    ]);
    const from = likely.values().find((each) => isSuspect(index.lastAt(each), true));
    if (from === undefined) return { formerPaths };
    return { formerPaths: [...new Set([from, ...(formerPaths ?? [])])], isSuspect: true };
  }

  #writeOf(task: Task, onWritten: () => void): DeferredWrite {
    const { path, seen, base, winner } = task;
    const { backlog, clock, deletions, downloads, index, state } = this.#deps;
    const { stat, isRacy, blocks } = seen;
    const isDeleted = seen.content.kind === "deleted";
    const isMerge = base?.stat === undefined && base?.isMerge === true;
    const edit = {
      content: isDeleted ? deletionOf(path, base?.content ?? absent) : seen.content,
      mtimeMs: Math.floor(
        task.restoredMs ?? stat?.mtimeMs ?? deletions.waitedSinceMs(path) ?? clock.wallMs(),
      ),
      isMerge,
      ...(isMerge && { sides: this.#sidesOfMerge(path, base) }),
      start: startOf(state),
      ...this.#lineageOf(task),
      ...(base === undefined && isConflictCopy(path) && this.#originOf(task)),
    };
    return pathWrite(path, edit, base, (version, concurrent) => {
      index.setBase(path, isDeleted ? undefined : { ...version, stat, isRacy }, { blocks });
      noteConflict(index, path, [version, ...concurrent]);
      if (concurrent.length > 0 || winner.kind === "directory") backlog.add(path);
      else downloads.keepOnly(path);
      onWritten();
    });
  }
}

function deletionOf(path: string, content: Content): Content {
  const hasBytes = content.kind === "file" || content.kind === "link";
  if (!hasBytes) return absent;
  return {
    kind: "deleted",
    removed: bytesId(content),
    ...(isConflictCopy(path) && { wasCopy: true }),
  };
}
