/**
 * Holds a folder's shortcuts against the slow way (invariant 8): what the stat cache, the gap rows, the live children and the write-back
 * mark claim is worked out again from the bases, the entries and the disk. The checks write nothing, draw no chances and set no timers,
 * so a run takes the same course without them.
 */
import { isDeepStrictEqual } from "node:util";
import type { FileStat } from "../../src/features/files/folders/disk/file-system.ts";
import { type KnownStats, StatReader } from "../../src/features/files/folders/disk/stat-list.ts";
import { bytesId, stateId } from "../../src/features/files/folders/model/content.ts";
import type { IgnoreRules } from "../../src/features/files/folders/model/ignore-rules.ts";
import { childOf, nameOf, parentOf } from "../../src/features/files/folders/model/paths.ts";
import { contendersOf, type Version } from "../../src/features/files/folders/model/planner.ts";
import type { Base } from "../../src/features/files/folders/store/folder-index.ts";
import { folderTables, JsonTable } from "../../src/features/files/folders/store/json-table.ts";
import { LiveChildren } from "../../src/features/files/folders/store/live-children.ts";
import { liveVersions, revisionsOf } from "../../src/features/files/folders/store/versions.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import type { State } from "../../src/state/state.ts";
import { liveKeys } from "../../src/state/storage/list-keys.ts";
import type { Findings } from "./findings.ts";
import type { Machine, ProcessDeps } from "./machine.ts";

/** Checks one process of a machine. Create it before the engine starts. */
export class ShortcutChecks {
  readonly #machine: Machine;
  readonly #deps: ProcessDeps;
  readonly #findings: Findings;
  readonly #entries: Entries;
  /** Saves reading a base again until it changes. */
  readonly #bases = new Map<string, Base | undefined>();
  /** The engine's own is out of reach. This one is never cleared, so it relies on more. */
  readonly #children: LiveChildren;
  #childrenRevision = 0n;
  /** Whether the write-back mark was asked since the clock last jumped. */
  #hasSeenClock = false;
  /** The flush of the file system whose mark cannot be right, by its number. */
  #excusedFlush: number | undefined;

  constructor(machine: Machine, deps: ProcessDeps, findings: Findings) {
    this.#machine = machine;
    this.#deps = deps;
    this.#findings = findings;
    this.#entries = new Entries(deps.state);
    this.#children = new LiveChildren(deps.state);
    this.#watchStatCache();
    this.#watchGaps();
    this.#watchWriteBack();
    this.#checkGapRows();
  }

  afterPass(): void {
    this.#checkGapRows();
    void this.#checkLiveChildren();
  }

  /** A known limit: nothing shows that a clock was behind, if it jumps forward again before anybody has looked at it. */
  beforeClockJump(byMs: number): void {
    if (byMs > 0 && !this.#hasSeenClock) this.#excusedFlush = this.#machine.files.flushesOfAll;
    this.#hasSeenClock = false;
  }

  #fail(what: string): void {
    // A dead process may finish a step, on a store that a power cut has changed.
    if (this.#deps.clock.hasEnded) return;
    this.#findings.violations.add(`8: ${this.#machine.name}: ${what}`);
  }

  #watchStatCache(): void {
    const { index } = this.#deps;
    const read = index.stats.read.bind(index.stats);
    index.stats.read = (directory, rules, breathe) => {
      const before = new Map(index.children(directory));
      const reading = read(directory, rules, breathe);
      // The caller gets the same promise, or it would continue later than in a run without checks.
      reading.then(
        (known) => this.#checkStats(directory, known, rules, before),
        () => undefined,
      );
      return reading;
    };
  }

  /** `before` has the bases at the call. One that changed during a rebuild may be listed either way. */
  #checkStats(
    directory: string,
    known: KnownStats,
    rules: IgnoreRules,
    before: ReadonlyMap<string, Base>,
  ): void {
    const bases = new Map(this.#deps.index.children(directory));
    const reader = new StatReader(known, "unsettled");
    const unsettled = new StatReader(known, "settled").untrusted();
    const listed = reader.rest();
    for (const name of new Set([...listed, ...bases.keys().map(nameOf)])) {
      const path = childOf(directory, name);
      const base = bases.get(path);
      if (!isDeepStrictEqual(base, before.get(path))) continue;
      const stat = reader.take(name);
      const isMarked = known.changed.includes(name);
      const provable = isMarked ? undefined : provingStat(path, base, rules);
      const isRight =
        listed.has(name) === (isMarked || base !== undefined) &&
        statText(stat) === statText(provable) &&
        unsettled.has(name) === (provable?.isSettled !== true);
      if (!isRight) this.#fail(`the stat cache differs from the base of ${path}`);
      this.#findings.count("cached stat data checked");
      if (isMarked) this.#findings.count("cached stat data checked with a mark");
      if (base?.isRacy) this.#findings.count("cached stat data checked with a racy base");
    }
  }

  /** Each search for gaps ends by saving what it has in memory. */
  #watchGaps(): void {
    const { index } = this.#deps;
    const save = index.gaps.save.bind(index.gaps);
    index.onBase(({ path }) => void this.#bases.delete(path));
    index.gaps.save = (revision, found, isOpen, breathe) => {
      this.#checkGaps("search for gaps", revision, isOpen);
      const saving = save(revision, found, isOpen, breathe);
      saving.then(
        () => this.#checkGapRows(),
        () => undefined,
      );
      return saving;
    };
  }

  /** Checks what a restart would rely on. */
  #checkGapRows(): void {
    const { index, state } = this.#deps;
    const { revision } = index.gaps;
    if (revision === 0n || !state.hasRevision(revision)) return;
    if (index.meta?.storeId !== state.storeId.toHex()) return;
    const marks = new JsonTable<true>(index.store, folderTables.gaps);
    this.#checkGaps("gap rows", revision, (path) => marks.get(path) === true);
  }

  /** Each gap must be open, or have an entry after the revision. */
  #checkGaps(what: string, revision: bigint, isOpen: (path: string) => boolean): void {
    for (const [path, { revisions, contenders }] of this.#entries.all()) {
      if (revisions.some((each) => each > revision)) continue;
      if (!this.#bases.has(path)) this.#bases.set(path, this.#deps.index.base(path));
      if (reflects(this.#bases.get(path), contenders)) continue;
      if (!isOpen(path)) this.#fail(`the gap at ${path} is missing in the ${what}`);
      this.#findings.count(`gaps checked in the ${what}`);
    }
  }

  async #checkLiveChildren(): Promise<void> {
    const { state } = this.#deps;
    const revision = state.revision();
    if (revision === this.#childrenRevision) return;
    this.#childrenRevision = revision;
    const expected = new Map<string, boolean>();
    for (const [path, { contenders }] of this.#entries.all()) {
      for (let above = parentOf(path); above !== ""; above = parentOf(above))
        expected.set(above, expected.get(above) || contenders.length > 0);
    }
    for (const [directory, isLive] of expected) {
      const answer = await this.#children.has(directory, () => Promise.resolve());
      if (state.revision() !== revision) return;
      if (answer !== isLive)
        this.#fail(`the live children differ from the entries in ${directory}`);
      this.#findings.count(`directories checked ${isLive ? "with" : "without"} live children`);
    }
  }

  /** Asking the mark can move it, so only the engine's own questions are checked. */
  #watchWriteBack(): void {
    const { writeBack } = this.#deps;
    const { files } = this.#machine;
    const { flushesOfAll: flushesBefore } = files;
    const covers = writeBack.covers.bind(writeBack);
    writeBack.covers = (stat) => {
      const isCovered = covers(stat);
      this.#hasSeenClock = true;
      const hasMark = isCovered || files.flushesOfAll > flushesBefore;
      if (!hasMark || files.flushesOfAll === this.#excusedFlush) return isCovered;
      const [path, inode] =
        files.walk("", files.volume).find(([, each]) => each.ino === stat.ino) ?? [];
      if (inode?.kind !== "file" || inode.ctimeMs !== stat.ctimeMs) return isCovered;
      const isClean = files.isClean(inode);
      if (isCovered && !isClean) this.#fail(`the write-back mark covers the dirty ${path}`);
      this.#findings.count(`${isClean ? "clean" : "dirty"} files checked against a write-back`);
      return isCovered;
    };
  }
}

/** The stat data of a base, if a file that still has it needs no examination. */
function provingStat(
  path: string,
  base: Base | undefined,
  rules: IgnoreRules,
): FileStat | undefined {
  if (base?.content.kind !== "file" || base.isRacy || rules.ignores(path, false)) return undefined;
  return base.stat?.access && base.stat;
}

const statText = (stat: FileStat | undefined): string =>
  [stat?.ino, stat?.size, stat?.mtimeMs, stat?.ctimeMs].join();

function reflects(base: Base | undefined, [winner, ...losers]: readonly Version[]): boolean {
  // A deleted directory stays while it has ignored or live files.
  if (winner === undefined) return base === undefined || base.content.kind === "directory";
  if (base?.stat === undefined || stateId(base.content) !== stateId(winner.content)) return false;
  return losers.every(({ content }) => bytesId(content) === bytesId(base.content));
}

type PathEntries = { readonly revisions: bigint[]; readonly contenders: readonly Version[] };

/** Lists all paths after each change, without the change feed that the shortcuts follow. It only avoids decoding an entry twice. */
class Entries {
  readonly #state: State;
  #paths = new Map<string, PathEntries>();
  #revision = 0n;

  constructor(state: State) {
    this.#state = state;
  }

  /** Includes deleted paths. */
  all(): ReadonlyMap<string, PathEntries> {
    const state = this.#state;
    if (state.revision() === this.#revision) return this.#paths;
    this.#revision = state.revision();
    const space = { namespace: scopeNamespace, class: mergeClasses.multiValue, type: "path" };
    const paths = liveKeys(state.reader(space.namespace, space.type), space, { prefix: "" });
    this.#paths = new Map(paths.map((path) => [path, this.#read(path)] as const));
    return this.#paths;
  }

  #read(path: string): PathEntries {
    const known = this.#paths.get(path);
    const revisions = revisionsOf(this.#state, path);
    if (known?.revisions.join() === revisions.join()) return known;
    return { revisions, contenders: contendersOf(liveVersions(this.#state, path)) };
  }
}
