/**
 * Reads from the disk what is ignored in a tree that the user has named. It needs no daemon, and works for the folders of any node.
 *
 * 1. The patterns of a synchronized folder decide first, and where none fits, git's do.
 * 2. Git's are each `.gitignore` up to the top of the working copy, then `info/exclude`, then the global excludes. Outside a working
 *    copy, only a `.gitignore` in the tree or in its folder counts.
 * 3. They end at a nested working copy, except in a folder, whose other members do not have its `.git`.
 * 4. The named directory is not ignored, and its blankets in the files around it are lifted.
 */
import { existsSync, lstatSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { isFolderTop } from "../../../host/data-dir/synced-folder.ts";
import { isWindows } from "../../../host/platform/os.ts";
import { trackedPaths } from "./git/tracked-paths.ts";
import {
  excludesOf,
  readPatternFile,
  readRuleFile,
  unusable,
  type WorkingCopy,
  workingCopyAt,
} from "./git/working-copy.ts";
import { withoutBlankets } from "./model/blankets.ts";
import { ignoringLayer, type Layer, pathBelow } from "./model/git-layers.ts";
import { IgnoreRules, isIgnoreFile } from "./model/ignore-rules.ts";
import {
  childOf,
  gitignoreFile,
  ignoreFile,
  isReserved,
  nameOf,
  ownDirectory,
} from "./model/paths.ts";
import { type PatternFile, PatternFiles } from "./model/pattern-files.ts";
import { correctedText, ruleTextOf } from "./model/rule-text.ts";
import { readStignore } from "./model/stignore.ts";

/** Whose pattern ignores a path. */
export type Ignorer = "folder" | "git";

/** `texts` are by their paths in the folder. */
type FolderRules = {
  readonly top: string;
  readonly texts: ReadonlyMap<string, string>;
  readonly rules: IgnoreRules;
};

/** The rules for the entries of one directory. The directories of `layers` are absolute, as `keyOf` spells them. */
type Governing = {
  readonly layers: readonly Layer<PatternFiles>[];
  readonly folder?: FolderRules | undefined;
  readonly copy?: WorkingCopy | undefined;
  /** Set if the directory itself is ignored. */
  readonly ignorer?: Ignorer | undefined;
  /** Set inside `.git`, where no pattern applies. */
  readonly isRepository?: boolean;
};

/** Remembers directories, and so serves one operation. Paths are absolute, and without symbolic links. */
export class RulesOnDisk {
  readonly #top: string;
  readonly #isFolder: boolean;
  readonly #known = new Map<string, Governing>();
  readonly #tracked = new Map<WorkingCopy, (path: string) => boolean>();

  /** `top` is what the user has named. With `isFolder`, it counts as a folder even before its first scan. */
  constructor(top: string, isFolder = false) {
    this.#top = top;
    this.#isFolder = isFolder;
  }

  /** As in git, a tracked file is not ignored. Throws `BAD_FILE` if the rules cannot be used, since they may name any path. */
  ignores(path: string, isDirectory: boolean): boolean {
    const ignorer = this.ignorerOf(path, isDirectory);
    return ignorer === "git" ? !this.#isTracked(path) : ignorer !== undefined;
  }

  /** By the patterns alone. Throws as `ignores`. */
  ignorerOf(path: string, isDirectory: boolean): Ignorer | undefined {
    if (path === this.#top) return undefined;
    return ignorerIn(this.#governing(dirname(path)), path, isDirectory);
  }

  /** The files of git that apply in the named directory, apart from its own `.gitignore`, the nearest first. Throws as `ignores`. */
  outerFiles(): PatternFile[] {
    const key = keyOf(this.#top);
    return this.#inherited(this.#top).layers.flatMap((layer) =>
      layer.versions[0]!.files.map((file) => ({ ...file, prefix: pathBelow(layer, key) })),
    );
  }

  #isTracked(path: string): boolean {
    const { copy } = this.#governing(dirname(path));
    if (copy === undefined) return false;
    const isTracked = this.#tracked.getOrInsertComputed(copy, () => {
      const isFolded = foldsCase(copy.top, ".git");
      const spell = (each: string): string => (isFolded ? each.toLowerCase() : each).normalize();
      const all = trackedPaths(copy, spell);
      return (each) => all.has(spell(each));
    });
    return isTracked(pathIn(copy.top, path));
  }

  #governing(directory: string): Governing {
    return this.#known.getOrInsertComputed(directory, () => {
      const inherited = this.#inherited(directory);
      if (inherited.isRepository) return inherited;
      const folder = this.#folderRulesIn(directory, inherited.folder);
      const isAround = directory !== this.#top && this.#top.startsWith(join(directory, sep));
      const isRead = isAround ? (folder ?? inherited.copy) : inherited.ignorer === undefined;
      const layers = [...(isRead ? gitignoreIn(directory) : []), ...inherited.layers];
      const isAskedFor =
        folder !== undefined &&
        folder.top !== directory &&
        folder.rules.asksFor(pathIn(folder.top, directory));
      return { ...inherited, folder, layers: isAskedFor ? spare(layers, directory) : layers };
    });
  }

  /** What applies in a directory before its own ignore files are read. */
  #inherited(directory: string): Governing {
    const parent = dirname(directory);
    const above: Governing = parent === directory ? { layers: [] } : this.#governing(parent);
    const isNamed = directory === this.#top;
    const ignorer = parent === directory ? undefined : ignorerIn(above, directory, true);
    if (above.isRepository || nameOf(keyOf(directory)) === ".git")
      return { layers: [], isRepository: true, ignorer: isNamed ? undefined : ignorer };
    const copy = workingCopyAt(directory);
    const isApart = copy !== undefined && above.folder === undefined;
    const around = isApart ? [] : above.layers;
    const isLifted = isNamed && ignorer !== undefined;
    return {
      copy: copy ?? above.copy,
      ignorer: isNamed || isApart ? undefined : ignorer,
      folder: isLifted && above.folder ? spareFolder(above.folder, directory) : above.folder,
      layers: [
        ...(copy ? layerOf(directory, excludesOf(copy), ".git") : []),
        ...(isNamed ? spare(around, directory, !isLifted) : around),
      ],
    };
  }

  #folderRulesIn(directory: string, above: FolderRules | undefined): FolderRules | undefined {
    if ((this.#isFolder && directory === this.#top) || isFolderTop(directory)) {
      const textOf = (path: string): string => readRuleFile(join(directory, path));
      const paths = [ignoreFile, ...readStignore(textOf, isWindows).files];
      return combine(directory, new Map(paths.map((path) => [path, textOf(path)])));
    }
    const text = above === undefined ? "" : readRuleFile(join(directory, ignoreFile));
    if (above === undefined || text === "") return above;
    const path = childOf(pathIn(above.top, directory), ignoreFile);
    return combine(above.top, new Map(above.texts).set(path, text));
  }
}

function ignorerIn(governing: Governing, path: string, isDirectory: boolean): Ignorer | undefined {
  const { folder, ignorer, layers } = governing;
  if (ignorer === "folder" || (folder === undefined && layers.length === 0)) return ignorer;
  const key = keyOf(path);
  // Folders leave `.git` alone since merging would damage it. That does not make it secret, and a part of it is of no use.
  const isRepository = nameOf(key) === ".git";
  if (folder !== undefined) {
    const within = pathIn(folder.top, path);
    if (isIgnoreFile(within)) return ignorer;
    const own = folder.rules.ownVerdictOf(within, isDirectory);
    if (own === true || (isReserved(within) && !isRepository)) return "folder";
    if (own === false) return ignorer;
  }
  if (ignorer !== undefined || isRepository) return ignorer;
  return ignoringLayer(layers, key, isDirectory) && "git";
}

const keyOf = (path: string): string =>
  path
    .replaceAll(sep, "/")
    .replaceAll(/^\/+|\/$/g, "")
    .normalize();

function pathIn(top: string, path: string): string {
  return relative(top, path).replaceAll(sep, "/").normalize();
}

/** `name` is that of an entry of the directory, in lower case. */
const foldsCase = (directory: string, name: string): boolean =>
  existsSync(join(directory, name.toUpperCase()));

/** `name` is the entry of the directory that the files come from. */
function layerOf(directory: string, files: PatternFile[], name: string): Layer<PatternFiles>[] {
  if (files.length === 0) return [];
  const versions = [new PatternFiles(files, foldsCase(directory, name))];
  return [{ directory: keyOf(directory), versions, isExcludes: name === ".git" }];
}

function gitignoreIn(directory: string): Layer<PatternFiles>[] {
  const path = join(directory, gitignoreFile);
  // Git does not follow a link either.
  if (!existsSync(path) || !lstatSync(path).isFile()) return [];
  return layerOf(directory, readPatternFile(path), gitignoreFile);
}

function spare(layers: Governing["layers"], directory: string, keepsLists = false) {
  const key = keyOf(directory);
  return layers.map((layer) => ({
    ...layer,
    versions: layer.versions.map((each) => each.sparing(pathBelow(layer, key), keepsLists)),
  }));
}

/** The folder's own patterns without the blankets of a directory. Its ignore files are all above that directory so far. */
function spareFolder({ top, texts }: FolderRules, directory: string): FolderRules {
  const isFolded = foldsCase(top, ownDirectory);
  const spared = texts.entries().map(([path, text]) => {
    const start = isIgnoreFile(path) ? dirname(join(top, path)) : top;
    return [path, withoutBlankets(text, pathIn(start, directory), isFolded)] as const;
  });
  return combine(top, new Map(spared));
}

function combine(top: string, texts: ReadonlyMap<string, string>): FolderRules {
  const nested = new Map([...texts].filter(([path]) => path !== ignoreFile));
  const others = ruleTextOf(nested, isWindows, top);
  if (typeof others === "string") throw unusable(top, others);
  const text = others.before + correctedText(texts.get(ignoreFile)!, top) + others.after;
  const rules = new IgnoreRules(text, [], foldsCase(top, ownDirectory));
  if (rules.problem !== undefined) throw unusable(top, rules.problem);
  return { top, texts, rules };
}
