/** Carries out withdrawals on this disk, whether or not their paths are ignored. model/withdrawal.ts decides what goes. */
import { createYielder } from "../../../../core/concurrency.ts";
import type { Change } from "../disk/changes.ts";
import { historyDirectory, tempDirectory } from "../disk/folder-disk.ts";
import { hashOf, hasSameBytes } from "../model/content.ts";
import { parentOf } from "../model/paths.ts";
import { contendersOf, type Version } from "../model/planner.ts";
import { hasContributed, isOwn, isWithdrawn, withdrawalsOf } from "../model/withdrawal.ts";
import type { Base } from "../store/folder-index.ts";
import { sentRowsOf } from "../store/sent-rows.ts";
import { liveVersions } from "../store/versions.ts";
import type { Backlog } from "./backlog.ts";
import type { Journal } from "./folder-journal.ts";
import type { History } from "./history.ts";
import type { Entry } from "./history-files.ts";
import { checkWithdrawal, passesCheck } from "./invariants.ts";
import type { Marker } from "./marker.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";
import type { Rules } from "./rules.ts";
import { upFrom } from "./uncovered.ts";

type WithdrawalDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly history: History;
  readonly journal: Journal;
  readonly marker: Marker;
  readonly observer: Observer;
  readonly rules: Rules;
};

type Stores = Pick<EngineDeps, "index" | "self">;

const notRemoved = "another member has withdrawn it, and it cannot be removed yet";

/** True while this node has something that a withdrawal among the path's live versions takes. */
export function awaitsWithdrawal(stores: Stores, path: string, live: readonly Version[]): boolean {
  if (!live.some(({ isWithdrawal }) => isWithdrawal)) return false;
  return endedBase(stores, path, live) !== undefined || pastOf(stores, path, live).length > 0;
}

/** The base that a withdrawal has replaced. The planner removes a directory that is not ignored, like any deleted one. */
function endedBase({ index }: Stores, path: string, live: readonly Version[]): Base | undefined {
  const current = index.base(path);
  const base = current ?? index.shelf.get(path)?.base;
  if (base === undefined || current?.content.kind === "directory") return undefined;
  const isLive = contendersOf(live).some(({ content }) => hasSameBytes(content, base.content));
  return !isLive && withdrawalsOf(base, live).length > 0 ? base : undefined;
}

/**
 * The withdrawn versions in history. A rename leaves a version's text under its former path. Directories do not count: they hold no data,
 * and one that the planner removes enters history after the last look at its path.
 */
function pastOf({ index, self }: Stores, path: string, live: readonly Version[]): Entry[] {
  const withdrawn = index
    .history(path)
    .filter((past) => past.content.kind !== "directory" && isWithdrawn(past, live, self));
  const renamed = withdrawn.flatMap(({ author, content, formerPaths = [] }) =>
    formerPaths.flatMap((former) =>
      index
        .history(former)
        .filter((past) => past.author === author && hasSameBytes(past.content, content))
        .filter((past) => !isOwn(past, self))
        .map((past): Entry => [former, past]),
    ),
  );
  return [...renamed, ...withdrawn.map((past): Entry => [path, past])];
}

export class Withdrawals {
  readonly #deps: WithdrawalDeps;
  readonly #due = new Set<string>();

  constructor(deps: WithdrawalDeps) {
    this.#deps = deps;
  }

  /** Returns true if the path is left to the next `apply`, which brings it back to the backlog or reports it. */
  takes(path: string, live: readonly Version[]): boolean {
    if (!awaitsWithdrawal(this.#deps, path, live)) return false;
    this.#due.add(path);
    return true;
  }

  /** The disk changes first, so after a crash the rows lead to the same work again. */
  async apply(): Promise<void> {
    if (this.#due.size === 0) return;
    const { backlog, disk, state } = this.#deps;
    const due = new Map(Array.from(this.#due, (path) => [path, liveVersions(state, path)]));
    await disk.prepare();
    const failed = new Set([...(await this.#endBases(due)), ...(await this.#erasePast(due))]);
    await this.#removeDirectories([...due.keys()]);
    this.#due.clear();
    for (const path of due.keys()) {
      if (failed.has(path)) backlog.reportIncoming(path, "error", notRemoved);
      else backlog.add(path);
    }
  }

  /** Returns the paths that have failed. */
  async #endBases(due: ReadonlyMap<string, readonly Version[]>): Promise<string[]> {
    const { backlog, disk, index, marker, observer, self } = this.#deps;
    const failed: string[] = [];
    const ended = new Map<string, "gone" | "kept">();
    const removals: Extract<Change, { kind: "remove" }>[] = [];
    for (const [path, live] of due) {
      const base = endedBase(this.#deps, path, live);
      if (base === undefined) continue;
      const seen = await observer.observeNow(path);
      if (seen === undefined) failed.push(path);
      else if (seen.stat === undefined || seen.content.kind === "directory")
        ended.set(path, "gone");
      else if (
        !hasSameBytes(seen.content, base.content) ||
        !isWithdrawn(base, live, self) ||
        hasContributed(base, index.history(path), self)
      )
        ended.set(path, "kept");
      else if (passesCheck(backlog, path, () => checkWithdrawal(this.#deps, path, seen.content)))
        removals.push({ kind: "remove", path, displaced: { stat: seen.stat, to: tempOf(path) } });
      else failed.push(path);
    }
    const { outcomes, touched } = await disk.change(removals);
    for (const [at, { path }] of removals.entries()) {
      if (outcomes[at]!.kind === "done") ended.set(path, "gone");
      else failed.push(path);
    }
    const temps = new Map(ended.keys().map((path) => [tempOf(path), path]));
    for (const stuck of await disk.discard([...temps.keys()])) {
      const path = temps.get(stuck)!;
      ended.delete(path);
      failed.push(path);
    }
    await marker.raise(touched);
    this.#forgetBases(ended);
    return failed;
  }

  /** A file that stays has no base any more, so no deletion applies to it. It is sent again only if its user confirms that. */
  #forgetBases(ended: ReadonlyMap<string, "gone" | "kept">): void {
    const { backlog, index, journal, rules } = this.#deps;
    const kept = [...ended.keys()].filter((path) => ended.get(path) === "kept");
    const included = kept.filter((path) => !rules.current.ignores(path, false));
    index.store.transaction(() => {
      if (included.length > 0) rules.remember([included.map(patternOf).join("\n")]);
      for (const path of kept) sentRowsOf(index.store).set(path, { role: "kept", top: path });
      for (const path of ended.keys()) {
        if (index.base(path) !== undefined) index.setBase(path, undefined);
        index.shelf.set(path, undefined);
        journal.onBase({ path, before: undefined });
        backlog.addParentOf(path);
      }
    });
  }

  /** Returns the paths that have failed. A file with a late write first comes back as a conflict copy. */
  async #erasePast(due: ReadonlyMap<string, readonly Version[]>): Promise<string[]> {
    const { clock, disk, history, index, marker, observer } = this.#deps;
    const breathe = createYielder(clock);
    const failed: string[] = [];
    const changed: string[] = [];
    const erased = new Map<string, Entry[]>();
    for (const [path, live] of due) {
      const entries = pastOf(this.#deps, path, live);
      const known = changed.length;
      for (const [, { content, file }] of entries) {
        if (file === undefined) continue;
        const seen = await observer.observeNow(file);
        if (seen && (seen.stat === undefined || hasSameBytes(seen.content, content))) continue;
        changed.push(file);
      }
      if (changed.length === known) erased.set(path, entries);
      else failed.push(path);
      await breathe();
    }
    if (changed.length > 0) await history.rescue(changed);
    const files = [...erased.values()].flat().flatMap(([, { file }]) => file ?? []);
    const stuck = new Set<string | undefined>(await disk.discard(files));
    await marker.raise([historyDirectory]);
    index.store.transaction(() => {
      for (const [path, entries] of erased) {
        if (entries.some(([, { file }]) => stuck.has(file))) failed.push(path);
        else for (const [at, past] of entries) index.forgetPast(at, past);
      }
    });
    return failed;
  }

  /** Removes the withdrawn directories at and above these paths that are empty now, and that no pass looks at. */
  async #removeDirectories(paths: readonly string[]): Promise<void> {
    const { disk, index, rules, self, state } = this.#deps;
    const isLeftOver = (path: string): boolean => {
      if (index.base(path) !== undefined || !rules.current.ignores(path, true)) return false;
      const live = liveVersions(state, path);
      const isTheirs = live.some(({ author, isWithdrawal }) => isWithdrawal && author !== self);
      return isTheirs && contendersOf(live).length === 0;
    };
    const above = [...new Set(paths.map(parentOf))].flatMap((path) => [...upFrom(path)]);
    const all = [...new Set([...paths, ...above])].filter(isLeftOver).toSorted().toReversed();
    await disk.change(all.map((path) => ({ kind: "rmdir", path })));
  }
}

/** The name depends only on the path, so that a retry finds a file that an earlier attempt could not remove. */
const tempOf = (path: string): string => `${tempDirectory}/withdrawn-${hashOf(path).slice(0, 32)}`;

/** A pattern for this very path. */
const patternOf = (path: string): string =>
  `/${path.replaceAll(/[\\*?[ ]/g, "\\$&").replaceAll(/[\r\n]/g, "?")}`;
