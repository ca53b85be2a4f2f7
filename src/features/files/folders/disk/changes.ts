/** The only code that changes the user's files. Each change first checks that the path is as the planner saw it. */
import { whyDiskRefuses } from "../../../../host/disk/disk-refusals.ts";
import { errnoOf, fileProblem } from "../../../../host/files.ts";
import { databaseReasons } from "../model/databases.ts";
import { childOf, nameOf, parentOf } from "../model/paths.ts";
import { hasOneSpelling } from "../model/spellings.ts";
import { type Cause, causeOf } from "./causes.ts";
import { isInUse, isSideFile } from "./databases.ts";
import {
  attempt,
  type FileStat,
  type FileSystem,
  type Inode,
  isSameFile,
  isSameStat,
  statOf,
} from "./file-system.ts";
import { HardLinks, tempDirectory } from "./hard-links.ts";
import { Listings } from "./listings.ts";
import { type Former, Permissions, type Restored, type Route } from "./permissions.ts";

/** A file that is replaced or removed, and where in history it goes. */
export type Displaced = {
  readonly stat: FileStat;
  readonly to: string;
  /** True if it is replaced even though no copy of it can be made. */
  readonly isUnreadable?: true | undefined;
};

/** What limits the access to a new path. Empty where the file system has no modes. */
export type Protection = {
  readonly isPrivate?: boolean;
  readonly former?: Former | undefined;
  readonly route?: Route;
  /** `former` may be unrelated, so the mode is also limited to that of a new file. */
  readonly isGuess?: boolean;
  readonly restored?: Restored | undefined;
};

export type Change = Protection & { readonly path: string } & (
    | {
        readonly kind: "put";
        readonly temp: string;
        readonly replaces: Displaced | undefined;
        /** Undefined where the file system has no such bit. */
        readonly isExecutable: boolean | undefined;
        readonly mtimeMs: number;
        readonly wantsBytes: boolean;
      }
    | { readonly kind: "move"; readonly from: string; readonly stat: FileStat }
    | { readonly kind: "remove"; readonly displaced: Displaced }
    | { readonly kind: "chmod"; readonly stat: FileStat; readonly isExecutable: boolean }
    | { readonly kind: "link"; readonly target: string }
    /** `leftover` is a directory to rename instead, if it occupies the name. */
    | { readonly kind: "mkdir"; readonly leftover?: string | undefined }
    | { readonly kind: "rmdir" | "make-private" }
  );

/** Unless it is `done`, nothing was changed. `stale`: the path is not as expected. `isRacy`: it changed again at once. */
export type Outcome =
  | { kind: "done"; stat?: FileStat; isRacy?: boolean; bytes?: Uint8Array }
  | { kind: "stale" | "no-download" }
  | { kind: "not-empty"; hasRepository?: true }
  | { kind: "failed"; reason: string; cause?: Cause | undefined };

const caseReason = "its name collides with another that differs in case";

export const isCaseTwin = (a: string, b: string): boolean =>
  a !== b && a.toLowerCase().toUpperCase() === b.toLowerCase().toUpperCase();

const stale: Outcome = { kind: "stale" };
const inUse = { kind: "failed", reason: databaseReasons.open, cause: "database" } as const;
const noStat: FileStat = { ino: 0, size: 0, mtimeMs: 0, ctimeMs: 0 };

export class Changes {
  /** The directories to flush. */
  readonly touched = new Set<string>();
  readonly #fs: FileSystem;
  readonly #listings: Listings;
  readonly #links: HardLinks;
  readonly #permissions: Permissions;
  /** The directories that `#spell` has checked. */
  readonly #parents = new Map<string, Inode>();

  constructor(fs: FileSystem, batch: readonly Change[]) {
    this.#fs = fs;
    this.#listings = new Listings(fs);
    this.#links = new HardLinks(fs);
    const parents = batch.flatMap(({ kind, path }) => (kind === "put" ? parentOf(path) : []));
    this.#permissions = new Permissions(
      fs,
      [tempDirectory, ...batch.flatMap(predecessorsOf)],
      [...new Set(parents)],
    );
  }

  apply(change: Change): Outcome {
    try {
      const at = this.#spell(change.path);
      if (at === undefined) return { kind: "failed", reason: "its directory cannot be used" };
      const outcome = this.#apply(change, at);
      if (outcome.kind !== "done") return outcome;
      this.#listings.changed(change.path, change.kind !== "remove" && change.kind !== "rmdir");
      this.touched.add(parentOf(at));
      return outcome;
    } catch (error) {
      if (errnoOf(error) === "EEXIST") return stale;
      return {
        kind: "failed",
        reason: `cannot write it: ${whyDiskRefuses(error) ?? fileProblem(error)}`,
        cause: causeOf(error),
      };
    }
  }

  /** The path as the disk spells it. Undefined unless all its parents are directories, and so no links. */
  #spell(path: string): string | undefined {
    const name = nameOf(path);
    // A lookup can cost a listing, and cannot change the result for a name with one spelling.
    const parent = this.#listings.open(
      parentOf(path),
      hasOneSpelling.test(name) ? undefined : name,
    );
    if (!("at" in parent)) return undefined;
    for (let above = parent.at; above !== ""; above = parentOf(above)) {
      const found = this.#fs.stat(above);
      if (found?.kind !== "directory") return undefined;
      this.#parents.set(above, found);
    }
    if (!this.#parents.has("")) this.#parents.set("", this.#fs.stat("")!);
    return childOf(parent.at, parent.names.get(name)?.[0] ?? name);
  }

  #apply(change: Change, at: string): Outcome {
    const fs = this.#fs;
    const current = fs.stat(at);
    switch (change.kind) {
      case "put":
        return this.#put(change, at, current);
      case "move":
        return this.#move(change, at, current);
      case "remove":
        if (!isSameStat(current, change.displaced.stat)) return stale;
        if (isInUse(fs, at, [current!.size])) return inUse;
        fs.rename(at, change.displaced.to);
        if (current!.nlink > 1) this.#links.detach(change.displaced.to);
        this.touched.add(parentOf(change.displaced.to));
        return { kind: "done" };
      case "chmod":
        if (current === undefined || !isSameStat(current, change.stat)) return stale;
        fs.chmod(at, modeWith(current.mode, change.isExecutable));
        return this.#done(at, current);
      case "rmdir":
        return this.#removeDirectory(at, current);
      case "make-private":
        if (current?.kind !== "directory") return stale;
        fs.chmod(at, current.access.mode & ~0o077);
        return { kind: "done" };
      case "mkdir":
        return this.#makeDirectory(change, at, current);
      default:
        if (current !== undefined) return this.#occupied(change.path);
        fs.symlink(change.target, at);
        return this.#done(at, noStat);
    }
  }

  #put(change: Extract<Change, { kind: "put" }>, at: string, current: Inode | undefined): Outcome {
    const fs = this.#fs;
    const { path, temp, replaces, isExecutable } = change;
    if (replaces === undefined && current !== undefined) return this.#occupied(path);
    if (replaces !== undefined && !isSameStat(current, replaces.stat)) return stale;
    const built = fs.stat(temp);
    if (built === undefined || built.nlink > 1) return { kind: "no-download" };
    const bytes = change.wantsBytes ? new Uint8Array(built.size) : undefined;
    if (bytes !== undefined) fs.read(temp, 0, bytes);
    if (isExecutable !== undefined) {
      const former = current ? { access: current.access, at } : change.former;
      const allowed = this.#protect(change, built, parentOf(at), former);
      const mode = modeWith(this.#narrowed(change, allowed), isExecutable);
      if (former || change.restored || mode !== built.mode) fs.chmod(temp, mode);
    }
    attempt(() => fs.setMtime(temp, change.mtimeMs)); // some file systems lack the years before 1980
    const placed = fs.stat(temp)!;
    if (isInUse(fs, at, [current?.size, built.size])) return inUse;
    if (isSideFile(fs, path, temp)) return { ...inUse, reason: databaseReasons.openElsewhere };
    if (!(replaces ? this.#replace(temp, at, replaces) : this.#create(temp, at))) return stale;
    if (replaces && current!.nlink > 1) this.#links.detach(replaces.to);
    this.touched.add(parentOf(temp));
    return { ...this.#done(at, placed), ...(bytes && { bytes }) };
  }

  /** Gives a download its owner, group and ACL. Returns the mode that it may have. */
  #protect(
    { temp, isGuess, restored }: Extract<Change, { kind: "put" }>,
    built: Inode,
    parent: string,
    former: Former | undefined,
  ): number {
    const permissions = this.#permissions;
    let mode = 0o777;
    if (!former || isGuess)
      mode &= permissions.inherit(temp, built.access, parent, this.#parents.get(parent)!.access);
    if (former)
      mode &=
        permissions.succeed(temp, isGuess ? this.#fs.stat(temp)! : built, former) |
        (isGuess ? 0o700 : 0);
    return restored ? mode & permissions.limitOf(temp, restored) : mode;
  }

  #narrowed({ isPrivate, route }: Protection, mode: number): number {
    const allowed = isPrivate ? mode & 0o700 : mode;
    if (route === undefined) return allowed;
    const spell = (path: string): string | undefined => {
      const directory = this.#listings.open(path);
      return "at" in directory ? directory.at : undefined;
    };
    const leaves = route.leaves.map(({ access, at, heir }) => {
      return { access, at: at && spell(at), heir: heir && spell(heir) };
    });
    const enters = route.enters.flatMap((path) => spell(path) ?? []);
    return this.#permissions.follow({ leaves, enters }, allowed);
  }

  #makeDirectory(
    { path, former, isPrivate, leftover }: Extract<Change, { kind: "mkdir" }>,
    at: string,
    current: Inode | undefined,
  ): Outcome {
    if (current === undefined) {
      this.#fs.mkdir(at, isPrivate ? 0o700 : undefined);
      const old = former?.at === path ? { access: former.access } : former;
      if (old) attempt(() => this.#permissions.succeedDirectory(at, old));
    } else {
      if (leftover === undefined || !this.#isOtherSpelling(leftover, path))
        return this.#occupied(path);
      if (current.kind !== "directory") return stale;
      this.#fs.rename(this.#spell(leftover)!, at);
      this.#listings.changed(leftover, false);
    }
    return this.#done(at, noStat);
  }

  /** True if what `stat` finds at `to` is `from`. Inode numbers cannot tell, since those of NTFS get rounded. */
  #isOtherSpelling(from: string, to: string): boolean {
    if (!isCaseTwin(from, to)) return false;
    const listings = new Listings(this.#fs);
    return listings.find(to).kind === "absent" && "stat" in listings.find(from);
  }

  /** The path always has a whole file. With a link in history, even a write through an open descriptor is kept. */
  #replace(temp: string, at: string, { stat, to, isUnreadable }: Displaced): boolean {
    const fs = this.#fs;
    let isReplaced = false;
    try {
      if (!this.#tryLink(at, to) && !isUnreadable) {
        // history would mistake a partial file for a late write
        fs.copy(at, `${temp}-old`);
        fs.rename(`${temp}-old`, to);
      }
      if (!isSameFile(fs.stat(at), stat)) return false;
      fs.rename(temp, at);
      this.touched.add(parentOf(to));
      return (isReplaced = true);
    } finally {
      if (!isReplaced && fs.stat(to) !== undefined) fs.unlink(to);
    }
  }

  /** A link overwrites nothing, even if a file appears at this moment. */
  #create(temp: string, at: string): boolean {
    const fs = this.#fs;
    if (this.#tryLink(temp, at)) {
      attempt(() => fs.unlink(temp)); // otherwise it goes with the other leftovers
      return true;
    }
    if (fs.stat(at) !== undefined) return false;
    fs.rename(temp, at);
    return true;
  }

  #move(
    change: Extract<Change, { kind: "move" }>,
    at: string,
    current: Inode | undefined,
  ): Outcome {
    const fs = this.#fs;
    const from = this.#spell(change.from);
    const source = from === undefined ? undefined : fs.stat(from);
    if (from === undefined || !source || !isSameStat(source, change.stat)) return stale;
    const onlyCaseChanges = current?.nlink === 1 && this.#isOtherSpelling(change.from, change.path);
    if (current !== undefined && !onlyCaseChanges) return this.#occupied(change.path);
    if ([from, at].some((each) => isInUse(fs, each, [source.size]))) return inUse;
    const mode = this.#narrowed(change, source.mode);
    if (mode !== source.mode) fs.chmod(from, mode);
    if (!onlyCaseChanges && fs.stat(at) !== undefined) return stale;
    fs.rename(from, at);
    this.#listings.changed(change.from, false);
    this.touched.add(parentOf(from));
    return this.#done(at, change.stat);
  }

  #removeDirectory(at: string, current: Inode | undefined): Outcome {
    if (current?.kind !== "directory") return stale;
    const names = this.#fs.list(at);
    if (names.length > 0)
      return { kind: "not-empty", ...(names.includes(".git") && { hasRepository: true }) };
    this.#fs.rmdir(at);
    this.touched.delete(at);
    return { kind: "done" };
  }

  /** `stat` has found something that the planner did not know of. */
  #occupied(path: string): Outcome {
    if (new Listings(this.#fs).find(path).kind !== "absent") return stale;
    return { kind: "failed", reason: caseReason, cause: "caseTwin" };
  }

  /** False on file systems without hard links, among other causes. */
  #tryLink(from: string, to: string): boolean {
    return attempt(() => this.#fs.link(from, to));
  }

  /** Never throws, since the change has been made. */
  #done(at: string, expected: FileStat): Extract<Outcome, { kind: "done" }> {
    let found: Inode | undefined;
    attempt(() => (found = this.#fs.stat(at)));
    if (found) this.#permissions.onPlaced(found);
    const ino = expected.ino || (found?.ino ?? 0);
    return found !== undefined && isSameFile(found, expected)
      ? { kind: "done", stat: statOf(found) }
      : { kind: "done", stat: { ...statOf(expected), ino, access: found?.access }, isRacy: true };
  }
}

/** The paths whose ACLs a change may depend on. */
function predecessorsOf(change: Change): string[] {
  const former = change.kind === "put" && change.replaces ? { at: change.path } : change.former;
  return [former, change.restored, ...(change.route?.leaves ?? [])].flatMap(
    (each) => each?.at ?? [],
  );
}

/** Sets the execute bits wherever the read bits are set, or clears them. */
function modeWith(mode: number, isExecutable: boolean): number {
  if (((mode & 0o100) !== 0) === isExecutable) return mode;
  return isExecutable ? mode | ((mode & 0o444) >> 2) : mode & ~0o111;
}
