/**
 * A file system in memory, with the rules of one platform. Changes of directories reach the disk in order, and the bytes of a file only
 * when it is flushed; a power cut takes back any part of the rest.
 */
import {
  type FileStat,
  type FileSystem,
  type Inode,
  isSameStat,
} from "../../src/features/files/folders/disk/file-system.ts";
import { childOf, nameOf, parentOf } from "../../src/features/files/folders/model/paths.ts";
import { unlessFailing } from "../../src/host/files.ts";
import type { Prng } from "../engine/prng.ts";

export const platforms = {
  linux: { foldsNames: false, hasLinks: true, hasModes: true, tickMs: 4, isWindows: false },
  macos: { foldsNames: true, hasLinks: true, hasModes: true, tickMs: 1, isWindows: false },
  windows: { foldsNames: true, hasLinks: true, hasModes: false, tickMs: 16, isWindows: true },
  fat: { foldsNames: true, hasLinks: false, hasModes: false, tickMs: 2_000, isWindows: false },
} as const;
export type Platform = keyof typeof platforms;

/** `data` has one character for each byte, or a link's target. */
export type SimInode = {
  readonly kind: "file" | "directory" | "link";
  readonly ino: number;
  readonly children: Map<string, SimInode>;
  data: string;
  flushed: string;
  mode: number;
  nlink: number;
  mtimeMs: number;
  ctimeMs: number;
};

export function fail(code: string): never {
  throw Object.assign(new Error(code), { code });
}

export class SimFiles implements FileSystem {
  readonly rules: (typeof platforms)[Platform];
  readonly isWindows: boolean;
  /** What the folder's path leads to. */
  root: SimInode;
  /** Counts all changes. */
  changes = 0;
  /** Counts the flushes of the whole file system. */
  flushesOfAll = 0;
  /** What a name adds to the size of its directory. The engine avoids listing large ones. */
  bytesPerName = 32;
  /** What the disk reports as free, in bytes. */
  free = 2 ** 40;
  onChange: (path: string, isNew: boolean) => void = () => undefined;
  readonly #wallMs: () => number;
  #unflushed: { readonly directories: readonly SimInode[]; undo(): void }[] = [];
  /** The files with a page that a mapping can write without a fault. */
  readonly #dirty = new WeakSet<SimInode>();
  readonly #platform: Platform;
  #unmounted: SimInode | undefined;
  #inodes = 0;
  /** The latest time of any change. */
  #latestMs = 0;

  constructor(platform: Platform, wallMs: () => number) {
    this.#platform = platform;
    this.rules = platforms[platform];
    this.isWindows = this.rules.isWindows;
    this.#wallMs = wallMs;
    this.root = this.create("directory");
  }

  /** The directory with the user's files, also while `root` is an empty mount point. */
  get volume(): SimInode {
    return this.#unmounted ?? this.root;
  }

  get isMounted(): boolean {
    return this.#unmounted === undefined;
  }

  unmount(): void {
    this.flushDirectories();
    this.#unmounted = this.volume;
    this.root = this.create("directory");
  }

  mount(): void {
    this.root = this.volume;
    this.#unmounted = undefined;
  }

  create(kind: SimInode["kind"], data = ""): SimInode {
    const times = { mtimeMs: this.#now(), ctimeMs: this.#now() };
    const mode = kind === "directory" ? 0o755 : 0o644;
    const inode = { kind, ino: ++this.#inodes, data, flushed: data, mode, nlink: 0 };
    return { ...inode, ...times, children: new Map() };
  }

  find(path: string): SimInode | undefined {
    if (path === "") return this.root;
    const parent = this.find(parentOf(path));
    if (parent?.kind === "link") fail("ELOOP");
    return parent?.children.get(this.#spelling(parent, nameOf(path)));
  }

  *walk(path = "", inode = this.root): Generator<[string, SimInode]> {
    for (const [name, child] of inode.children) {
      yield [childOf(path, name), child];
      yield* this.walk(childOf(path, name), child);
    }
  }

  /** A copy of the tree, as a backup has it. */
  clone(inode = this.root): SimInode {
    const children = new Map(
      Array.from(inode.children, ([name, child]) => [name, this.clone(child)]),
    );
    return { ...inode, ino: ++this.#inodes, nlink: 1, flushed: inode.data, children };
  }

  list(path: string): string[] {
    return [...this.#get(path, "directory").children.keys()];
  }

  stat(path: string): Inode | undefined {
    const inode = this.find(path);
    if (inode === undefined) return undefined;
    const { kind, ino, data, mode, nlink, mtimeMs, ctimeMs } = inode;
    const access = { mode, uid: 1, gid: 1 };
    const size = data.length + (this.isWindows ? 0 : inode.children.size * this.bytesPerName);
    return { kind, ino, size, mode, access, nlink, mtimeMs, ctimeMs, dev: 1 };
  }

  /** A machine passes its `fs`, which can fail or crash at each `stat`. */
  comparer(directory: string, fs: FileSystem = this): (name: string, known: FileStat) => boolean {
    return (name, known) => {
      const found = unlessFailing(() => fs.stat(childOf(directory, name)));
      return found?.kind === "file" && isSameStat(known, found);
    };
  }

  /** FAT is mounted on Linux, which repeats the name that it is given. */
  realName(path: string): string | undefined {
    if (this.#get(path).kind === "link") return undefined;
    if (this.#platform === "fat") return nameOf(path);
    return this.#spelling(this.#get(parentOf(path)), nameOf(path));
  }

  read(path: string, offset: number, into: Uint8Array): number {
    const part = this.#get(path, "file").data.slice(offset, offset + into.length);
    into.set(Buffer.from(part, "latin1"));
    return part.length;
  }

  write(path: string, offset: number, bytes: Uint8Array): void {
    if (this.find(path) === undefined) this.#add(path, this.create("file"));
    const inode = this.#get(path, "file");
    const before = inode.data.slice(0, offset).padEnd(offset, "\0");
    const text = Buffer.from(bytes).toString("latin1");
    this.setData(inode, before + text + inode.data.slice(offset + bytes.length), path);
  }

  /** As through an open descriptor. */
  setData(inode: SimInode, data: string, path: string): void {
    // a known limit: after the clock was set back, a write at the very time of the previous one may change no stat data
    const repeatsTime = inode.mtimeMs === this.#now() && this.#wallMs() < this.#latestMs;
    Object.assign(inode, { data, mtimeMs: this.#now() + (repeatsTime ? this.rules.tickMs : 0) });
    this.#touch(inode, path, false);
  }

  /**
   * Writes as through a mapping, without a notification. As on ext4, Linux changes the times at the
   * first write after a flush. As on tmpfs, the other platforms never do.
   */
  writeMapped(inode: SimInode, data: string): void {
    if (this.showsWritesAfterFlush() && !this.#dirty.has(inode)) {
      inode.mtimeMs = this.#now();
      inode.ctimeMs = this.#now();
    }
    this.#dirty.add(inode);
    inode.data = data;
    inode.flushed = data;
    this.flushDirectories();
  }

  showsWritesAfterFlush(): boolean {
    return this.#platform === "linux";
  }

  /** True if the file's bytes are on the disk, and its next write will change its times. */
  isClean(inode: SimInode): boolean {
    return this.showsWritesAfterFlush() && !this.#dirty.has(inode) && inode.data === inode.flushed;
  }

  readLink(path: string): string {
    return this.#get(path, "link").data;
  }

  symlink(target: string, path: string): void {
    if (!this.rules.hasModes) fail("EPERM");
    this.#add(path, this.create("link", target));
  }

  link(from: string, to: string): void {
    if (!this.rules.hasLinks) fail("EPERM");
    this.#add(to, this.#get(from));
  }

  copy(from: string, to: string): void {
    this.#log(to, this.create("file", this.#get(from, "file").data));
  }

  rename(from: string, to: string): void {
    const [inode, old] = [this.#get(from), this.find(to)];
    const directories = [from, to].map((path) => this.#get(parentOf(path), "directory"));
    if (old?.kind === "directory" && old !== inode) fail("EISDIR");
    if (old !== undefined && inode.kind === "directory" && old !== inode) fail("ENOTDIR");
    const undos = [this.#set(from, undefined), this.#set(to, inode)];
    this.#unflushed.push({ directories, undo: () => undos.toReversed().forEach((undo) => undo()) });
  }

  unlink(path: string): void {
    if (this.#get(path).kind === "directory") fail("EISDIR");
    this.#log(path, undefined);
  }

  mkdir(path: string, mode = 0o755): void {
    this.#add(path, { ...this.create("directory"), mode });
  }

  rmdir(path: string): void {
    if (this.list(path).length > 0) fail("ENOTEMPTY");
    this.#log(path, undefined);
  }

  chmod(path: string, mode: number): void {
    const inode = this.#get(path);
    if (this.rules.hasModes) inode.mode = mode;
    this.#touch(inode, path, false);
  }

  /** There is one user, and there are no ACLs. */
  chown(): void {
    fail("EPERM");
  }

  inodesWithAcl(): number[] {
    return [];
  }

  copyAcl(): boolean {
    return false;
  }

  setMtime(path: string, mtimeMs: number): void {
    const inode = this.#get(path);
    inode.mtimeMs = this.rules.tickMs > 1_000 ? this.#now(mtimeMs) : Math.floor(mtimeMs);
    // Node reports any change of a directory as a rename.
    this.#touch(inode, path, inode.kind === "directory");
  }

  freeBytes(): number {
    return this.free;
  }

  flush(path: string, isFile: boolean): void {
    const inode = this.find(path);
    if (inode === undefined) return isFile ? fail("ENOENT") : undefined;
    this.#dirty.delete(inode);
    inode.flushed = inode.data;
    const last = this.#unflushed.findLastIndex(({ directories }) => directories.includes(inode));
    this.#unflushed.splice(0, last + 1);
  }

  flushAll(): void {
    if (!this.isMounted) fail("ENOENT");
    for (const [path] of this.walk()) this.flush(path, false);
    this.flushDirectories();
    this.flushesOfAll++;
  }

  flushDirectories(): void {
    this.#unflushed = [];
  }

  /** The files that the worst power cut would leave. It changes nothing. */
  survivors(): [path: string, data: string][] {
    const touched = new Set(this.#unflushed.flatMap(({ directories }) => directories));
    const listings = Array.from(touched, ({ children }) => [children, [...children]] as const);
    for (const { undo } of this.#unflushed.toReversed()) undo();
    const files = Array.from(
      this.walk("", this.volume),
      ([path, { flushed }]): [string, string] => [path, flushed],
    );
    for (const [children, entries] of listings) {
      for (const inode of children.values()) inode.nlink--;
      children.clear();
      for (const [name, inode] of entries)
        children.set(name, Object.assign(inode, { nlink: inode.nlink + 1 }));
    }
    return files;
  }

  powerCut(prng: Prng): void {
    const lost = this.#unflushed.slice(prng.below(this.#unflushed.length + 1));
    for (const { undo } of lost.toReversed()) undo();
    this.#unflushed = [];
    for (const [, inode] of this.walk()) {
      if (inode.data === inode.flushed) continue;
      // An append does not endanger the bytes that were flushed before it.
      const safe = inode.data.startsWith(inode.flushed) ? inode.flushed.length : 0;
      const length = Math.max(safe, prng.below(inode.data.length + 1));
      inode.data = inode.flushed = inode.data.slice(0, length);
    }
  }

  /** Fine clocks never give a whole second, as in nearly all real times. */
  #now(wallMs = this.#wallMs()): number {
    const { tickMs } = this.rules;
    return Math.floor(wallMs / tickMs) * tickMs + (tickMs > 1_000 ? 0 : 0.25);
  }

  #spelling({ children }: SimInode, name: string): string {
    if (!this.rules.foldsNames || children.has(name)) return name;
    const fold = (text: string): string => text.normalize().toLowerCase();
    return children.keys().find((each) => fold(each) === fold(name)) ?? name;
  }

  #get(path: string, kind?: SimInode["kind"]): SimInode {
    const inode = this.find(path) ?? fail("ENOENT");
    return kind === undefined || inode.kind === kind ? inode : fail("EINVAL");
  }

  #add(path: string, inode: SimInode): void {
    if (this.find(path) !== undefined) fail("EEXIST");
    this.#log(path, inode);
  }

  #log(path: string, inode: SimInode | undefined): void {
    const directories = [this.#get(parentOf(path), "directory")];
    this.#unflushed.push({ directories, undo: this.#set(path, inode) });
  }

  /** Returns what undoes it. */
  #set(path: string, inode: SimInode | undefined): () => void {
    const parent = this.#get(parentOf(path), "directory");
    const put = (name: string, next: SimInode | undefined): void => {
      const spelled = this.#spelling(parent, name);
      const old = parent.children.get(spelled);
      if (old !== undefined) old.nlink--;
      parent.children.delete(spelled);
      if (next !== undefined)
        parent.children.set(name, Object.assign(next, { nlink: next.nlink + 1 }));
    };
    const name = this.#spelling(parent, nameOf(path));
    const before = parent.children.get(name);
    put(nameOf(path), inode);
    this.#touch(inode ?? before!, path, true);
    return () => put(name, before);
  }

  #touch(inode: SimInode, path: string, isNew: boolean): void {
    inode.ctimeMs = this.#now();
    this.#latestMs = Math.max(this.#latestMs, this.#wallMs());
    this.changes++;
    this.onChange(path, isNew);
  }
}
