/**
 * Reads the ignore files of subdirectories, and `.stignore` with its includes. They are inspected together with the paths that they govern,
 * so a file is never sent before the rules that came with it are known.
 */
import { createYielder } from "../../../core/concurrency.ts";
import { decodeTextFile } from "../../../core/text-file.ts";
import { type FileStat, isSameStat } from "../disk/file-system.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { absent } from "../model/content.ts";
import { isIgnoreFile } from "../model/ignore-rules.ts";
import { childOf, ignoreFile, isReserved, parentOf, pathProblem } from "../model/paths.ts";
import { winnerOf } from "../model/planner.ts";
import { patternsBelow, ruleTextOf } from "../model/rule-text.ts";
import { readStignore, stignoreFile } from "../model/stignore.ts";
import type { RuleFile } from "../store/folder-index.ts";
import { liveOf } from "../store/versions.ts";
import type { Backlog } from "./backlog.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps, Task } from "./parts.ts";
import type { Rules } from "./rules.ts";

type RuleFilesDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly observer: Observer;
  readonly rules: Rules;
};

const changing = "is changing";

export class RuleFiles {
  readonly #deps: RuleFilesDeps;
  /** As in the index. */
  readonly #known: Map<string, RuleFile>;
  /** Why the rules of a file are not known now. */
  readonly #obstacles = new Map<string, string>();
  /** Files whose text was refused. They are read again when any file changes, since all share the limits. */
  readonly #judged = new Map<string, FileStat>();
  #ofSyncthing = new Set<string>();

  constructor(deps: RuleFilesDeps) {
    this.#deps = deps;
    this.#known = new Map(deps.index.ruleFiles());
    this.#findIncludes();
  }

  get paths(): Iterable<string> {
    return this.#known.keys();
  }

  /** The files to inspect with these paths, the higher ones first. While the rules are refused, a change of any may help. */
  governing(paths: readonly string[]): string[] {
    const { disk, rules } = this.#deps;
    const nested = new Set(rules.current.problem === undefined ? [] : this.paths);
    for (const directory of new Set(paths.map(parentOf)))
      for (const file of filesFrom(directory)) nested.add(file);
    const inside = this.#ofSyncthing
      .values()
      .filter((path) => !isReserved(path) && !pathProblem(path, disk.isWindows));
    return [...new Set([...inside, ...[...nested].toSorted((a, b) => a.length - b.length)])];
  }

  /** Puts the rules that these files have now in force. */
  async refresh(files: readonly string[], found: readonly Found[]): Promise<void> {
    const { backlog, clock, rules } = this.#deps;
    const before = rules.current.text;
    const breathe = createYielder(clock);
    for (const [at, path] of files.entries()) {
      if (!this.#ofSyncthing.has(path) && rules.current.ignores(path, false)) continue;
      const next = await this.#read(path, found[at]!);
      if (next === changing) backlog.add(path, folderLimits.restMs);
      else if (next !== this.#known.get(path)) this.#update(path, next, before);
      const obstacle = next === changing ? changing : this.#obstacleOf(path);
      if (obstacle === undefined) this.#obstacles.delete(path);
      else this.#obstacles.set(path, obstacle);
      await breathe();
    }
  }

  /** False if the task would send a file whose rules are not known. The path then returns to the backlog. */
  permits({ path, step, seen }: Task): boolean {
    const { backlog, rules } = this.#deps;
    const sends = (step === "publish" || step === "resolve") && seen.content.kind !== "deleted";
    if (!sends || path === ignoreFile) return true;
    // too many patterns together with the top file: the engine stops, and scans again once that is fixed
    if (rules.current.problem !== undefined) return false;
    for (const file of [...this.#ofSyncthing, ...filesFrom(parentOf(path))]) {
      const obstacle = this.#obstacles.get(file);
      if (obstacle === undefined || (file === path && step === "resolve" && obstacle !== changing))
        continue;
      if (obstacle === changing) backlog.add(path, folderLimits.restMs);
      else backlog.report(path, "error", `it is not sent, since ${file} ${obstacle}`);
      return false;
    }
    return true;
  }

  #obstacleOf(path: string): string | undefined {
    const { index, state } = this.#deps;
    const known = this.#known.get(path);
    if (known?.problem !== undefined || path === stignoreFile) return known?.problem;
    if (this.#ofSyncthing.has(path))
      return known ? undefined : `is missing, and ${stignoreFile} includes it`;
    const winner = index.base(path) === undefined ? winnerOf(liveOf(state, path)) : absent;
    return winner.kind === "file" && winner.hash !== known?.hash
      ? "has not arrived yet"
      : undefined;
  }

  /** A file that cannot be read keeps its last rules. */
  async #read(path: string, found: Found): Promise<RuleFile | typeof changing | undefined> {
    const { chunkBytes, clock, disk, observer } = this.#deps;
    const known = this.#known.get(path);
    if (found.kind === "absent" || found.kind === "directory") return undefined;
    if (found.kind === "unknown")
      return found.isInherited ? known : refused(known, `is unusable (${found.reason})`);
    if (found.kind === "link") return refused(known, "is a symbolic link");
    const { at, stat } = found;
    if (isSameStat(known?.problem ? this.#judged.get(path) : known?.stat, stat)) return known;
    if (stat.size > chunkBytes) return refused(known, "is larger than 1 MiB");
    const isFresh = Math.abs(clock.wallMs() - stat.mtimeMs) < folderLimits.restMs * 0.9;
    if (isFresh || observer.isRacy(stat)) return changing;
    const [read] = await disk.hash(
      [{ at, stat, from: 0, to: stat.size, wantsBytes: true }],
      chunkBytes,
    );
    if (read?.kind === "unknown") return refused(known, `is unusable (${read.reason})`);
    if (read?.kind !== "hashed") return changing;
    const text = decodeTextFile(read.bytes!);
    const all = ruleTextOf(
      new Map(this.#known.entries().map(([file, each]) => [file, each.text])).set(path, text),
      disk.isWindows,
    );
    if (typeof all !== "string") return { text, hash: read.hashes[0]!, stat };
    this.#judged.set(path, stat);
    return refused(known, all);
  }

  /** Only the user's edit lifts rules unasked. It is read before it is published, whereas another member's change comes with a new base. */
  #needsConsent(path: string, next: RuleFile | undefined): boolean {
    const [known, base] = [this.#known.get(path), this.#deps.index.base(path)?.content];
    const mayLift = known === undefined ? next?.text.includes("!") : next?.problem === undefined;
    const isLocal = base === undefined || (base.kind === "file" && base.hash === known?.hash);
    return mayLift === true && !(isLocal && next?.text);
  }

  /** `before` is the text of all rules at the start of the batch. */
  #update(path: string, next: RuleFile | undefined, before: string): void {
    const { index, rules } = this.#deps;
    // a refused file may have named anything
    const unknown = this.#known.get(path)?.problem === undefined ? "" : "*";
    index.store.transaction(() => {
      if (this.#needsConsent(path, next))
        rules.remember([
          before,
          ...patternsBelow(isIgnoreFile(path) ? parentOf(path) : "", unknown),
        ]);
      index.setRuleFile(path, next);
    });
    if (next?.problem === undefined) this.#judged.clear();
    if (next === undefined) this.#known.delete(path);
    else this.#known.set(path, next);
    if (this.#ofSyncthing.has(path)) this.#findIncludes();
    rules.reloadRuleFiles();
  }

  #findIncludes(): void {
    const { files } = readStignore(
      (path) => this.#known.get(path)?.text ?? "",
      this.#deps.disk.isWindows,
    );
    for (const path of files.values().filter((each) => !this.#ofSyncthing.has(each))) {
      const isOutside =
        isReserved(path) || pathProblem(path, this.#deps.disk.isWindows) !== undefined;
      this.#obstacles.set(
        path,
        isOutside ? `is outside the folder, and ${stignoreFile} includes it` : changing,
      );
    }
    this.#ofSyncthing = files;
  }
}

/** The ignore files of a directory and those above it, but for the top one. */
function* filesFrom(directory: string): Generator<string> {
  for (let at = directory; at !== ""; at = parentOf(at)) yield childOf(at, ignoreFile);
}

const refused = (known: RuleFile | undefined, problem: string): RuleFile =>
  known?.problem === problem ? known : { text: "", ...known, problem };
