import QuickLRU from "quick-lru";
import { folderLimits } from "../limits.ts";
import { hashOf } from "./content.ts";
import { GlobMatcher, isPlain } from "./glob-matcher.ts";
import { parseRule, type Rule } from "./glob.ts";
import { gitignoreFile, ignoreFile, isReserved, nameOf, parentOf } from "./paths.ts";

export const isIgnoreFile = (path: string): boolean => nameOf(path) === ignoreFile;
export const isGitignore = (path: string): boolean => nameOf(path) === gitignoreFile;

/** The name of Finder's file for a directory's icon ends with a carriage return. */
const finderIcon = "Icon[[:cntrl:]]";

/** What systems and editors leave behind. A folder's own rules can include them again with `!`. */
export const defaultPatterns: readonly string[] = [
  [".DS_Store", "._*", ".Spotlight-V100", ".fseventsd", ".Trashes", ".TemporaryItems"],
  ["Thumbs.db", "desktop.ini", "$RECYCLE.BIN", "System Volume Information"],
  ["lost+found", ".Trash-*", ".nfs[0-9a-f]*", ".fuse_hidden*", ".goutputstream-*"],
  [".*.sw[a-px]", "*~", ".#*", "\\#*#", "~$*", ".~lock.*#", "*___jb_tmp___", "*___jb_old___"],
  [finderIcon, ".*.icloud", "$Recycle.Bin", "@eaDir", "\\#recycle", "*.crdownload"],
  [
    ".stfolder",
    ".stfolder.removed-*",
    ".stignore",
    ".stversions",
    ".syncthing.*.tmp",
    "~syncthing~*.tmp",
  ],
].flat();

/** Lines other than comments. */
const patternLines = /(?<![^\r\n])[^#\r\n][^\r\n]*/g;
/** Normalizing takes quadratic time in the length of such a run. */
const longRunOfMarks = /(?<!\p{M})\p{M}{31}/u;

/** A carriage return ends a line, except in the two usual ways to name Finder's icon. */
export const patternsIn = (text: string): IteratorObject<string> =>
  text
    .replaceAll(/Icon(?:\r(?=\r)|\[\r\])/g, finderIcon)
    .matchAll(patternLines)
    .map(([line]) => line);

/** Why the text is refused, if it is. */
export function rulesProblem(text: string): string | undefined {
  const rules = parseRules(text);
  return typeof rules === "string" ? rules : undefined;
}

/** The final sigma depends on what follows it, which a wildcard hides. */
const foldCase = (text: string): string => text.toLowerCase().replaceAll("ς", "σ");
const foldPattern = (text: string): string => foldCase(text).replaceAll("[:upper:]", "[:lower:]");

/** Returns the rules, or why they are refused. */
function parseRules(text: string): Rule[] | string {
  const { patternsMax, wildcardCharsMax } = folderLimits;
  if (/[\0\ufffd]/.test(text)) return "is not text in UTF-8; save it in that encoding";
  if (longRunOfMarks.test(text)) return "has over 30 combining marks in a row; replace them with *";
  const rules: Rule[] = [];
  let wildcardChars = 0;
  for (const line of patternsIn(text.normalize())) {
    const rule = parseRule(line);
    if (rules.push(rule) > patternsMax) {
      return `has over ${patternsMax} patterns; name directories instead of their files`;
    }
    if (!isPlain(rule)) wildcardChars += rule.glob.length;
    if (wildcardChars > wildcardCharsMax) {
      return `has over ${wildcardCharsMax} characters in patterns with wildcards; shorten or remove some`;
    }
  }
  return rules;
}

/** Patterns in gitignore syntax. */
export class Patterns {
  /** Why the text is refused, if it is. None of its patterns apply then. */
  readonly problem: string | undefined;
  /** @internal */
  readonly matcher: GlobMatcher;

  constructor(text: string, builtIn: readonly string[] = [], spell = (glob: string) => glob) {
    const rules = parseRules(text);
    const isRefused = typeof rules === "string";
    this.problem = isRefused ? rules : undefined;
    const all = builtIn.map(parseRule).concat(isRefused ? [] : rules);
    this.matcher = new GlobMatcher(all.map((rule) => ({ ...rule, glob: spell(rule.glob) })));
  }

  matches(path: string, isDirectory = false): boolean {
    return this.matcher.matches(path, isDirectory);
  }
}

const asBytes = (text: string): string =>
  /[^\0-\x7f]/.test(text) ? Buffer.from(text).toString("latin1") : text;

type Reading = {
  readonly foldsCase: boolean;
  /** As in git, where `?` stands for one byte of a character. */
  readonly matchesBytes?: boolean;
  readonly builtIn?: readonly string[];
};

/** @internal Patterns as one disk reads them. */
export class RuleSet {
  readonly text: string;
  readonly foldsCase: boolean;
  readonly problem: string | undefined;
  readonly #matcher: GlobMatcher;
  readonly #spell: (path: string) => string;

  constructor(text: string, { foldsCase, matchesBytes = false, builtIn = [] }: Reading) {
    const encode = matchesBytes ? asBytes : (same: string): string => same;
    const { matcher, problem } = foldsCase
      ? new Patterns(foldPattern(text), builtIn.map(foldPattern), encode)
      : new Patterns(text, builtIn, encode);
    this.text = text;
    this.foldsCase = foldsCase;
    this.problem = problem;
    this.#matcher = matcher;
    this.#spell = foldsCase ? (path) => encode(foldCase(path)) : encode;
  }

  /** True if the path's last pattern ignores it, false if that is an exception, and undefined if it has none. */
  verdictOf(path: string, isDirectory: boolean): boolean | undefined {
    return this.#matcher.verdictOf(this.#spell(path), isDirectory);
  }
}

/** @internal The versions of each directory's `.gitignore`. A path is ignored if some choice among them ignores it. */
export type Gitignores = ReadonlyMap<
  string,
  readonly (Pick<RuleSet, "verdictOf"> & { readonly id: string })[]
>;

/** `above` are the directories whose `.gitignore` applies in it, the nearest first. */
type Directory = { readonly isIgnored: boolean; readonly above: readonly string[] };

/**
 * Which paths this node leaves alone. Everything in an ignored directory is ignored. Otherwise the folder's own patterns decide, and
 * where none fits, the nearest `.gitignore` in which one does.
 */
export class IgnoreRules {
  /** Of all ignore files, without those of git. */
  readonly text: string;
  readonly #own: RuleSet;
  readonly #only: readonly string[];
  readonly #gitignores: Gitignores | undefined;
  readonly #directories = new QuickLRU<string, Directory>({ maxSize: 512 });
  #id: string | undefined;

  /** Unless `only` is empty, everything outside its paths is ignored. */
  constructor(text: string, only?: readonly string[], foldsCase?: boolean);
  /** @internal */
  constructor(like: IgnoreRules, only: readonly string[], foldsCase: boolean, git?: Gitignores);
  constructor(
    own: string | IgnoreRules,
    only: readonly string[] = [],
    foldsCase = false,
    gitignores?: Gitignores,
  ) {
    this.#own =
      typeof own === "string"
        ? new RuleSet(own, { foldsCase, builtIn: defaultPatterns })
        : own.#own;
    this.text = this.#own.text;
    this.#only = only;
    this.#gitignores = gitignores;
  }

  /** @internal The same patterns with these files of git. Undefined is for a folder that does not follow git. */
  withGit(gitignores: Gitignores | undefined): IgnoreRules {
    return new IgnoreRules(this, this.#only, this.#own.foldsCase, gitignores);
  }

  /** @internal Rules with the same id ignore the same children of the directory. */
  idIn(directory: string): string {
    this.#id ??= hashOf(
      JSON.stringify([defaultPatterns, this.text, this.#only, this.#own.foldsCase]),
    ).slice(0, 16);
    const ofGit = this.#enter(directory).above.map((at) => [
      at,
      this.#gitignores?.get(at)?.map(({ id }) => id),
    ]);
    return ofGit.length === 0 ? this.#id : hashOf(JSON.stringify([this.#id, ofGit])).slice(0, 16);
  }

  /** Why the ignore file is refused, if it is. Nothing may be sent by these rules then. */
  get problem(): string | undefined {
    return this.#own.problem;
  }

  ignores(path: string, isDirectory: boolean): boolean {
    if (path === "") return false;
    if (isIgnoreFile(path)) return this.ignores(parentOf(path), true);
    const needed = this.#gitignores !== undefined && isGitignore(path) ? parentOf(path) : path;
    const isWanted = (wanted: string): boolean =>
      `${needed}/`.startsWith(`${wanted}/`) || wanted.startsWith(`${needed}/`);
    if (this.#only.length > 0 && needed !== "" && !this.#only.some(isWanted)) return true;
    return isReserved(path) || this.#matches(path, isDirectory);
  }

  #matches(path: string, isDirectory: boolean): boolean {
    const { isIgnored, above } = this.#enter(parentOf(path));
    const own = isIgnored || this.#own.verdictOf(path, isDirectory);
    if (own !== undefined) return own;
    for (const directory of above) {
      const below = directory === "" ? path : path.slice(directory.length + 1);
      const versions = this.#gitignores?.get(directory) ?? [];
      const verdicts = versions.map((each) => each.verdictOf(below, isDirectory));
      if (verdicts.includes(true)) return true;
      if (!verdicts.includes(undefined)) return false;
    }
    return false;
  }

  #enter(path: string): Directory {
    const known = this.#directories.get(path);
    if (known !== undefined) return known;
    const above = path === "" ? [] : this.#enter(parentOf(path)).above;
    const directory = {
      isIgnored: path !== "" && this.#matches(path, true),
      above: this.#gitignores?.has(path) ? [path, ...above] : above,
    };
    this.#directories.set(path, directory);
    return directory;
  }
}
