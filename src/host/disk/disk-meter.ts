/** Measures disk space as `du` does: allocated blocks, without following links, and a file with several names once. */
import type { BigIntStats } from "node:fs";
import { lstat, opendir, stat, statfs } from "node:fs/promises";
import { join, relative, sep } from "node:path";
import { errnoOf, fileProblem } from "../files.ts";

/** Files that are examined together. More would keep other users of the thread pool waiting. */
const filesAtOnce = 32;
const problemsMax = 20;
/** A larger one has many names, even if they are those of empty files. */
const emptyDirectoryBytesMax = 4_096;

/** A larger file is measured even if its size is known, since holes or other names would matter. */
export const knownBytesMax = 256 * 1024;
const usualBlockBytes = 4_096;

/** Returns a function that gives the size of a file in the directory, if that is known. */
export type KnownSizes = (directory: string) => Promise<(name: string) => number | undefined>;

/** Names may be any bytes, also such that are not UTF-8. As Latin-1, each byte is a character. */
const toLatin1 = (path: string): string => Buffer.from(path).toString("latin1");
const pathBytes = (latin1: string): Buffer => Buffer.from(latin1, "latin1");

/** Counts each byte once, so measure the parts of a directory first, and then the directory for the rest. */
export class DiskMeter {
  /** The first paths that could not be read, each with the reason. */
  readonly problems: string[] = [];
  readonly #signal: AbortSignal;
  readonly #measured = new Set<string>();
  readonly #linked = new Set<string>();

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** Returns the bytes at and below the paths, without earlier ones. A missing path has none. Rejects only if the signal aborts. */
  measure(...paths: readonly string[]): Promise<number> {
    return this.#measure(paths, undefined);
  }

  /** As `measure`, but rounds known small files up to whole blocks without looking at them. `sizesIn` gets paths relative to `top`. */
  async measureKnown(top: string, sizesIn: KnownSizes): Promise<number> {
    // The walk reports what is wrong with the directory.
    const blockBytes = await statfs(top).then(
      ({ bsize }) => bsize,
      () => 0,
    );
    // ZFS and network drives report their size of transfers, which says nothing about small files.
    if (blockBytes === 0 || blockBytes > usualBlockBytes) return this.measure(top);
    return this.#measure([top], async (directory) => {
      const sizeOf = await sizesIn(
        relative(top, pathBytes(directory).toString()).replaceAll(sep, "/"),
      );
      return (name) => {
        const size = sizeOf(pathBytes(name).toString()) ?? Infinity;
        return size > knownBytesMax ? undefined : Math.ceil(size / blockBytes) * blockBytes;
      };
    });
  }

  async #measure(paths: readonly string[], estimator: KnownSizes | undefined): Promise<number> {
    let bytes = 0;
    for (const top of paths.map((path) => toLatin1(join(path)))) {
      const directories: string[] = [];
      const ownBytes = await this.#sizeOf(top, directories, stat);
      const isDirectory = directories.length > 0;
      let below = 0;
      while (directories.length > 0)
        below += await this.#list(directories.pop()!, directories, estimator);
      // An empty directory is left to the one around it, since it would look like something to free.
      if (isDirectory && below === 0 && ownBytes <= emptyDirectoryBytesMax) continue;
      this.#measured.add(top);
      bytes += ownBytes + below;
    }
    return bytes;
  }

  async #list(
    directory: string,
    directories: string[],
    estimator: KnownSizes | undefined,
  ): Promise<number> {
    let bytes = 0;
    const batch: Promise<number>[] = [];
    const settle = async (): Promise<void> => {
      for (const size of await Promise.all(batch.splice(0))) bytes += size;
    };
    try {
      const estimate = await estimator?.(directory);
      for await (const { name } of await opendir(pathBytes(directory), { encoding: "latin1" })) {
        if (this.#signal.aborted) break;
        const known = estimate?.(name);
        if (known !== undefined) bytes += known;
        else batch.push(this.#sizeOf(join(directory, name), directories, lstat));
        if (batch.length === filesAtOnce) await settle();
      }
    } catch (error) {
      this.#report(directory, error);
    }
    await settle();
    this.#signal.throwIfAborted();
    return bytes;
  }

  /** Adds a directory to `directories`. */
  async #sizeOf(path: string, directories: string[], read: typeof stat): Promise<number> {
    if (this.#measured.has(path)) return 0;
    try {
      const found = await read(pathBytes(path), { bigint: true });
      if (found.isDirectory()) directories.push(path);
      else if (this.#isCounted(found)) return 0;
      return Number(found.blocks) * 512;
    } catch (error) {
      this.#report(path, error);
      return 0;
    }
  }

  #isCounted({ dev, ino, nlink }: BigIntStats): boolean {
    if (nlink < 2n) return false;
    const { size } = this.#linked;
    return this.#linked.add(`${dev}/${ino}`).size === size;
  }

  #report(path: string, error: unknown): void {
    if (errnoOf(error) === "ENOENT" || this.problems.length === problemsMax) return;
    this.problems.push(`${pathBytes(path).toString()}: ${fileProblem(error)}`);
  }
}
