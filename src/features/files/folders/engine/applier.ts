/**
 * Changes the disk so that a crash at any point loses and resurrects nothing: flush the intents, make the changes, flush the
 * directories, and then replace each intent by its base.
 */
import type { Outcome } from "../disk/changes.ts";
import { type FileStat, isSameFile, isSameStat } from "../disk/file-system.ts";
import { historyDirectory, tempDirectory } from "../disk/folder-disk.ts";
import type { ChangeId } from "../disk/completion-links.ts";
import { folderLimits } from "../limits.ts";
import { absent, hasSameBytes, isPrivate, isSameContent } from "../model/content.ts";
import { ignoreFile, parentOf } from "../model/paths.ts";
import type { Intent } from "../store/folder-index.ts";
import { liveVersions } from "../store/versions.ts";
import { reread, thorough } from "./hidden-edits.ts";
import type { History } from "./history.ts";
import { checkDisplacement, passesCheck } from "./invariants.ts";
import type { LiveCache } from "./live-cache.ts";
import type { Marker } from "./marker.ts";
import { baseFor, type Operation, type OperationDeps, Operations } from "./operations.ts";
import type { Seen, Task } from "./parts.ts";
import { Predecessors } from "./predecessors.ts";
import type { Restores } from "./restores.ts";
import type { Scanner } from "./scanner.ts";

type ApplierDeps = OperationDeps & {
  readonly history: History;
  readonly liveCache: LiveCache;
  readonly marker: Marker;
  readonly restores: Pick<Restores, "has" | "onWritten">;
  readonly scanner: Scanner;
  /** Called in the transaction before the ignore file is changed for another member. */
  beforeNewRules(task: Task): void;
};

/** What a change's record loses in a crash. */
type Details = { readonly isFlushed?: boolean; readonly damagedBlocks?: Seen["blocks"] };

const removal: Intent = { result: absent, base: undefined, history: undefined };

export class Applier {
  readonly #deps: ApplierDeps;
  readonly #operations: Operations;
  readonly #predecessors: Predecessors;
  /** Directories that were made for a child that arrived before their own entry. */
  readonly #implied = new Set<string>();

  constructor(deps: ApplierDeps) {
    this.#deps = deps;
    this.#predecessors = new Predecessors(deps);
    this.#operations = new Operations(deps, this.#predecessors);
  }

  /** The tasks are sorted by path. */
  async apply(tasks: readonly Task[]): Promise<void> {
    const { backlog, disk, index, marker, random } = this.#deps;
    if (this.#implied.size > 0) await this.#protectImplied();
    const chosen = await this.#withoutHiddenEdits(await this.#operations.of(tasks));
    const operations = chosen.filter(
      ({ task, intent }) =>
        intent?.history === undefined ||
        passesCheck(backlog, task.path, () => checkDisplacement(index, task)),
    );
    if (operations.length === 0) return;
    const batch = random.bytes(6).toHex();
    index.store.transaction(() => {
      for (const [at, operation] of operations.entries())
        this.#begin(operation, { batch, index: at });
    });
    await Promise.all([index.store.flushed(), disk.prepare()]);
    const { outcomes, touched } = await disk.change(
      operations.map(({ change }) => change),
      batch,
    );
    if (touched.length > 0) await marker.raise(touched);
    index.store.transaction(() => {
      for (const [at, operation] of operations.entries()) this.#end(operation, outcomes[at]!);
    });
  }

  /** Settles the intents of an interrupted `apply`. A base advances only if the disk has the result, or a receipt for it. */
  async recover(): Promise<void> {
    const { backlog, disk, downloads, index, marker, observer } = this.#deps;
    const intents = [...index.intents.entries()];
    if (intents.length === 0) return;
    // a download that was linked into place may have been edited there, so it is checked again
    for (const [path] of intents) downloads.keepOnly(path);
    const parents = await disk.inspect([...new Set(intents.map(([path]) => parentOf(path)))]);
    marker.verify(parents.markers);
    const spelled = parents.found.flatMap((found) => (found.kind === "directory" ? found.at : []));
    await marker.raise([...spelled, historyDirectory, tempDirectory]);
    for (const [path, intent] of intents) {
      const seen = await observer.observeNow(path, intent.base);
      const { found, markers } = await disk.inspect([intent.history ?? ""]);
      marker.verify(markers);
      const kept = intent.history !== undefined && "stat" in found[0]! ? found[0].stat : undefined;
      await this.#settle(path, intent, seen, kept);
      backlog.add(path);
    }
  }

  /** A file that would go to history with other bytes than the planner saw is examined again. */
  async #withoutHiddenEdits(operations: readonly Operation[]): Promise<Operation[]> {
    const { backlog, index, observer } = this.#deps;
    const displaced = operations.flatMap(({ task: { path, base, seen, damage }, intent }) => {
      if (intent?.history === undefined || seen.stat === undefined || damage) return [];
      const stat = isSameStat(base?.stat, seen.stat) ? base?.stat : seen.stat;
      return { path, base, content: seen.content, stat };
    });
    const doubted = new Set<string>();
    for (const [{ path, base }, finding] of await reread(this.#deps, displaced, thorough)) {
      if (finding === "same") continue;
      doubted.add(path);
      if (base !== undefined) index.setTrust(path, base, "racy");
      observer.discardReading(path);
      backlog.add(path, folderLimits.restMs);
    }
    return operations.filter(({ task }) => !doubted.has(task.path));
  }

  async #protectImplied(): Promise<void> {
    const { disk, index, observer, self, state } = this.#deps;
    for (const path of this.#implied) {
      const base = index.base(path);
      if (base?.author === self) continue;
      const isClosed = liveVersions(state, path).some(({ content }) => isPrivate(content));
      if (base && observer.hasModes && isClosed) {
        const { outcomes } = await disk.change([{ kind: "make-private", path }]);
        if (outcomes[0]!.kind === "failed") continue;
      }
      this.#implied.delete(path);
    }
  }

  /** `kept` is the file in history, if it is there. */
  async #settle(path: string, intent: Intent, seen: Seen | undefined, kept: FileStat | undefined) {
    const { disk, index } = this.#deps;
    const isLinkToCurrent = kept !== undefined && isSameFile(seen?.stat, kept);
    if (isLinkToCurrent) await disk.unlink([intent.history!]);
    const history = kept === undefined || isLinkToCurrent ? undefined : intent.history;
    const wasRemoved = intent.result.kind === "deleted" && history !== undefined;
    const base = index.base(path);
    const hasResult = seen !== undefined && isSameContent(seen.content, intent.result);
    if (
      wasRemoved ||
      hasResult ||
      (intent.id !== undefined && (await disk.hasReceipt(intent.id)))
    ) {
      return this.#commit(path, { ...intent, history }, wasRemoved ? undefined : seen);
    }
    if (history === undefined) return index.intents.set(path, undefined);
    this.#commit(path, { ...intent, base, history }, undefined);
  }

  #begin({ task, change, intent }: Operation, id: ChangeId): void {
    const { index } = this.#deps;
    const { path, base, seen } = task;
    if (path === ignoreFile) this.#deps.beforeNewRules(task);
    const isRecorded = base?.stat !== undefined && hasSameBytes(base.content, seen.content);
    if (intent?.history !== undefined && !isRecorded) {
      // so that history knows what it gets
      const version = { ...baseFor(this.#deps, seen.content, []), vector: base?.vector ?? {} };
      index.setBase(path, { ...version, stat: seen.stat }, seen);
    }
    index.intents.set(path, intent && { ...intent, id });
    // or the old path of a rename would look deleted by the user
    if (intent !== undefined && change.kind === "move")
      index.intents.set(change.from, { ...removal, id });
  }

  #end(operation: Operation, outcome: Outcome): void {
    const { backlog, downloads, index } = this.#deps;
    const { task, change } = operation;
    const { path } = task;
    if (change.kind === "move") index.intents.set(change.from, undefined);
    if (outcome.kind === "done") return this.#finish(operation, outcome);
    index.intents.set(path, undefined);
    if (change.kind === "move" && change.from !== path) backlog.add(change.from);
    if (outcome.kind === "no-download") downloads.keepOnly(path);
    if (outcome.kind === "not-empty") return this.#keepDirectory(task, outcome.hasRepository);
    if (outcome.kind !== "failed") return backlog.add(path, folderLimits.restMs);
    // its directory may be missing; only once, since examining that can bring the path back at once
    if (!backlog.problems.has(path)) backlog.addParentOf(path);
    backlog.reportIncoming(path, "error", outcome.reason, outcome.cause);
  }

  #finish(
    { task, change, intent, blocks }: Operation,
    outcome: Extract<Outcome, { kind: "done" }>,
  ) {
    const { backlog, downloads, index, observer, restores, scanner } = this.#deps;
    const { path } = task;
    const { stat, bytes } = outcome;
    if (intent === undefined) return [change.path, path].forEach((each) => backlog.add(each));
    this.#predecessors.forget(path);
    const isCoarse = stat !== undefined && stat.mtimeMs % 1_000 === 0 && observer.isRacy(stat);
    const isRacy = intent.result.kind === "file" && (outcome.isRacy === true || isCoarse);
    const held = bytes === undefined ? blocks : blocks?.map((block) => ({ ...block, bytes }));
    // A download is a new, flushed file, so no program can have a dirty page of it.
    const trust = change.kind === "put" && !isRacy && { isSettled: true as const };
    const placed = stat && {
      content: intent.result,
      stat: { ...stat, ...trust },
      isRacy,
      blocks: held ?? [],
    };
    const isFlushed = change.kind === "put" || change.kind === "mkdir";
    this.#commit(path, intent, placed, { isFlushed, damagedBlocks: task.damage?.found.blocks });
    if (task.isRestore && placed !== undefined)
      restores.onWritten(path, change.kind === "put" ? change.mtimeMs : undefined);
    const isSettled =
      !isRacy && !task.isRestore && !task.damage && isSameContent(intent.result, task.winner);
    if (!isSettled || intent.base?.isMerge || restores.has(path)) backlog.add(path);
    // A rename can make a finished download needless.
    if (intent.result.kind === "file") downloads.keepOnly(path);
    if (change.kind === "mkdir") scanner.add(path, path);
    if (change.kind === "mkdir" && task.live.length === 0) this.#implied.add(path);
    if (change.kind === "mkdir" && change.leftover) backlog.add(change.leftover);
    if (change.kind === "move") index.setBase(change.from, undefined);
    const gone = change.kind === "move" ? change.from : placed === undefined ? path : "";
    backlog.addParentOf(gone);
  }

  /** A directory with ignored files stays, and is not published again. */
  #keepDirectory({ path, seen, base, live, winner }: Task, hasRepository = false): void {
    const { backlog, index } = this.#deps;
    if (base === undefined) {
      index.setBase(path, { ...baseFor(this.#deps, seen.content, live), stat: seen.stat });
    }
    if (winner.kind === "deleted" && hasRepository) index.notices.add({ kind: "leftBehind", path });
    if (winner.kind === "deleted") return;
    backlog.reportIncoming(
      path,
      "error",
      "a directory with files that are not synchronized is in its way",
    );
  }

  /** The base gets the stat data only if the disk has its very content. */
  #commit(
    path: string,
    { base, history }: Intent,
    seen: Seen | undefined,
    { isFlushed = false, damagedBlocks = [] }: Details = {},
  ): void {
    const { index } = this.#deps;
    const isOnDisk =
      base !== undefined && seen !== undefined && isSameContent(base.content, seen.content);
    const { stat, isRacy, blocks } = isOnDisk ? seen : ({} as Partial<Seen>);
    const isDamaged = history !== undefined && index.rot.all.has(path);
    let displaced = index.base(path);
    index.store.transaction(() => {
      if (isDamaged) displaced = index.rememberDamaged(path, history, damagedBlocks);
      index.setBase(path, base && { ...base, stat, isRacy }, {
        blocks,
        displacedTo: isDamaged ? undefined : history,
        isFlushed,
      });
      index.intents.set(path, undefined);
    });
    if (history !== undefined && displaced !== undefined) this.#deps.history.added(path, displaced);
  }
}
