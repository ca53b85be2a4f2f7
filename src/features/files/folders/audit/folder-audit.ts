/** One audit of a member. If it has all entries of the snapshot, it can lack only paths that are among its gaps. */
import { createYielder } from "../../../../core/concurrency.ts";
import { type Lack, nothing, sumOf } from "../../../../durability/amount.ts";
import { eachChangeAfter } from "../../../../state/change-feed.ts";
import { timestampMs } from "../../../../state/hybrid-clock.ts";
import { revisionOf } from "../../../../state/storage/live-entries.ts";
import { folderLimits } from "../limits.ts";
import { absent, stateId } from "../model/content.ts";
import { contendersOf, vectorOf } from "../model/planner.ts";
import type { NewBase } from "../store/folder-index.ts";
import { isPathKey, liveVersions, revisionsOf } from "../store/versions.ts";
import { amountOf, type AuditDeps, lackOf } from "./parts.ts";
import type { PastBases } from "./past-bases.ts";
import { type AskFolder, askGaps, askPaths, type Verdict, type Wanted } from "./questions.ts";

type Item = Wanted & Lack;
export type Moment = { readonly bases: PastBases; readonly revision: bigint };

/** Missing entries are looked for in this many of the latest batches, to give them names and sizes. */
const namedBatchesMax = 16;

export class FolderAudit {
  readonly #deps: AuditDeps;
  readonly #moment: Moment;
  readonly #ask: AskFolder;
  readonly #missing = new Map<string, Lack & { readonly verdict: Verdict }>();
  /** What was not asked about path by path. */
  #rest: Lack = nothing;

  constructor(deps: AuditDeps, moment: Moment, ask: AskFolder) {
    this.#deps = deps;
    this.#moment = moment;
    this.#ask = ask;
  }

  get lack(): Lack {
    const awaited = new Map(this.#missing.entries().filter(([, { declined }]) => !declined));
    const { examples } = lackOf(awaited.size > 0 ? awaited : this.#missing);
    return { ...sumOf([...this.#missing.values(), this.#rest]), examples };
  }

  /** Once many are known to be missing, the member's own totals stand for the rest. */
  async compareGaps(): Promise<void> {
    let [after, withDeclined] = [0, true];
    do {
      const { paths, next, due, declined } = await askGaps(this.#ask, after, withDeclined);
      await this.#compare(paths);
      const isFarBehind = this.#count("due") >= folderLimits.countedPathsMax;
      if (isFarBehind || this.#count("declined") >= folderLimits.countedPathsMax) {
        this.#rest = sumOf([
          this.#rest,
          { ...declined, declined: declined.items },
          isFarBehind ? due : nothing,
        ]);
        withDeclined = false;
      }
      after = isFarBehind ? 0 : next;
    } while (after !== 0);
  }

  /** Adds what the audit of the namespace has found, without counting a path twice. */
  async addEntries({ items, oldestAt = 0, isAtLeast }: Lack): Promise<void> {
    if (items === 0) return;
    const { bases, revision } = this.#moment;
    const span = revisionOf(namedBatchesMax, 0);
    const latest = eachChangeAfter(this.#deps.state, revision > span ? revision - span : 0n)
      .take(Number(span))
      .filter(({ keyRef, stamp }) => isPathKey(keyRef) && timestampMs(stamp) >= oldestAt);
    const paths = new Set([...latest.map(({ keyRef }) => keyRef.key), ...bases.replacedPaths]);
    await this.#compare([...paths].slice(0, folderLimits.batchPaths));
    const unnamed = Math.max(0, items - this.#count("unheard"));
    this.#rest = sumOf([
      this.#rest,
      { items: unnamed, nonFiles: unnamed, bytes: 0, oldestAt, isAtLeast },
    ]);
  }

  compareHeirs(): Promise<void> {
    return this.#find(Array.from(this.#moment.bases.heirs, ([path, base]) => itemOf(path, base)));
  }

  async #compare(paths: readonly string[]): Promise<void> {
    const breathe = createYielder(this.#deps.clock);
    const items: Item[][] = [];
    for (const path of paths) {
      const base = this.#moment.bases.at(path);
      items.push(base === undefined ? this.#deletionAt(path) : [itemOf(path, base)]);
      await breathe();
    }
    await this.#find(items.flat());
  }

  /** A path without a base may also be one that this node had not downloaded, or had not heard of. */
  #deletionAt(path: string): Item[] {
    const { state } = this.#deps;
    const live = liveVersions(state, path);
    const isLater = revisionsOf(state, path).some((each) => each > this.#moment.revision);
    if (live.length === 0 || isLater || contendersOf(live).length > 0) return [];
    return [
      {
        path,
        id: stateId(absent),
        vector: vectorOf(absent, live),
        ...amountOf(absent),
        oldestAt: live[0]!.atMs,
      },
    ];
  }

  async #find(items: readonly Item[]): Promise<void> {
    for (const [at, { verdict, doneBytes }] of (await askPaths(this.#ask, items)).entries()) {
      if (verdict === "has") continue;
      const { path, bytes, nonFiles, oldestAt } = items[at]!;
      const left = Math.max(Math.sign(bytes), bytes - doneBytes);
      this.#missing.set(path, {
        verdict,
        items: 1,
        bytes: left,
        nonFiles,
        oldestAt,
        declined: Number(verdict === "declined"),
      });
    }
  }

  #count(wanted: Verdict): number {
    return this.#missing.values().reduce((sum, { verdict }) => sum + Number(verdict === wanted), 0);
  }
}

/** Without `stat`, the disk has something that derives from the base, such as a merge. */
function itemOf(path: string, { content, vector, stat, atMs }: NewBase): Item {
  return { path, id: stat ? stateId(content) : "", vector, ...amountOf(content), oldestAt: atMs };
}
