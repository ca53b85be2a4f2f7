/**
 * Finds paths on the disk. A single `stat` cannot, since it also finds other spellings of a name, and a name on the disk need not be in
 * NFC. So small directories are listed, and large ones get a `NameLookup`. An instance remembers directories, and so serves one request.
 */
import { fileProblem } from "../../../../host/files.ts";
import { dataDirReason, mayBeDataDir } from "../../../../host/data-dir/guard.ts";
import { childOf, linkProblem, nameOf, ownDirectory, parentOf } from "../model/paths.ts";
import { type Cause, causeOf } from "./causes.ts";
import { type FileStat, type FileSystem, type Inode, isSameStat, statOf } from "./file-system.ts";
import { NameLookup } from "./name-lookup.ts";
import type { StatReader } from "./stat-list.ts";

/** Nothing is known about a path that is `unknown`, nor about what is below it. `at` is its spelling on the disk. */
export type Found =
  | {
      readonly kind: "absent";
      /** True if it was removed just after its directory was listed. */
      readonly wasListed?: true;
    }
  | {
      readonly kind: "unknown";
      readonly reason: string;
      readonly cause?: Cause | undefined;
      readonly isInherited?: true;
      /** The data directory that it is in. */
      readonly dataDir?: string;
    }
  | (Present & { readonly kind: "directory" })
  | (Present & { readonly kind: "link"; readonly target: string })
  | (Present & { readonly kind: "file"; readonly mode: number });

type Present = Pick<Inode, "birthMs"> & { readonly at: string; readonly stat: FileStat };

export type Sighted = { readonly at: string; readonly ino: number };

/** `names` maps a name in NFC to its spellings, the one that counts first. */
type Listing =
  | {
      readonly kind: "listing";
      readonly at: string;
      readonly names: Map<string, string[]>;
      readonly skipped: number;
    }
  | Extract<Found, { kind: "absent" | "unknown" }>;

/** A directory that is not listed. `names` has only those that were looked up. */
type Unlisted = {
  readonly kind: "unlisted";
  readonly at: string;
  readonly names: Map<string, string[]>;
  readonly lookup: NameLookup;
};

/** A directory of this size has a few hundred names. */
const listedBytesMax = 16_384;
/** Trying one spelling costs about as much as listing this much of a directory. */
const bytesPerTry = 512;
/** Windows gives directories no size, so they share this many tries. */
const unsizedTriesMax = 256;

const unknown = (reason: string, cause?: Cause): Extract<Found, { kind: "unknown" }> => ({
  kind: "unknown",
  reason,
  cause,
});

export class Listings {
  readonly #fs: FileSystem;
  readonly #listings = new Map<string, Listing | Unlisted>();
  readonly #unsized: NameLookup | undefined;
  readonly #twins: string[] = [];
  #device: number | undefined;

  constructor(fs: FileSystem) {
    this.#fs = fs;
    this.#unsized = fs.isWindows ? new NameLookup(fs, unsizedTriesMax) : undefined;
  }

  find(path: string): Found {
    if (path === "" || path.startsWith(`${ownDirectory}/`)) return this.#stat(path, path);
    const parent = this.open(parentOf(path), nameOf(path));
    if (parent.kind === "unknown") return { ...parent, isInherited: true };
    if (parent.kind === "absent") return parent;
    const [name] = parent.names.get(nameOf(path)) ?? [];
    if (name !== undefined) {
      const found = this.#stat(path, childOf(parent.at, name));
      return found.kind === "absent" ? { ...found, wasListed: true } : found;
    }
    const placeholder = `.${nameOf(path)}.icloud`;
    const beside = this.open(parentOf(path), placeholder);
    if (beside.kind === "unknown") return { ...beside, isInherited: true };
    return beside.kind !== "absent" && beside.names.get(placeholder)?.[0] !== undefined
      ? unknown("iCloud has removed its download; download it again in Finder")
      : { kind: "absent" };
  }

  /** As `find`, but a file with this stat data needs no listing. Use it only to read, since it misses a change of case. */
  findAgain(path: string, stat: FileStat | undefined): Found {
    for (const at of new Set([path, path.normalize("NFD")])) {
      const found = this.#stat(path, at);
      if (found.kind === "file" && isSameStat(stat, found.stat)) return found;
    }
    return this.find(path);
  }

  /** Returns a directory whose `names` are right about `name`, and may lack others. */
  open(path: string, name?: string): Listing | Unlisted {
    const directory = this.#listings.get(path) ?? this.#keep(path, this.#enter(path));
    if (directory.kind !== "unlisted" || name === undefined || directory.names.has(name))
      return directory;
    const spellings = directory.lookup.find(directory.at, name);
    if (spellings === undefined) return this.list(path);
    directory.names.set(name, spellings);
    return directory;
  }

  list(path: string): Listing {
    const directory = this.open(path);
    if (directory.kind !== "unlisted") return directory;
    return this.#keep(path, this.#read(path, directory.at));
  }

  /**
   * As `list`, but without the files that have their known stat data. This instance takes them for absent afterwards, so use it only for
   * scans. `seen` is what the scan of the parent has just found there, which saves listing the parents again.
   */
  listChanged(path: string, known: StatReader | undefined, seen: Sighted | undefined): Listing {
    const again = seen && this.#stat(path, seen.at);
    const isSame = again?.kind === "directory" && again.stat.ino === seen?.ino;
    const found = isSame ? again : this.find(path);
    if (found.kind !== "directory") return found.kind === "unknown" ? found : { kind: "absent" };
    return this.#keep(path, this.#read(path, found.at, known));
  }

  /** The inodes that another spelling of their name hides, in the directories that were listed. */
  hidden(): [path: string, ino: number][] {
    return this.#twins.flatMap((at) => {
      const inode = this.#fs.stat(at);
      return inode === undefined ? [] : [[at.normalize(), inode.ino]];
    });
  }

  /** Call it after creating or removing the path. */
  changed(path: string, exists: boolean): void {
    this.#listings.delete(path);
    const parent = this.#listings.get(parentOf(path));
    if (parent?.kind === "unlisted") parent.names.delete(nameOf(path));
    if (parent?.kind !== "listing") return;
    if (!exists) parent.names.delete(nameOf(path));
    else if (!parent.names.has(nameOf(path))) parent.names.set(nameOf(path), [nameOf(path)]);
  }

  #keep<Directory extends Listing | Unlisted>(path: string, directory: Directory): Directory {
    this.#listings.set(path, directory);
    return directory;
  }

  #enter(path: string): Listing | Unlisted {
    const found = this.find(path);
    if (found.kind !== "directory") return found.kind === "unknown" ? found : { kind: "absent" };
    const { at, stat } = found;
    const lookup =
      stat.size > listedBytesMax
        ? new NameLookup(this.#fs, stat.size / bytesPerTry)
        : this.#unsized;
    if (lookup === undefined || this.#fs.isInDataDir?.(at)) return this.#read(path, at);
    return { kind: "unlisted", at, names: new Map(), lookup };
  }

  #read(path: string, at: string, known?: StatReader): Listing {
    try {
      const all = this.#fs.list(at);
      // after listing, so that no key that appears meanwhile is among the names
      if ((path === "" || mayBeDataDir(all)) && this.#fs.isInDataDir?.(at))
        return { ...unknown(dataDirReason, "unsupported"), dataDir: path };
      const changed = known === undefined ? all : this.#withoutUnchanged(at, all, known);
      const names = Map.groupBy(changed, (name) => name.normalize());
      for (const [name, spellings] of names) {
        if (spellings.length === 1) continue;
        spellings.sort((a, b) => Number(b === name) - Number(a === name) || (a < b ? -1 : 1));
        for (const twin of spellings.slice(1)) this.#twins.push(childOf(at, twin));
      }
      return { kind: "listing", at, names, skipped: all.length - changed.length };
    } catch (error) {
      return unknown(`cannot list its directory: ${fileProblem(error)}`, causeOf(error));
    }
  }

  #withoutUnchanged(at: string, names: string[], known: StatReader): string[] {
    const joined = names.join("/");
    const keys = joined === joined.normalize() ? names : names.map((name) => name.normalize());
    const hasTwins = keys !== names && new Set(keys).size < keys.length;
    if (hasTwins) return names;
    const isUnchanged = this.#fs.comparer(at);
    return names.filter((name, position) => {
      const stat = known.take(keys[position]!);
      return stat === undefined || !isUnchanged(name, stat);
    });
  }

  #stat(path: string, at: string): Found {
    try {
      this.#device ??= this.#fs.stat("")?.dev;
      const inode = this.#fs.stat(at);
      if (inode !== undefined) return this.#describe(path, at, inode);
      return at.includes("\ufffd")
        ? unknown("its name is not valid UTF-8", "unsupported")
        : { kind: "absent" };
    } catch (error) {
      return unknown(`cannot read it: ${fileProblem(error)}`, causeOf(error));
    }
  }

  #describe(path: string, at: string, inode: Inode): Found {
    const { kind, mode, dev, birthMs } = inode;
    const stat = statOf(inode);
    if (inode.isNodeFile) return unknown(dataDirReason, "unsupported");
    if (kind === "file") return { kind, at, stat, birthMs, mode };
    if (kind === "other") return unknown("it is a socket, pipe or device", "unsupported");
    if (kind === "directory") {
      return dev === this.#device
        ? { kind, at, stat, birthMs }
        : unknown("it is on another file system", "unsupported");
    }
    const target = this.#fs.readLink(at);
    const problem = linkProblem(path, target, this.#fs.isWindows);
    return problem === undefined
      ? { kind, at, stat, birthMs, target }
      : unknown(problem, "unsupported");
  }
}
