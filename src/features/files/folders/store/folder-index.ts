/** What this node knows about its own directory. It is in the store of the folder's namespace, and is never sent. */
import { createYielder } from "../../../../core/concurrency.ts";
import type { Clock, Store } from "../../../../core/ports.ts";
import { type FileStat, isSameStat, statOf } from "../disk/file-system.ts";
import type { ChangeId } from "../disk/completion-links.ts";
import { folderLimits } from "../limits.ts";
import { type Content, hasSameBytes, type HeldBlock } from "../model/content.ts";
import { childOf, ignoreFile, nameOf, parentOf } from "../model/paths.ts";
import type { PatternFile } from "../model/pattern-files.ts";
import type { Version } from "../model/planner.ts";
import type { Absence } from "../model/recall.ts";
import { BlockRows } from "./block-rows.ts";
import { GapRows } from "./gap-rows.ts";
import { folderTables, JsonTable } from "./json-table.ts";
import { PathNotices } from "./path-notices.ts";
import { RotRows } from "./rot-rows.ts";
import { StatCache } from "./stat-cache.ts";

/**
 * The version that the disk's content derives from. With `stat`, the disk had exactly this content while it had that stat data. Without,
 * it had something else, as after a merge.
 */
export type NewBase = Version & {
  readonly stat?: FileStat | undefined;
  /** True if the file could have changed without a change of its stat data. */
  readonly isRacy?: boolean | undefined;
};

/** `id` is when it became the base, in Unix ms, and ascends for each path. */
export type Base = NewBase & { readonly id: number };

/** A former base. `file` is where its bytes were moved. */
export type PastVersion = Base & {
  readonly untilMs: number;
  readonly file?: string | undefined;
  /** True if it never was a base, but what the disk had made of one. */
  readonly isDamaged?: true;
};

/** The base that a path had when it went out of sight. */
export type Shelved = Absence & { readonly base: Base };

/** A change of the disk that may or may not have happened. */
export type Intent = {
  /** What the disk has afterwards. */
  readonly result: Content;
  readonly base: Version | undefined;
  /** Where the displaced file goes. */
  readonly history: string | undefined;
  /** To look up its receipt. */
  readonly id?: ChangeId;
};

export type ConflictKind = "copy" | "loser" | "merge";

type FolderMeta = {
  /** Of the store whose entries the bases refer to. */
  readonly storeId: string;
  /** The marker on the disk has at least this number. */
  readonly counter: number;
  readonly isJoining: boolean;
  /** It last joined because the store was rolled back. The directory was not, so all its changes are the user's. */
  readonly isRollback?: boolean;
  /** The disk reflects the change feed up to this revision. */
  readonly revision: string;
  /** Set while a mass deletion waits: with fewer deleted files than this, it no longer is one. */
  readonly holdAt?: number | undefined;
  /** Set while deletions wait: when the first of them was found, in Unix ms. */
  readonly waitsSinceMs?: number | undefined;
  /** True if the disk takes names that differ in case for the same. */
  readonly foldsCase?: boolean;
  /** @internal True if the last search for collected deletions found an entry for each base. */
  readonly hasAllEntries?: boolean;
  /** @internal The counters from and up to which a release that maintains the caches has written the index. */
  readonly tracked?: { readonly from: number; readonly to: number };
};

/** A file with ignore rules, other than the top ignore file, as it was last read. */
export type RuleFile = {
  readonly text: string;
  readonly hash?: string;
  readonly stat?: FileStat;
  /** Why what it has now is refused. */
  readonly problem?: string;
};

export type Totals = { readonly files: number; readonly bytes: number; readonly textBytes: number };

type Placement = {
  readonly blocks?: readonly HeldBlock[] | undefined;
  /** The history file that now has the previous base. */
  readonly displacedTo?: string | undefined;
  /** True if the engine has written and flushed the new content. */
  readonly isFlushed?: boolean;
};

export type BaseChange = Placement & {
  readonly path: string;
  readonly before: Base | undefined;
  readonly next: NewBase | undefined;
};

const ruleFilePrefix = "ruleFile\0";
const formerGitignorePrefix = "formerGitignore\0";
const excludesPrefix = "excludes\0";
const formerExcludesPrefix = "formerExcludes\0";
const baseKey = (path: string): string => `${parentOf(path)}\0${nameOf(path)}`;
const historyKey = (path: string, id: number): string => `${path}\0${`${id}`.padStart(15, "0")}`;
const textBytesOf = (blocks: readonly HeldBlock[]): number =>
  blocks.length === 1 ? (blocks[0]!.bytes?.length ?? 0) : 0;

/** Saves a first sync several queries for each file. A folder that moves has two indexes on one store for a moment. */
const withoutHistory = new WeakSet<Store>();

export class FolderIndex {
  readonly store: Store;
  readonly blocks: BlockRows;
  readonly intents: JsonTable<Intent>;
  readonly conflicts: JsonTable<ConflictKind>;
  readonly shelf: JsonTable<Shelved>;
  /** @internal */
  readonly stats: StatCache;
  /** @internal */
  readonly gaps: GapRows;
  /** @internal */
  readonly rot: RotRows;
  /** @internal */
  readonly notices: PathNotices;
  readonly #clock: Clock;
  readonly #bases: JsonTable<Base>;
  readonly #history: JsonTable<PastVersion>;
  readonly #meta: JsonTable<unknown>;
  readonly #listeners = new Set<(change: BaseChange) => void>();
  #epoch: number | undefined;

  constructor(store: Store, clock: Clock, chunkBytes: number) {
    this.store = store;
    this.#clock = clock;
    this.blocks = new BlockRows(store, chunkBytes);
    this.intents = new JsonTable(store, folderTables.intents);
    this.conflicts = new JsonTable(store, folderTables.conflicts);
    this.shelf = new JsonTable(store, folderTables.shelf);
    this.stats = new StatCache(this);
    this.gaps = new GapRows(this);
    this.rot = new RotRows(this);
    this.notices = new PathNotices(this);
    this.#bases = new JsonTable(store, folderTables.bases);
    this.#history = new JsonTable(store, folderTables.history);
    this.#meta = new JsonTable(store, folderTables.meta);
    if (this.#history.seek("") === undefined) withoutHistory.add(store);
  }

  /** Undefined until the directory is joined. */
  get meta(): FolderMeta | undefined {
    return this.#meta.get("folder") as FolderMeta | undefined;
  }

  set meta(meta: FolderMeta | undefined) {
    this.#meta.set("folder", meta);
    this.#epoch = undefined;
  }

  update(change: Partial<FolderMeta>): void {
    const meta = { ...this.meta!, ...change };
    this.meta = { ...meta, tracked: { from: this.epoch, to: meta.counter } };
  }

  /**
   * Rows that derive from the bases are valid within one epoch. A new one begins when the folder joins, and when a release before 0.7.0
   * has changed bases, since that raises the counter but not `tracked`.
   * @internal
   */
  get epoch(): number {
    if (this.#epoch !== undefined) return this.#epoch;
    const { counter = 0, tracked } = this.meta ?? {};
    this.#epoch = tracked?.to === counter ? tracked.from : counter;
    return this.#epoch;
  }

  /** Ignore rules that were in force earlier. Local files that these ignore are not sent without confirmation. */
  get formerRules(): readonly string[] {
    return (this.#meta.get("formerRules") as string[] | undefined) ?? [];
  }

  set formerRules(texts: readonly string[]) {
    this.#meta.set("formerRules", [...new Set(texts)]);
  }

  /** @internal The same for each directory's `.gitignore`. */
  *formerGitignores(): Generator<[directory: string, texts: string[]]> {
    for (const [key, texts] of this.#meta.entries(formerGitignorePrefix))
      yield [key.slice(formerGitignorePrefix.length), texts as string[]];
  }

  /** @internal */
  setFormerGitignores(directory: string, texts: readonly string[] | undefined): void {
    this.#meta.set(formerGitignorePrefix + directory, texts);
  }

  /** @internal Git's rules from outside the folder's files, as last read, by the directory where they begin to apply. */
  *excludes(): Generator<[directory: string, files: PatternFile[]]> {
    for (const [key, files] of this.#meta.entries(excludesPrefix))
      yield [key.slice(excludesPrefix.length), files as PatternFile[]];
  }

  /** @internal */
  setExcludes(directory: string, files: readonly PatternFile[]): void {
    this.#meta.set(excludesPrefix + directory, files.length === 0 ? undefined : files);
  }

  /** @internal Their earlier versions. */
  *formerExcludes(): Generator<[directory: string, versions: PatternFile[][]]> {
    for (const [key, versions] of this.#meta.entries(formerExcludesPrefix))
      yield [key.slice(formerExcludesPrefix.length), versions as PatternFile[][]];
  }

  /** @internal */
  setFormerExcludes(
    directory: string,
    versions: readonly (readonly PatternFile[])[] | undefined,
  ): void {
    this.#meta.set(formerExcludesPrefix + directory, versions);
  }

  *ruleFiles(): Generator<[path: string, file: RuleFile]> {
    for (const [key, file] of this.#meta.entries(ruleFilePrefix))
      yield [key.slice(ruleFilePrefix.length), file as RuleFile];
  }

  setRuleFile(path: string, file: RuleFile | undefined): void {
    this.#meta.set(ruleFilePrefix + path, file);
  }

  get totals(): Totals {
    return (this.#meta.get("totals") as Totals | undefined) ?? { files: 0, bytes: 0, textBytes: 0 };
  }

  base(path: string): Base | undefined {
    return this.#bases.get(baseKey(path));
  }

  *children(parent: string): Generator<[path: string, base: Base]> {
    for (const [key, base] of this.#bases.entries(`${parent}\0`)) {
      yield [childOf(parent, key.slice(parent.length + 1)), base];
    }
  }

  /** As `children`, in slices. */
  async readChildren(parent: string, breathe: () => Promise<void>): Promise<Map<string, Base>> {
    const [prefix, bases] = [`${parent}\0`, new Map<string, Base>()];
    for (let first = prefix; ; await breathe()) {
      const rows = [...this.#bases.entries(prefix, first).take(folderLimits.batchPaths)];
      for (const [key, base] of rows) bases.set(childOf(parent, key.slice(prefix.length)), base);
      if (rows.length < folderLimits.batchPaths) return bases;
      first = rows.at(-1)![0];
    }
  }

  /** The directories that have a child with a base. See `RangeOptions` for `mayMiss`. */
  *parents(mayMiss = false): Generator<string> {
    for (let key = this.#bases.seek("", mayMiss); key !== undefined;) {
      const parent = key.slice(0, key.indexOf("\0"));
      yield parent;
      key = this.#bases.seek(`${parent}\u0001`, mayMiss);
    }
  }

  /** @internal The files whose base has this hash. */
  *filesWith(hash: string): Generator<[path: string, base: Base]> {
    for (const { path, id } of this.blocks.holders(hash)) {
      const base = this.base(path);
      if (base?.id === id && base.content.kind === "file" && base.content.hash === hash)
        yield [path, base];
    }
  }

  hasChildren(parent: string): boolean {
    return this.children(parent).some(() => true);
  }

  /** Of one path, the oldest first. */
  history(path: string): PastVersion[] {
    if (withoutHistory.has(this.store)) return [];
    return Array.from(this.#history.entries(`${path}\0`), ([, past]) => past);
  }

  /** @internal The base, or else the last one that the path had. */
  lastAt(path: string): Base | undefined {
    return this.base(path) ?? this.history(path).findLast(({ isDamaged }) => !isDamaged);
  }

  /** Of all paths that start with the prefix. */
  *allHistory(prefix = ""): Generator<[path: string, past: PastVersion]> {
    for (const [key, past] of this.#history.entries(prefix)) yield [key.split("\0")[0]!, past];
  }

  pastVersion(path: string, id: number): PastVersion | undefined {
    return withoutHistory.has(this.store) ? undefined : this.#history.get(historyKey(path, id));
  }

  /** Calls `listener` inside the transaction that changes a base. The returned function unsubscribes. */
  onBase(listener: (change: BaseChange) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Replaces or removes a base. One with other bytes goes to history. */
  setBase(path: string, next: NewBase | undefined, placement: Placement = {}): void {
    const { blocks, displacedTo } = placement;
    this.store.transaction(() => {
      const before = this.base(path);
      const change = { ...placement, path, before, next };
      this.notices.onBase(change);
      for (const listener of this.#listeners) listener(change);
      const staysOnDisk =
        before?.stat !== undefined &&
        next?.stat !== undefined &&
        displacedTo === undefined &&
        hasSameBytes(before.content, next.content);
      if (!staysOnDisk) this.rot.set(path, undefined);
      const id = staysOnDisk ? before.id : this.#nextId(path, before);
      this.#writeBase(path, next && { ...next, id });
      this.gaps.mark(path);
      if (before?.content.kind === "directory" && next?.content.kind !== "directory")
        this.stats.forget(path);
      if (staysOnDisk) return;
      this.#countFile(before?.content, -1);
      this.#countFile(next?.content, 1);
      if (before?.stat !== undefined) this.#retire(path, before, displacedTo);
      if (next?.stat !== undefined) this.#addBlocks(path, id, blocks ?? []);
    });
  }

  /**
   * Notes how far the stat data of a base or past version can be trusted, unless it has changed
   * since. The version stays the same, so no listener is called.
   */
  setTrust(path: string, { id, stat }: Pick<Base, "id" | "stat">, trust: "settled" | "racy"): void {
    const past = this.pastVersion(path, id);
    const row = past ?? this.base(path);
    if (row?.id !== id || row.stat === undefined || !isSameStat(stat, row.stat)) return;
    const change: Pick<Base, "stat" | "isRacy"> =
      trust === "racy"
        ? { stat: { ...statOf(row.stat), hasHiddenEdit: true }, isRacy: true }
        : { stat: { ...row.stat, isSettled: true } };
    if (past !== undefined) this.setPast(path, { ...past, ...change });
    else this.store.transaction(() => this.#writeBase(path, { ...row, ...change }));
  }

  /** Records a version that never became a base. With its text, it is an ancestor for merges. */
  remember(path: string, version: Version, text?: HeldBlock): void {
    const id = this.#nextId(path, this.base(path));
    this.addPast(path, { ...version, id, untilMs: id }, text ? [text] : []);
  }

  /** @internal Records that a damaged file has gone to history. Its empty vector keeps merges from taking it for an ancestor. */
  rememberDamaged(path: string, file: string, blocks: readonly HeldBlock[]): PastVersion {
    const base = this.base(path)!;
    const { found: content = base.content, stat: seen } = this.rot.all.get(path)!;
    // A settled file is not read again, which spares a failing disk.
    const stat = isSameStat(base.stat, seen) ? base.stat : seen;
    const id = this.#nextId(path, base);
    const version = { ...base, content, stat, vector: {}, isRacy: false };
    const past = { ...version, id, untilMs: id, file, isDamaged: true } as const;
    this.addPast(path, past, blocks);
    this.rot.set(path, undefined);
    return past;
  }

  addPast(path: string, past: PastVersion, blocks: readonly HeldBlock[]): void {
    this.store.transaction(() => {
      this.setPast(path, past);
      this.#addBlocks(path, past.id, blocks);
    });
  }

  setPast(path: string, past: PastVersion): void {
    withoutHistory.delete(this.store);
    this.#history.set(historyKey(path, past.id), past);
  }

  forgetPast(path: string, { id, content }: PastVersion): void {
    this.store.transaction(() => {
      const blocks = this.blocks.of({ path, id }, content);
      this.blocks.remove({ path, id }, blocks);
      this.#count({ textBytes: -textBytesOf(blocks) });
      this.#history.set(historyKey(path, id), undefined);
    });
  }

  /** Forgets the directory, but not its history. */
  async reset(): Promise<void> {
    this.meta = undefined;
    const breathe = createYielder(this.#clock);
    for (const [path, { base, result }] of Array.from(this.intents.entries())) {
      // The version may have reached the disk, where it must not be taken for an edit.
      if (base?.content.kind === "file" && hasSameBytes(base.content, result))
        this.remember(path, base);
      this.intents.set(path, undefined);
    }
    for (const [path] of this.shelf.entries()) {
      this.shelf.set(path, undefined);
      await breathe();
    }
    for (const key of Array.from(this.#bases.entries(), ([each]) => each)) {
      const [parent = "", name = ""] = key.split("\0");
      this.setBase(childOf(parent, name), undefined);
      await breathe();
    }
  }

  #writeBase(path: string, base: Base | undefined): void {
    this.#bases.set(baseKey(path), base);
    this.stats.onChanged(path);
  }

  #nextId(path: string, base: Base | undefined): number {
    const last = base?.id ?? this.history(path).at(-1)?.id ?? 0;
    let id = Math.max(Math.floor(this.#clock.wallMs()), last + 1);
    while (this.pastVersion(path, id) !== undefined) id++;
    return id;
  }

  #retire(path: string, base: Base, file: string | undefined): void {
    const holder = { path, id: base.id };
    this.setPast(path, { ...base, untilMs: Math.floor(this.#clock.wallMs()), file });
    if (file !== undefined) return;
    const blocks = this.blocks.of(holder, base.content);
    if (textBytesOf(blocks) === 0) this.blocks.remove(holder, blocks);
  }

  #addBlocks(path: string, id: number, blocks: readonly HeldBlock[]): void {
    const textBytes = textBytesOf(blocks);
    const isKept =
      textBytes === 0 ||
      path === ignoreFile ||
      this.totals.textBytes + textBytes <= folderLimits.textBytesMax;
    const bare = (): HeldBlock[] => blocks.map(({ bytes: _bytes, ...block }) => block);
    this.blocks.add({ path, id }, isKept ? blocks : bare());
    if (isKept && textBytes > 0) this.#count({ textBytes });
  }

  #countFile(content: Content | undefined, sign: number): void {
    if (content?.kind === "file") this.#count({ files: sign, bytes: sign * content.size });
  }

  #count({ files = 0, bytes = 0, textBytes = 0 }: Partial<Totals>): void {
    const { totals } = this;
    this.#meta.set("totals", {
      files: totals.files + files,
      bytes: totals.bytes + bytes,
      textBytes: totals.textBytes + textBytes,
    });
  }
}
