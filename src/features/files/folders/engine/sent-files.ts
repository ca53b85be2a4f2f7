/** Finds the ignored files of which the folder has a live version, and withdraws those that this node has sent. */
import { createYielder } from "../../../../core/concurrency.ts";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import type { DeferredWrite } from "../../../../state/write.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { absent } from "../model/content.ts";
import { defaultPatterns, Patterns } from "../model/ignore-rules.ts";
import { isAtOrBelow, isReserved } from "../model/paths.ts";
import type { Version } from "../model/planner.ts";
import { joinVectors, partOf } from "../model/vector.ts";
import { derivesFrom } from "../model/withdrawal.ts";
import { type SentRole, type SentRows, sentRowsOf } from "../store/sent-rows.ts";
import { liveFiles, liveVersions, pathWrite, versionsFrom } from "../store/versions.ts";
import type { Backlog } from "./backlog.ts";
import type { EngineDeps } from "./parts.ts";
import type { Rules } from "./rules.ts";
import { upFrom } from "./uncovered.ts";

type SentDeps = EngineDeps & { readonly backlog: Backlog; readonly rules: Rules };

export type WithdrawalPlan = {
  /** The paths that get a withdrawal, and the highest ignored ones among them. */
  readonly paths: readonly string[];
  readonly tops: readonly string[];
  /** How many of them are not directories. */
  readonly files: number;
};

export class SentFiles {
  readonly #deps: SentDeps;
  readonly #rows: SentRows;
  #litter: Patterns | undefined;

  constructor(deps: SentDeps) {
    this.#deps = deps;
    this.#rows = sentRowsOf(deps.index.store);
  }

  /** Call it for each examined path that is ignored, after its base has gone to the shelf. */
  onIgnored(path: string, found: Found, live: readonly Version[]): void {
    const role = this.#roleOf(path, found, live);
    if (role === undefined) this.#forget(path, live);
    else this.#rows.set(path, { role, top: this.#topOf(path) });
  }

  /** Call it for each other examined path. */
  onIncluded(path: string): void {
    if (this.#rows.get(path) !== undefined)
      this.#forget(path, liveVersions(this.#deps.state, path));
  }

  /**
   * For an ignored path, it is all that this node has sent at or below it. Below any other, it is what the warning names, so files that
   * the user has dismissed stay with the others.
   */
  async plan(given: string): Promise<WithdrawalPlan> {
    const { clock, self, state } = this.#deps;
    const breathe = createYielder(clock);
    const isNamed = this.#isIgnored(given, liveVersions(state, given));
    const named = this.#rows.group("sent").tops.filter((top) => isAtOrBelow(top, given));
    const [paths, tops] = [[] as string[], new Set<string>()];
    let files = 0;
    for (const top of isNamed ? [given] : named) {
      for await (const [path, live] of versionsFrom(state, top, breathe)) {
        if (!isUnwithdrawn(live, self) || !this.#isIgnored(path, live) || this.#isOutside(path))
          continue;
        if (!isNamed && this.#rows.get(path)?.isDismissed) continue;
        paths.push(path);
        tops.add(top);
        if (!live.some(({ content }) => content.kind === "directory")) files++;
      }
    }
    return { paths, tops: [...tops], files };
  }

  /** Must run between two passes. Throws `CONFLICT` if a path is no longer ignored, since its withdrawal would then be sent again. */
  async withdraw(paths: readonly string[]): Promise<void> {
    const { node, state } = this.#deps;
    for (let from = 0; from < paths.length; from += folderLimits.batchPaths) {
      const writes = paths.slice(from, from + folderLimits.batchPaths).map((path) => {
        const live = liveVersions(state, path);
        if (this.#isIgnored(path, live)) return this.#withdrawal(path, live);
        throw new CoterieError("CONFLICT", `${quotePath(path)} is no longer ignored`, {
          hint: "ignore it, and run the command again",
        });
      });
      await node.write(scopeNamespace, writes);
    }
  }

  /** The write covers this node's versions and what they have replaced, but no live version by another member. */
  #withdrawal(path: string, live: readonly Version[]): DeferredWrite {
    const { backlog, clock, index, self } = this.#deps;
    const vector = joinVectors(
      live.map((each) => (each.author === self ? each.vector : partOf(each.vector, self))),
    );
    const mtimeMs = Math.floor(clock.wallMs());
    const edit = { content: absent, mtimeMs, isMerge: false, isWithdrawal: true } as const;
    return pathWrite(path, edit, { content: absent, vector }, () => {
      // With its base, the file would be deleted once the rule is lifted, even by an earlier release.
      if (index.base(path) !== undefined) index.setBase(path, undefined);
      index.shelf.set(path, undefined);
      this.#rows.set(path, undefined);
      backlog.add(path);
    });
  }

  #roleOf(path: string, found: Found, live: readonly Version[]): SentRole | undefined {
    const { index, self } = this.#deps;
    const files = liveFiles(live);
    if (files.length === 0 || this.#isOutside(path) || this.#isLitter(path)) return undefined;
    if (files.some(({ author }) => author === self)) return "sent";
    if (index.shelf.get(path) === undefined) return undefined;
    if (isUnwithdrawn(files, self) && isUnwithdrawn(live, self)) return "sent";
    return found.kind === "absent" ? undefined : "received";
  }

  /** A file counts as kept for as long as its withdrawal is live. */
  #forget(path: string, live: readonly Version[]): void {
    const isKept = this.#rows.get(path)?.role === "kept" && live.some((each) => each.isWithdrawal);
    if (!isKept) this.#rows.set(path, undefined);
  }

  /** A deleted path may have been of either kind. */
  #isIgnored(path: string, live: readonly Version[]): boolean {
    const isDirectory = liveFiles(live).length === 0;
    return this.#deps.rules.current.ignores(path, isDirectory);
  }

  #isOutside(path: string): boolean {
    const { only } = this.#deps;
    return isReserved(path) || (only.length > 0 && !only.some((top) => isAtOrBelow(path, top)));
  }

  #isLitter(path: string): boolean {
    const litter = (this.#litter ??= new Patterns("", defaultPatterns));
    return upFrom(path).some((each) => litter.matches(each, each !== path));
  }

  #topOf(path: string): string {
    const { current } = this.#deps.rules;
    return [...upFrom(path)].findLast((each) => current.ignores(each, each !== path)) ?? path;
  }
}

/** True if the member has written to the path, and has not withdrawn that. */
function isUnwithdrawn(live: readonly Version[], member: string): boolean {
  return (
    live.some((each) => derivesFrom(each, member)) &&
    !live.some(({ author, isWithdrawal }) => isWithdrawal && author === member)
  );
}
