import QuickLRU from "quick-lru";
import { folderLimits } from "../limits.ts";
import { hashOf } from "./content.ts";
import { type GitPatterns, ignoringLayer, type Layer, pathBelow } from "./git-layers.ts";
import { GlobMatcher, isPlain } from "./glob-matcher.ts";
import { anyName, parseRule, type Rule } from "./glob.ts";
import { childOf, gitignoreFile, ignoreFile, isReserved, nameOf, parentOf } from "./paths.ts";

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

/** @internal The versions of each directory's `.gitignore`, or of the excludes of the working copy that begins there. */
export type Gitignores = ReadonlyMap<string, readonly GitPatterns[]>;

type Git = {
  readonly gitignores?: Gitignores | undefined;
  readonly excludes?: Gitignores | undefined;
  /** True if an exception for a directory lifts none of its blankets, as up to 0.9.0. */
  readonly keepsBlankets?: boolean;
};

/** `layers` apply to its entries, the nearest first. */
type Directory = { readonly isIgnored: boolean; readonly layers: readonly Layer[] };

/**
 * Which paths this node leaves alone. Everything in an ignored directory is ignored. Otherwise the folder's own patterns decide, and
 * where none fits, git's do. An exception of the folder's that names a directory lifts git's blankets of it.
 */
export class IgnoreRules {
  /** Of all ignore files, without those of git. */
  readonly text: string;
  readonly #own: RuleSet;
  readonly #only: readonly string[];
  readonly #git: Git;
  readonly #directories = new QuickLRU<string, Directory>({ maxSize: 512 });
  #id: string | undefined;

  /** Unless `only` is empty, everything outside its paths is ignored. */
  constructor(text: string, only?: readonly string[], foldsCase?: boolean);
  /** @internal */
  constructor(like: IgnoreRules, only: readonly string[], foldsCase: boolean, git: Git);
  constructor(
    own: string | IgnoreRules,
    only: readonly string[] = [],
    foldsCase = false,
    git: Git = {},
  ) {
    this.#own =
      typeof own === "string"
        ? new RuleSet(own, { foldsCase, builtIn: defaultPatterns })
        : own.#own;
    this.text = this.#own.text;
    this.#only = only;
    this.#git = git;
  }

  /** @internal The same patterns with these files of git. Undefined is for a folder that does not follow git. */
  withGit(gitignores: Gitignores | undefined, excludes?: Gitignores): IgnoreRules {
    const git = { ...this.#git, gitignores, excludes };
    return new IgnoreRules(this, this.#only, this.#own.foldsCase, git);
  }

  /** @internal The same rules as releases up to 0.9.0 read them. */
  keepingBlankets(): IgnoreRules {
    const git = { ...this.#git, keepsBlankets: true };
    return new IgnoreRules(this, this.#only, this.#own.foldsCase, git);
  }

  /** @internal Rules with the same id ignore the same children of the directory. */
  idIn(directory: string): string {
    this.#id ??= hashOf(
      JSON.stringify([defaultPatterns, this.text, this.#only, this.#own.foldsCase]),
    ).slice(0, 16);
    const ofGit = this.layersIn(directory).map((layer) => [
      layer.directory,
      layer.versions.map(({ id }) => id),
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
    const needed = this.#git.gitignores !== undefined && isGitignore(path) ? parentOf(path) : path;
    const isWanted = (wanted: string): boolean =>
      `${needed}/`.startsWith(`${wanted}/`) || wanted.startsWith(`${needed}/`);
    if (this.#only.length > 0 && needed !== "" && !this.#only.some(isWanted)) return true;
    return isReserved(path) || this.#matches(path, isDirectory);
  }

  /** @internal The files of git that apply to the entries of a directory. */
  layersIn(directory: string): readonly Layer[] {
    return this.#enter(directory).layers;
  }

  /** @internal What the folder's own patterns say of the path itself. See `RuleSet.verdictOf`. */
  ownVerdictOf(path: string, isDirectory: boolean): boolean | undefined {
    return this.#own.verdictOf(path, isDirectory);
  }

  /** @internal True if an exception names the directory. One that fits all its siblings too asks for nothing in particular. */
  asksFor(directory: string): boolean {
    return (
      this.#own.verdictOf(directory, true) === false &&
      this.#own.verdictOf(childOf(parentOf(directory), anyName), true) !== false
    );
  }

  #matches(path: string, isDirectory: boolean): boolean {
    const { isIgnored, layers } = this.#enter(parentOf(path));
    const own = isIgnored || this.#own.verdictOf(path, isDirectory);
    return own ?? ignoringLayer(layers, path, isDirectory) !== undefined;
  }

  #enter(path: string): Directory {
    const known = this.#directories.get(path);
    if (known !== undefined) return known;
    const directory = {
      isIgnored: path !== "" && this.#matches(path, true),
      layers: this.#layersOf(path),
    };
    this.#directories.set(path, directory);
    return directory;
  }

  #layersOf(directory: string): readonly Layer[] {
    const { gitignores, excludes, keepsBlankets } = this.#git;
    const [ofFile, ofCopy] = [gitignores?.get(directory), excludes?.get(directory)];
    const layers: Layer[] = [
      ...(ofFile ? [{ directory, versions: ofFile }] : []),
      ...(ofCopy ? [{ directory, versions: ofCopy, isExcludes: true }] : []),
      ...(directory === "" ? [] : this.layersIn(parentOf(directory))),
    ];
    if (layers.length === 0 || directory === "" || keepsBlankets || !this.asksFor(directory))
      return layers;
    return layers.map((layer) => ({
      ...layer,
      versions: layer.versions.map((each) => each.sparing(pathBelow(layer, directory))),
    }));
  }
}
