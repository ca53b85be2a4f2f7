/** Counts the paths that have changed here since a snapshot: those with later entries, and those that were downloaded later. */
import type { PeerId } from "../../../../core/ports.ts";
import { type Lack, nothing, sumOf } from "../../../../durability/amount.ts";
import { durabilityLimits } from "../../../../durability/limits.ts";
import { changesSince, revisionIn, versionOf } from "../../../../durability/state-changes.ts";
import { folderLimits } from "../limits.ts";
import { absent, hasSameBytes } from "../model/content.ts";
import { isPathKey, versionOf as versionIn } from "../store/versions.ts";
import { amountOf, type AuditDeps } from "./parts.ts";

type Counted = Lack & { readonly author: PeerId; readonly path?: string };

export class Changes {
  readonly #deps: AuditDeps;
  readonly #cache = new Map<string, Map<PeerId, Lack>>();
  #cachedAt = "";

  constructor(deps: AuditDeps) {
    this.#deps = deps;
    deps.index.onBase(() => this.#cache.clear());
  }

  /** The state's version. With gaps, also the revisions that they span, the time, and a mark that changes with the directory. */
  version(span: readonly [bigint, bigint] | undefined): string {
    const { clock, state } = this.#deps;
    const late = span === undefined ? [] : [...span, Math.floor(clock.wallMs()), this.#mark];
    return [versionOf(state), ...late].join(" ");
  }

  since(version = "", isRough = false): ReadonlyMap<PeerId, Lack> {
    const now = versionOf(this.#deps.state);
    if (version === now) return new Map();
    if (now !== this.#cachedAt || this.#cache.size > durabilityLimits.rememberedMax)
      this.#cache.clear();
    this.#cachedAt = now;
    const limit = isRough ? folderLimits.roughlyCountedPathsMax : folderLimits.countedPathsMax;
    const key = `${limit} ${version}`;
    return this.#cache.getOrInsertComputed(key, () => this.#byAuthor(version, limit));
  }

  get #mark(): string {
    const { meta, totals } = this.#deps.index;
    return `${meta?.counter}-${totals.files}-${totals.bytes}`;
  }

  #byAuthor(version: string, limit: number): Map<PeerId, Lack> {
    const { index, self, state } = this.#deps;
    const after = revisionIn(state, version.split(" ")[0]);
    const [, first, last, atMs, mark] = / (\d+) (\d+) (\d+) (\S+)$/.exec(version) ?? [];
    const seen = new Set<string>();
    const all = this.#count(after, state.revision(), 0, seen, limit);
    if (after > 0n && mark !== undefined && mark !== this.#mark) {
      const late = this.#count(BigInt(first!) - 1n, BigInt(last!), Number(atMs), seen, limit);
      for (const each of late) if (each.path !== undefined || each.author !== self) all.push(each);
    }
    const rest = after === 0n ? all.find(({ isAtLeast }) => isAtLeast) : undefined;
    if (rest)
      all.push({ ...rest, items: 0, bytes: Math.max(0, index.totals.bytes - sumOf(all).bytes) });
    const groups = Map.groupBy(all, ({ author }) => author).entries();
    return new Map(
      groups.map(([author, each]) => {
        const paths = each.flatMap(({ path }) => path ?? []).slice(0, durabilityLimits.examplesMax);
        return [author, { ...sumOf(each), ...(paths.length > 0 && { examples: paths }) }];
      }),
    );
  }

  /** The entries in this range whose content has been here since `sinceMs` or later. Past a limit, all entries count, without sizes. */
  #count(
    after: bigint,
    last: bigint,
    sinceMs: number,
    seen: Set<string>,
    limit: number,
  ): Counted[] {
    const { index, state } = this.#deps;
    const changes = state.changesAfter(after, limit).filter(({ revision }) => revision <= last);
    const counted = changes.flatMap((change): Counted[] => {
      const { author, content, atMs: oldestAt } = versionIn(change);
      if (!isPathKey(change.keyRef))
        return [{ ...nothing, items: 1, nonFiles: 1, author, oldestAt }];
      const path = change.keyRef.key;
      const base = index.base(path);
      const isHere = hasSameBytes(base?.content ?? absent, content) && (base?.id ?? 0) >= sinceMs;
      if (!isHere || seen.has(path)) return [];
      seen.add(path);
      return [{ ...amountOf(content), author, oldestAt, path }];
    });
    const [next] = state.changesAfter(changes.at(-1)?.revision ?? last, 1);
    if (changes.length < limit && (next === undefined || next.revision > last)) return counted;
    const reached = versionOf(state).replace(/\d+$/, String(changes.at(-1)!.revision));
    const rest = Array.from(changesSince(state, reached), ([author, amount]) => ({
      ...amount,
      author,
    }));
    // the rest of the last batch is in neither list
    const ofLast = {
      ...nothing,
      items: Number(counted.length === 0),
      author: versionIn(changes.at(-1)!).author,
    };
    return [
      ...counted,
      ...[ofLast, ...rest].map((each) => ({ ...each, bytes: 0, isAtLeast: true })),
    ];
  }
}
