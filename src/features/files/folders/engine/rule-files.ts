/**
 * Reads the ignore files of subdirectories, those of git, and `.stignore` with its includes. They are inspected together with the paths that they govern,
 * so a file is never sent before the rules that came with it are known.
 */
import { createYielder } from "../../../../core/concurrency.ts";
import { decodeTextFile } from "../../../../core/text-file.ts";
import { type FileStat, isSameStat } from "../disk/file-system.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { absent } from "../model/content.ts";
import { readableText, withoutComments } from "../model/gitignore.ts";
import { isGitignore, isIgnoreFile, rulesProblem } from "../model/ignore-rules.ts";
import {
  childOf,
  gitignoreFile,
  ignoreFile,
  isReserved,
  parentOf,
  pathProblem,
} from "../model/paths.ts";
import { needsFirstScan } from "../model/phase.ts";
import { winnerOf } from "../model/planner.ts";
import { patternsBelow, ruleTextOf } from "../model/rule-text.ts";
import { readStignore, stignoreFile } from "../model/stignore.ts";
import type { BaseChange, RuleFile } from "../store/folder-index.ts";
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
  /** By directory: why its excludes are not known now. */
  readonly #outerObstacles = new Map<string, string>();
  #ofSyncthing = new Set<string>();
  /** The length of all known texts. */
  #chars = 0;

  constructor(deps: RuleFilesDeps) {
    this.#deps = deps;
    this.#known = new Map(deps.index.ruleFiles());
    for (const { text } of this.#known.values()) this.#chars += text.length;
    this.#findIncludes();
  }

  get paths(): Iterable<string> {
    return this.#known.keys();
  }

  /** The scanner drops notifications of what has arrived, but its rules have yet to be read. Those of a deleted directory end with it. */
  onBase({ path, before, next }: BaseChange): void {
    const { backlog } = this.#deps;
    if (path !== ignoreFile && (isIgnoreFile(path) || this.#isOfGit(path))) backlog.add(path);
    if (before?.content.kind !== "directory" || next?.content.kind === "directory") return;
    for (const file of this.#filesIn(path)) if (this.#known.has(file)) backlog.add(file);
  }

  /** A `.gitignore` applies even if it is ignored, but a scan passes over it then. `children` are those that the scan has found changed. */
  onScanned(directory: string, children: readonly (readonly [string, Found])[]): void {
    const { backlog, followsGit, index, rules } = this.#deps;
    if (followsGit !== true) return;
    rules.idleExceptions.onScanned(rules.current, directory, children);
    const file = childOf(directory, gitignoreFile);
    const isUnsent = this.#known.has(file) && index.base(file) === undefined;
    const repository = childOf(directory, ".git");
    const isListed = children.some(([path]) => path === file || path === repository);
    if (isUnsent || isListed || rules.hasExcludes(directory)) backlog.add(file);
  }

  /** The files to inspect with these paths, the higher ones first. While the rules are refused, a change of any may help. */
  governing(paths: readonly string[]): string[] {
    const { disk, rules } = this.#deps;
    const nested = new Set(rules.current.problem === undefined ? [] : this.paths);
    for (const directory of new Set(paths.map(parentOf)))
      for (const file of this.#filesFrom(directory)) nested.add(file);
    const inside = this.#ofSyncthing
      .values()
      .filter((path) => !isReserved(path) && !pathProblem(path, disk.isWindows));
    const sorted = [...nested].toSorted((a, b) => a.lastIndexOf("/") - b.lastIndexOf("/"));
    return [...new Set([...inside, ...sorted])];
  }

  /**
   * Puts the rules that these files have now in force. A directory that is `gone` keeps its rules until its deletion is published, or the
   * files that its exceptions included would count as ignored instead of deleted or renamed.
   */
  async refresh(
    files: readonly string[],
    found: readonly Found[],
    gone: ReadonlySet<string>,
  ): Promise<void> {
    const { backlog, clock, index, rules } = this.#deps;
    const before = rules.current.text;
    const breathe = createYielder(clock);
    await this.#refreshExcludes(files.filter((path) => this.#isOfGit(path)).map(parentOf), gone);
    for (const [at, path] of files.entries()) {
      const directory = parentOf(path);
      const isNested = !this.#ofSyncthing.has(path);
      if (isNested && rules.current.ignores(directory, true)) continue;
      const isKept =
        isNested && gone.has(directory) && index.base(directory)?.content.kind === "directory";
      const next = isKept ? this.#known.get(path) : await this.#read(path, found[at]!);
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
    for (const file of [...this.#ofSyncthing, ...this.#filesFrom(parentOf(path))]) {
      const outer = this.#outerObstacles.get(parentOf(file));
      if (outer !== undefined) {
        backlog.report(path, "error", `it is not sent, since ${outer}`);
        return false;
      }
      const obstacle = this.#obstacles.get(file);
      if (obstacle === undefined || (file === path && step === "resolve" && obstacle !== changing))
        continue;
      if (obstacle === changing) backlog.add(path, folderLimits.restMs);
      else backlog.report(path, "error", `it is not sent, since ${file} ${obstacle}`);
      return false;
    }
    return true;
  }

  /** Nothing reports a change of these rules in time, so they are read anew for each batch. Those that cannot be read stay as they were. */
  async #refreshExcludes(directories: readonly string[], gone: ReadonlySet<string>): Promise<void> {
    const { outerRules, rules } = this.#deps;
    const present = directories.filter((directory) => !gone.has(directory));
    for (const [directory, files] of (await outerRules?.read(present, rules.excluding)) ?? []) {
      if (typeof files === "string") this.#outerObstacles.set(directory, files);
      else {
        this.#outerObstacles.delete(directory);
        rules.setExcludes(directory, files);
      }
    }
  }

  #obstacleOf(path: string): string | undefined {
    const { index, rules, state } = this.#deps;
    const known = this.#known.get(path);
    if (known?.problem !== undefined || path === stignoreFile) return known?.problem;
    if (this.#ofSyncthing.has(path))
      return known ? undefined : `is missing, and ${stignoreFile} includes it`;
    const winner = index.base(path) === undefined ? winnerOf(liveOf(state, path)) : absent;
    return winner.kind === "file" &&
      winner.hash !== known?.hash &&
      !rules.current.ignores(path, false)
      ? "has not arrived yet"
      : undefined;
  }

  /** A file that cannot be read keeps its last rules. */
  async #read(path: string, found: Found): Promise<RuleFile | typeof changing | undefined> {
    const { chunkBytes, clock, disk, observer } = this.#deps;
    const known = this.#known.get(path);
    if (found.kind === "absent" || found.kind === "directory") return undefined;
    // Git does not follow a link either.
    const isLink =
      found.kind === "link" || (found.kind === "unknown" && found.cause === "unsupported");
    if (isLink && !this.#isOwn(path)) return undefined;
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
    const decoded = decodeTextFile(read.bytes!);
    const text = this.#isOwn(path) ? decoded : readableText(decoded);
    const problem = this.#problemOf(path, text);
    if (problem === undefined) return { text, hash: read.hashes[0]!, stat };
    this.#judged.set(path, stat);
    return refused(known, problem);
  }

  #problemOf(path: string, text: string): string | undefined {
    const { disk, root } = this.#deps;
    if (!this.#isOwn(path)) {
      const chars = this.#chars - (this.#known.get(path)?.text.length ?? 0) + text.length;
      return chars > folderLimits.gitignoreCharsMax
        ? `and the other ignore files exceed 64 MiB; name some of their directories in ${ignoreFile}`
        : rulesProblem(withoutComments(text));
    }
    const texts = new Map(this.#known.entries().map(([file, each]) => [file, each.text]));
    const all = ruleTextOf(texts.set(path, text), disk.isWindows, root);
    return typeof all === "string" ? all : undefined;
  }

  /** A local edit is read before it is published, whereas another member's change comes with a new base. */
  #isLocal(path: string): boolean {
    const base = this.#deps.index.base(path)?.content;
    return (
      base === undefined || (base.kind === "file" && base.hash === this.#known.get(path)?.hash)
    );
  }

  /** False if the change only ignores more, or if the file came with its directory, which no other rules have governed. */
  #mayLift(path: string, next: RuleFile | undefined): boolean {
    const { index } = this.#deps;
    const known = this.#known.get(path);
    if (known !== undefined) return known.text !== next?.text || known.problem !== undefined;
    if (next?.stat === undefined || !next.text.includes("!")) return false;
    const directory = this.#ofSyncthing.has(path) ? "" : parentOf(path);
    const isNew =
      directory === ""
        ? needsFirstScan(index.meta)
        : (index.base(directory)?.id ?? Infinity) > next.stat.ctimeMs;
    return !(isNew && this.#isLocal(path));
  }

  /** `before` is the text of all rules at the start of the batch. */
  #update(path: string, next: RuleFile | undefined, before: string): void {
    const { index, rules } = this.#deps;
    const known = this.#known.get(path);
    const directory = this.#ofSyncthing.has(path) ? "" : parentOf(path);
    // A refused file may have named anything, unless the user has corrected it.
    const isLost = known?.problem !== undefined && !(this.#isLocal(path) && next?.text);
    index.store.transaction(() => {
      if (next?.problem === undefined && this.#mayLift(path, next)) {
        if (this.#isOfGit(path))
          rules.rememberGitignore(parentOf(path), isLost ? "*" : (known?.text ?? ""));
        if (this.#isOwn(path))
          rules.remember([before, ...patternsBelow(directory, isLost ? "*" : "")]);
      }
      index.setRuleFile(path, next);
    });
    if (next?.problem === undefined) this.#judged.clear();
    if (next === undefined) this.#known.delete(path);
    else this.#known.set(path, next);
    this.#chars += (next?.text.length ?? 0) - (known?.text.length ?? 0);
    if (this.#isOfGit(path)) rules.setGitignore(parentOf(path), next?.text);
    if (!this.#isOwn(path)) return;
    if (this.#ofSyncthing.has(path)) this.#findIncludes();
    rules.reloadRuleFiles();
  }

  #isOfGit(path: string): boolean {
    return this.#deps.followsGit === true && isGitignore(path);
  }

  /** True if its patterns join those of the top ignore file. `.stignore` can include a `.gitignore`, which is then both. */
  #isOwn(path: string): boolean {
    return !this.#isOfGit(path) || this.#ofSyncthing.has(path);
  }

  /** Without the top ignore file. */
  *#filesIn(directory: string): Generator<string> {
    if (directory !== "") yield childOf(directory, ignoreFile);
    if (this.#deps.followsGit === true) yield childOf(directory, gitignoreFile);
  }

  /** The ignore files of a directory and those above it. */
  *#filesFrom(directory: string): Generator<string> {
    for (let at = directory; at !== ""; at = parentOf(at)) yield* this.#filesIn(at);
    yield* this.#filesIn("");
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

const refused = (known: RuleFile | undefined, problem: string): RuleFile =>
  known?.problem === problem ? known : { text: "", ...known, problem };
