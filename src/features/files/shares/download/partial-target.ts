/**
 * The directory in which a download grows until it is renamed to its target. It outlasts a failure, and the next download to that
 * target continues in it. There is no record of progress: anything may have changed it meanwhile, so nothing in it is trusted.
 *
 *  1. Only its owner can enter it, and one download uses it at a time.
 *  2. Entering a folder removes all but the folders and regular files that the DAG names, so nothing is written through a link.
 *  3. What the download has not claimed with `reuse` by its end is removed.
 */
import type { Stats } from "node:fs";
import { chmod, lstat, mkdir, readdir, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { encodeUtf8 } from "../../../../core/codec.ts";
import { raceSignal } from "../../../../core/concurrency.ts";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import { sha256 } from "../../../../core/identity.ts";
import { probeDisk } from "../../../../host/disk/disk-probe.ts";
import { unlessUnsupported } from "../../../../host/disk/disk-refusals.ts";
import { errnoOf } from "../../../../host/files.ts";
import { isOwnedByUser } from "../../../../host/platform/files/private-files.ts";
import { partialName } from "./partial-name.ts";

type Named = { readonly name: string };
type Entries = () => AsyncIterable<Named> | Iterable<Named>;

const contentName = "content";

/** The directories in use, by the inode of their parent and their name. Each promise resolves when that use has ended. */
const uses = new Map<string, Promise<void>>();

export class PartialTarget {
  readonly directory: string;
  /** The file or folder that becomes the target. */
  readonly path: string;
  /** Whether it holds anything that a later download could use. */
  hasContent = false;
  readonly #unclaimed = new Set<string>();
  readonly #release: () => void;

  private constructor(directory: string, release: () => void) {
    this.directory = directory;
    this.path = join(directory, contentName);
    this.#release = release;
  }

  /** Waits for an earlier download to the target, such as one that was just cancelled. Each writer, such as a node, has a directory of its own. */
  static async open(target: string, writer: string, signal: AbortSignal): Promise<PartialTarget> {
    const id = sha256(encodeUtf8(`${writer}/${basename(target)}`))
      .subarray(0, 6)
      .toHex();
    const { dev, ino } = await stat(dirname(target), { bigint: true });
    const key = `${dev}/${ino}/${id}`;
    for (let use = uses.get(key); use !== undefined; use = uses.get(key))
      await raceSignal(use, signal);
    const { promise, resolve } = Promise.withResolvers<void>();
    uses.set(key, promise);
    const partial = new PartialTarget(join(dirname(target), partialName(target, id)), () => {
      uses.delete(key);
      resolve();
    });
    try {
      await partial.#create();
      return partial;
    } catch (error) {
      partial.#release();
      throw error;
    }
  }

  /** True if an earlier download has left something at the path. */
  has(path: string): boolean {
    return this.#unclaimed.has(path);
  }

  /** Claims what an earlier download has left at the path. If `fits` refuses it, it is removed. */
  async reuse(path: string, fits: (found: Stats) => boolean): Promise<Stats | undefined> {
    if (!this.#unclaimed.delete(path)) return undefined;
    const found = await lstat(path);
    if (fits(found)) return found;
    await remove(path);
    return undefined;
  }

  async makeFolder(path: string, modeMax: number, entries: Entries): Promise<void> {
    const found = await this.reuse(path, (each) => each.isDirectory());
    if (found === undefined) return mkdir(path, modeMax);
    await adjustMode(path, found, (found.mode & modeMax) | 0o700);
    await this.#enter(path, entries);
  }

  async removeUnclaimed(): Promise<void> {
    for (const path of this.#unclaimed) await remove(path);
    this.#unclaimed.clear();
  }

  /** Removes the directory, unless it has content. */
  async close(): Promise<void> {
    try {
      if (!this.hasContent) await remove(this.directory);
    } finally {
      this.#release();
    }
  }

  async #create(): Promise<void> {
    const { directory } = this;
    try {
      return await mkdir(directory, 0o700);
    } catch (error) {
      if (errnoOf(error) !== "EEXIST") throw error;
    }
    const found = await lstat(directory);
    // Some mounts show one owner for all files, so that this user's own directories seem to be another's.
    const isOwn = isOwnedByUser(found.uid) || found.uid === probeDisk(dirname(directory))?.owner;
    if (!found.isDirectory() || !isOwn) {
      const message = `cannot continue in ${quotePath(directory)}: it is not a directory of this user`;
      throw new CoterieError("BAD_FILE", message, {
        hint: "remove it, or choose another path with -o",
      });
    }
    await adjustMode(directory, found, 0o700);
    await this.#enter(directory, () => [{ name: contentName }]);
    this.hasContent = this.has(this.path);
  }

  async #enter(folder: string, entries: Entries): Promise<void> {
    const named = new Set<string>();
    for await (const { name } of entries()) named.add(name);
    for (const entry of await readdir(folder, { withFileTypes: true, encoding: "buffer" })) {
      const name = entry.name.toString();
      const isNamed = named.has(name) && entry.name.equals(Buffer.from(name));
      if (isNamed && (entry.isFile() || entry.isDirectory()))
        this.#unclaimed.add(join(folder, name));
      else await remove(Buffer.concat([Buffer.from(`${folder}/`), entry.name]));
    }
  }
}

/** Sets the permissions, unless the file system has none, as FAT. */
export async function adjustMode(path: string, found: Stats, mode: number): Promise<void> {
  if ((found.mode & 0o777) === mode) return;
  const setgid = found.isDirectory() ? found.mode & 0o2000 : 0;
  await chmod(path, mode | setgid).catch(unlessUnsupported);
}

function remove(path: string | Buffer): Promise<void> {
  return rm(path, { recursive: true, force: true });
}
