/**
 * Finds paths on the disk. Presence is judged by listings, since `stat` also finds other spellings of a name, and a name on the disk
 * need not be in NFC. An instance remembers directories, and so serves one request.
 */
import { fileProblem } from "../../../host/files.ts";
import { dataDirReason } from "../../../host/data-dir/guard.ts";
import { childOf, linkProblem, nameOf, ownDirectory, parentOf } from "../model/paths.ts";
import { type Cause, causeOf } from "./causes.ts";
import { type FileStat, type FileSystem, type Inode, statOf } from "./file-system.ts";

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

/** `names` maps a name in NFC to its spellings, the one that counts first. */
type Listing =
  | { readonly kind: "listing"; readonly at: string; readonly names: Map<string, string[]> }
  | Extract<Found, { kind: "absent" | "unknown" }>;

const unknown = (reason: string, cause?: Cause): Extract<Found, { kind: "unknown" }> => ({
  kind: "unknown",
  reason,
  cause,
});

export class Listings {
  readonly #fs: FileSystem;
  readonly #listings = new Map<string, Listing>();
  readonly #twins: string[] = [];
  #device: number | undefined;

  constructor(fs: FileSystem) {
    this.#fs = fs;
  }

  find(path: string): Found {
    if (path === "" || path.startsWith(`${ownDirectory}/`)) return this.#stat(path, path);
    const parent = this.list(parentOf(path));
    if (parent.kind === "unknown") return { ...parent, isInherited: true };
    if (parent.kind === "absent") return parent;
    const [name] = parent.names.get(nameOf(path)) ?? [];
    if (name !== undefined) {
      const found = this.#stat(path, childOf(parent.at, name));
      return found.kind === "absent" ? { ...found, wasListed: true } : found;
    }
    return parent.names.has(`.${nameOf(path)}.icloud`)
      ? unknown("iCloud has removed its download; download it again in Finder")
      : { kind: "absent" };
  }

  list(path: string): Listing {
    const listing = this.#listings.get(path) ?? this.#read(path);
    this.#listings.set(path, listing);
    return listing;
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
    if (parent?.kind !== "listing") return;
    if (!exists) parent.names.delete(nameOf(path));
    else if (!parent.names.has(nameOf(path))) parent.names.set(nameOf(path), [nameOf(path)]);
  }

  #read(path: string): Listing {
    const found = this.find(path);
    if (found.kind !== "directory") return found.kind === "unknown" ? found : { kind: "absent" };
    try {
      const names = Map.groupBy(this.#fs.list(found.at), (name) => name.normalize());
      // after listing, so that no key that appears meanwhile is among the names
      if (this.#fs.isInDataDir?.(found.at))
        return { ...unknown(dataDirReason, "unsupported"), dataDir: path };
      for (const [name, spellings] of names) {
        spellings.sort((a, b) => Number(b === name) - Number(a === name) || (a < b ? -1 : 1));
        for (const twin of spellings.slice(1)) this.#twins.push(childOf(found.at, twin));
      }
      return { kind: "listing", at: found.at, names };
    } catch (error) {
      return unknown(`cannot list its directory: ${fileProblem(error)}`, causeOf(error));
    }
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
