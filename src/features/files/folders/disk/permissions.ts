/** Keeps changes from opening files to more local users. Access that cannot be carried over is narrowed. */
import { folderLimits } from "../limits.ts";
import { parentOf } from "../model/paths.ts";
import { type Access, attempt, type FileSystem, type Inode } from "./file-system.ts";

/** The access that a path had. `at` is where its inode may still be, with its ACL. */
export type Former = { readonly access: Access; readonly at?: string | undefined };

/** The directories that a renamed file leaves and enters. An `heir` is a new one that takes the place of one that it leaves. */
export type Route = {
  readonly leaves: readonly (Former & { readonly heir?: string | undefined })[];
  readonly enters: readonly string[];
};

/** A version in history. The rows of earlier releases have no `access`. */
export type Restored = { readonly access: Access | undefined; readonly at: string | undefined };

/** Setting an ACL changes the ctime. */
const stampOf = ({ dev, ino, ctimeMs }: Inode): string => `${dev} ${ino} ${ctimeMs}`;

const setgid = 0o2000;
const ownerOnly = (mode: number): number => mode & ~0o077;

/** Gives the group and others only what both had, for when it is unknown whom the group bits stood for. */
function withoutGroup(mode: number): number {
  const shared = mode & (mode >> 3) & 0o007;
  return ownerOnly(mode) | (shared << 3) | shared;
}

/** For one batch of changes. Paths are spelled as on the disk. */
export class Permissions {
  readonly #fs: FileSystem;
  readonly #likely: readonly string[];
  readonly #asked = new Set<string>();
  readonly #withAcl = new Set<number>();
  readonly #directories: readonly string[];
  readonly #defaults = new Map<string, string | undefined>();
  /** Downloads that got the ACL of their directory. */
  readonly #inherited = new Set<string>();
  /** The inodes of downloads that needed no ACL. */
  readonly #plain = new Set<number>();

  /** Asking for ACLs starts a program, so the first question covers all `likely` paths, or all `directories` of new files. */
  constructor(fs: FileSystem, likely: readonly string[], directories: readonly string[]) {
    this.#fs = fs;
    this.#likely = likely;
    this.#directories = directories;
  }

  /** Gives a download the group and ACL that it would have if it had been created in the directory. Returns the mode that it may have. */
  inherit(temp: string, built: Access, directory: string, parent: Access): number {
    const fs = this.#fs;
    const hasGroup =
      (parent.mode & setgid) === 0 || this.#own(temp, built, { ...built, gid: parent.gid });
    let { mode } = built;
    const [has, wanted] = [this.#defaultOf(parentOf(temp)), this.#defaultOf(directory)];
    if (wanted !== undefined && wanted !== has) {
      mode = fs.inheritAcl?.(directory, temp) ? fs.stat(temp)!.mode & 0o666 : ownerOnly(mode);
      this.#inherited.add(temp);
      fs.chmod(temp, built.mode); // as the caller knows it
    }
    return hasGroup ? mode : withoutGroup(mode);
  }

  /** The most that a download may have if it brings back this version. */
  limitOf(temp: string, { access: recorded, at }: Restored): number {
    this.#plain.clear(); // it may get an ACL after all
    const kept = at === undefined ? undefined : this.#fs.stat(at);
    const access = recorded ?? kept?.access;
    if (access === undefined) return 0o777;
    if (kept && this.#hasAcl(at!) && !this.#fs.copyAcl(at!, temp)) return 0o700;
    const hasGroup = this.#isSameGroup(this.#fs.stat(temp)?.access, access);
    return 0o700 | (hasGroup ? access.mode : withoutGroup(access.mode));
  }

  /** Saves the next update of this file from asking for its ACL, unless its ctime is too coarse to show a change. */
  onPlaced(file: Inode): void {
    const known = this.#fs.withoutAcl;
    if (!known || !this.#plain.has(file.ino) || file.ctimeMs % 1_000 === 0) return;
    if (known.size >= folderLimits.batchPaths) known.clear();
    known.add(stampOf(file));
  }

  /** Gives a download the owner, group and ACL of the file that it succeeds. Returns the mode that it may have. */
  succeed(temp: string, built: Inode, { access, at }: Former): number {
    const fs = this.#fs;
    const mode = access.mode & 0o777;
    const hasGroup = this.#own(temp, built.access, access);
    if (mode === ownerOnly(mode)) return mode;
    const found = at === undefined ? undefined : fs.stat(at);
    // the group bits of a file with an ACL are its mask, see acl(5)
    if (at === undefined || found?.access.mode !== access.mode) return withoutGroup(mode);
    // with such a mask, an ACL that the download has inherited grants no more than everybody has
    const isKnown = mode === withoutGroup(mode) && fs.withoutAcl?.delete(stampOf(found));
    const isPlain = isKnown || (!this.#hasAcl(at) && !this.#hasAcl(parentOf(temp)));
    if (isPlain && !this.#inherited.has(temp)) {
      this.#plain.add(built.ino);
      return hasGroup ? mode : withoutGroup(mode);
    }
    return hasGroup && fs.copyAcl(at, temp) ? mode : ownerOnly(mode);
  }

  /** Closes a new directory to all who could not use the one that it succeeds. */
  succeedDirectory(path: string, former: Former): void {
    const found = this.#fs.stat(path);
    if (found?.kind !== "directory") return;
    const access = this.#accessOf(former, [path]);
    const allowed = this.#own(path, found.access, access) ? access.mode : withoutGroup(access.mode);
    const mode = (found.access.mode & (allowed | 0o7700)) | (access.mode & 0o3000);
    if (mode !== found.access.mode) attempt(() => this.#fs.chmod(path, mode));
  }

  /** Prepares the directories that a file enters. Returns its mode, which must protect it if they do not. */
  follow({ leaves, enters }: Route, mode: number): number {
    for (const left of leaves) if (left.heir !== undefined) this.succeedDirectory(left.heir, left);
    const entered = enters.flatMap((path) => this.#fs.stat(path)?.access ?? []);
    const isProtected = leaves
      .map((left) => this.#accessOf(left, enters))
      .every(
        (left) => (left.mode & 0o011) === 0o011 || entered.some((to) => this.#isAsClosed(to, left)),
      );
    return isProtected ? mode : ownerOnly(mode);
  }

  /** A directory's ACL cannot be copied, so it counts as private, unless a successor seems to have inherited the same one. */
  #accessOf({ access, at }: Former, successors: readonly string[]): Access {
    const found = at === undefined ? undefined : this.#fs.stat(at);
    if (found?.kind !== "directory") return { ...access, mode: withoutGroup(access.mode) };
    const isAlike = (path: string): boolean =>
      this.#fs.stat(path)?.mode === found.mode && this.#hasAcl(path);
    if (!this.#hasAcl(at!) || successors.some(isAlike)) return found.access;
    return { ...found.access, mode: ownerOnly(found.access.mode) };
  }

  #isSameGroup(first: Access | undefined, second: Access): boolean {
    return first?.gid === second.gid && second.gid !== this.#fs.unknownGid;
  }

  /** True if whoever may enter the first directory may also enter the second. */
  #isAsClosed(first: Access, second: Access): boolean {
    const allowed = this.#isSameGroup(first, second) ? second.mode : withoutGroup(second.mode);
    return (first.mode & ~allowed & 0o011) === 0;
  }

  /** True if the path has the group afterwards. Only root can give it to another user. */
  #own(path: string, has: Access, { uid, gid }: Access): boolean {
    if (gid === this.#fs.unknownGid) return false;
    if (has.uid !== uid && attempt(() => this.#fs.chown(path, uid, gid))) return true;
    return has.gid === gid || attempt(() => this.#fs.chown(path, has.uid, gid));
  }

  #defaultOf(directory: string): string | undefined {
    const known = this.#defaults;
    if (!known.has(directory)) {
      const paths = known.size === 0 ? [directory, ...this.#directories] : [directory];
      const found = this.#fs.defaultAcls?.(paths) ?? [];
      // the others may be made later in the batch
      for (const [at, path] of paths.entries())
        if (at === 0 || found[at] !== undefined) known.set(path, found[at]);
    }
    return known.get(directory);
  }

  #hasAcl(path: string): boolean {
    if (!this.#asked.has(path)) {
      const paths = [...new Set([path, ...this.#likely])].filter((each) => !this.#asked.has(each));
      for (const ino of this.#fs.inodesWithAcl(paths)) this.#withAcl.add(ino);
      for (const each of paths) this.#asked.add(each);
    }
    return this.#withAcl.size > 0 && this.#withAcl.has(this.#fs.stat(path)?.ino ?? NaN);
  }
}
