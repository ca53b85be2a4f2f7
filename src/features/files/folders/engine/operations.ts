/** Chooses the change of the disk that brings a path closer to its winner. A change of kind takes two: removing, then creating. */
import { fileNameProblem } from "../../../../host/platform/files/file-names.ts";
import { type Change, type Displaced, type Protection } from "../disk/changes.ts";
import { folderLimits } from "../limits.ts";
import {
  absent,
  bytesId,
  type Content,
  hasSameBytes,
  type HeldBlock,
  isExecutable,
  isPrivate,
  isSameContent,
  stateId,
} from "../model/content.ts";
import { mergeIdOf } from "../model/merge-id.ts";
import { conflictCopyOf, linkProblem } from "../model/paths.ts";
import { vectorOf, type Version } from "../model/planner.ts";
import { joinVectors } from "../model/vector.ts";
import { isOwn } from "../model/withdrawal.ts";
import type { Intent } from "../store/folder-index.ts";
import type { Backlog } from "./backlog.ts";
import type { Build } from "./build-files.ts";
import type { Deletions } from "./deletions.ts";
import type { Downloads } from "./downloads.ts";
import { mtimeFor } from "./file-times.ts";
import { historyFileOf } from "./history-files.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps, Task } from "./parts.ts";
import type { Predecessors } from "./predecessors.ts";
import type { Restores } from "./restores.ts";
import { mergeWithWinner } from "./text-merge.ts";

export type Operation = {
  readonly task: Task;
  readonly change: Change;
  /** Absent if a crash needs no record: the next examination does the right thing either way. */
  readonly intent?: Intent;
  readonly blocks?: readonly HeldBlock[];
};

export type OperationDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly deletions: Deletions;
  readonly downloads: Downloads;
  readonly observer: Observer;
  readonly restores: Pick<Restores, "mtimeOf">;
};

const copyNamesMax = 100;

/** The base for a disk that has this content. */
export function baseFor(
  { clock, self }: Pick<EngineDeps, "clock" | "self">,
  content: Content,
  live: readonly Version[],
): Version {
  const nowMs = Math.floor(clock.wallMs());
  const version = live.find((each) => isSameContent(each.content, content));
  const origin = version ?? { author: self, atMs: nowMs, mtimeMs: nowMs, isMerge: false };
  return { ...origin, content, vector: vectorOf(content, live) };
}

/** True unless what is on the disk was downloaded. */
export function ownsSeen({ self }: Pick<EngineDeps, "self">, { base, seen }: Task): boolean {
  return base === undefined || !hasSameBytes(base.content, seen.content) || isOwn(base, self);
}

export class Operations {
  readonly #deps: OperationDeps;
  readonly #predecessors: Predecessors;

  constructor(deps: OperationDeps, predecessors: Predecessors) {
    this.#deps = deps;
    this.#predecessors = predecessors;
  }

  /** Paths without an operation are waiting for something that brings them back to the backlog, or have a problem. */
  async of(tasks: readonly Task[]): Promise<Operation[]> {
    const rested = tasks.filter((task) => task.damage?.cure !== "hold" && this.#hasRested(task));
    const removals = rested.filter(
      ({ seen, winner, damage }) =>
        seen.content.kind === "file" && winner.kind === "deleted" && !damage,
    );
    const removed = Map.groupBy(removals, ({ seen }) => stateId(seen.content));
    const sources = new Map<Task, Task>();
    for (const task of rested) {
      const isNew = task.seen.content.kind === "deleted" && !task.isRestore;
      const equals = (isNew ? removed.get(stateId(task.winner)) : undefined) ?? [];
      const named = equals.findIndex(({ path }) => path === task.live[0]?.formerPaths?.[0]);
      const source = named < 0 ? equals.pop() : equals.splice(named, 1)[0];
      if (source?.base?.stat !== undefined) sources.set(task, source);
    }
    const renamed = new Set(sources.values());
    const operations: Operation[] = [];
    for (const task of rested.filter((each) => !renamed.has(each))) {
      const source = sources.get(task);
      const operation =
        source === undefined ? await this.#choose(task) : this.#rename(source, task);
      if (operation !== undefined) operations.push(operation);
    }
    return operations;
  }

  /** A save between the last check and the rename would be lost, and saves come in bursts. */
  #hasRested({ path, seen: { content, stat, isRacy }, base }: Task): boolean {
    const { backlog, clock, observer, self } = this.#deps;
    if (content.kind !== "file") return true;
    const ageMs = clock.wallMs() - stat!.mtimeMs;
    const isEditedHere = base?.stat === undefined || base.author === self;
    const waitMs = isEditedHere && ageMs >= 0 ? folderLimits.editedRestMs - ageMs : 0;
    // the clock may have reached a time that was in the future, and then the last check would miss a write
    const delayMs = Math.max(waitMs, observer.isRacy(stat!) ? folderLimits.restMs : 0);
    if (delayMs > 0) backlog.add(path, delayMs);
    return delayMs === 0 && !isRacy;
  }

  async #choose(task: Task): Promise<Operation | undefined> {
    const { backlog, disk, downloads } = this.#deps;
    const { path, seen, step, winner } = task;
    const problem =
      winner.kind === "link" ? linkProblem(path, winner.target, disk.isWindows) : undefined;
    if (problem !== undefined) return backlog.reportIncoming(path, "impossible", problem);
    if (winner.kind === "unsupported") {
      return backlog.reportIncoming(path, "impossible", "it needs a later version of Coterie");
    }
    if (seen.content.kind === "deleted" && (await this.#isNameRefused(path)))
      return backlog.reportIncoming(path, "impossible", "this disk does not allow its name");
    if (winner.kind === "file" && hasSameBytes(seen.content, winner) && !task.damage) {
      const change = { path, stat: seen.stat!, isExecutable: winner.isExecutable };
      const operation = this.#reaching(
        task,
        { kind: "chmod", ...change },
        ownsSeen(this.#deps, task),
      );
      return { ...operation, blocks: seen.blocks ?? [] };
    }
    const download = winner.kind === "file" ? downloads.want(path, winner) : undefined;
    if (winner.kind === "file" && download === undefined) return undefined;
    if (step === "resolve") return (await this.#merge(task, download)) ?? this.#moveAside(task);
    const { kind } = seen.content;
    if (download !== undefined && (kind === "file" || kind === "deleted")) {
      const change = {
        ...this.#put(task, download.temp, winner),
        ...(await this.#protection(task, download)),
      };
      return { ...this.#reaching(task, change), blocks: download.blocks };
    }
    if (kind !== "deleted") return this.#remove(task, task.isRestore ? task.base : undefined);
    if (winner.kind !== "link") return this.#reaching(task, await this.#makeDirectory(task));
    return this.#reaching(task, { kind: "link", path, target: winner.target });
  }

  /** FAT and NTFS have the rules of Windows on other systems too, but the drivers differ in which they enforce. */
  async #isNameRefused(path: string): Promise<boolean> {
    const { disk, observer } = this.#deps;
    if (observer.hasModes) return false;
    for (const name of path.split("/"))
      if (fileNameProblem(name, true) !== undefined && (await disk.refusesName(name))) return true;
    return false;
  }

  async #makeDirectory(task: Task): Promise<Change> {
    const { path } = task;
    const isOccupied = this.#deps.backlog.problems.get(path)?.cause === "caseTwin";
    const leftover = isOccupied ? await this.#predecessors.leftoverAt(path) : undefined;
    return { kind: "mkdir", path, leftover, ...(await this.#protection(task)) };
  }

  /** Without a download, it is for a directory. */
  async #protection(task: Task, download?: Build): Promise<Protection> {
    const { path, seen, live, winner } = task;
    if (!this.#deps.observer.hasModes) return {};
    const restored = task.isRestore ? this.#predecessors.restored(task) : undefined;
    if (seen.content.kind !== "deleted") return { restored };
    const kind = download ? "file" : "directory";
    const former = this.#predecessors.at(task, kind);
    const mayBeRenamed = former === undefined && download?.reusesChunks;
    const renamed = mayBeRenamed && (await this.#predecessors.renamedTo(path, download.content));
    const equals = live.map(({ content }) => content).filter((each) => hasSameBytes(each, winner));
    return {
      isPrivate: [winner, ...equals].some(isPrivate),
      former,
      restored,
      ...(renamed || this.#predecessors.guessed(task, kind, former)),
    };
  }

  /** An operation after which the disk has the winner. */
  #reaching(task: Task, change: Change, ownsBytes = false): Operation {
    const { winner, live, isRestore, damage } = task;
    const base =
      isRestore || damage?.cure === "repair"
        ? task.base
        : { ...baseFor(this.#deps, winner, live), isOwn: ownsBytes };
    const history = change.kind === "put" ? change.replaces?.to : undefined;
    return { task, change, intent: { result: winner, base, history } };
  }

  #put(task: Task, temp: string, content: Content): Extract<Change, { kind: "put" }> {
    const { clock, index, observer, restores } = this.#deps;
    const { path, seen } = task;
    const isNew = seen.content.kind === "deleted";
    return {
      kind: "put",
      path,
      temp,
      replaces: isNew ? undefined : this.#displaced(task),
      isExecutable: observer.hasModes ? isExecutable(content) : undefined,
      mtimeMs: mtimeFor(index, task, content, restores.mtimeOf(path)) ?? clock.wallMs(),
      wantsBytes: content.kind === "file" && observer.keepsBytes(path, content.size),
    };
  }

  #displaced({ path, seen, damage }: Task): Displaced {
    const { content, isUnreadable } = damage?.found ?? seen;
    return { stat: seen.stat!, to: historyFileOf(path, content, this.#deps), isUnreadable };
  }

  /** If `base` stays, the removal is published like one by the user. */
  #remove(task: Task, base: Version | undefined): Operation | undefined {
    const { path, seen } = task;
    if (seen.content.kind !== "directory") {
      const displaced = this.#displaced(task);
      const intent = { result: absent, base, history: displaced.to };
      return { task, change: { kind: "remove", path, displaced }, intent };
    }
    // the last child that goes brings the directory back to the backlog
    if (this.#deps.index.hasChildren(path)) return undefined;
    return {
      task,
      change: { kind: "rmdir", path },
      intent: { result: absent, base, history: undefined },
    };
  }

  #rename(source: Task, task: Task): Operation {
    const { path: from, seen, base } = source;
    const blocks = this.#deps.index.blocks.of({ path: from, id: base!.id }, seen.content);
    const change = { kind: "move", path: task.path, from, stat: seen.stat! } as const;
    const protection = this.#deps.observer.hasModes && {
      route: this.#predecessors.route(from, task.path),
    };
    const ownsBytes = ownsSeen(this.#deps, source);
    return { ...this.#reaching(task, { ...change, ...protection }, ownsBytes), blocks };
  }

  async #merge(task: Task, download: Build | undefined): Promise<Operation | undefined> {
    const { path, base, live, winner } = task;
    const theirs = baseFor(this.#deps, winner, live);
    const merged = download && (await mergeWithWinner(this.#deps, task, theirs, download));
    if (merged === undefined) return undefined;
    this.#deps.index.remember(path, theirs, merged.theirs);
    const change = this.#put(task, merged.temp, merged.content);
    const vector = joinVectors([base!.vector, theirs.vector]);
    const both = { ...theirs, vector, isMerge: true, mergeId: mergeIdOf(vector, merged.content) };
    return {
      task,
      change,
      intent: { result: merged.content, base: both, history: change.replaces?.to },
    };
  }

  /** Afterwards the copy and the deletion of the loser are published like a rename by the user. */
  async #moveAside(task: Task): Promise<Operation | undefined> {
    const { backlog, deletions, observer } = this.#deps;
    const { path, seen } = task;
    for (let attempt = 0; attempt < copyNamesMax; attempt++) {
      const copy = conflictCopyOf(path, bytesId(seen.content), attempt);
      const there = (await observer.observeNow(copy))?.content;
      if (there === undefined) break;
      if (there.kind === "deleted" && this.#deps.index.base(copy) === undefined) {
        this.#predecessors.onMovedAside(task, copy);
        return { task, change: { kind: "move", path: copy, from: path, stat: seen.stat! } };
      }
      if (!hasSameBytes(there, seen.content)) continue;
      deletions.release(path);
      return this.#remove(task, task.base);
    }
    return backlog.report(path, "error", "it has a conflict, and no copy can be made");
  }
}
