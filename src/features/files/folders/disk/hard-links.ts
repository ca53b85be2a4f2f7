/** A displaced file may have another name, even outside the folder. What is written under that name is not the folder's business. */
import { childOf, ownDirectory } from "../model/paths.ts";
import { attempt, type FileSystem } from "./file-system.ts";

export const tempDirectory = `${ownDirectory}/tmp`;

/** For one request. */
export class HardLinks {
  readonly #fs: FileSystem;
  #downloads: Set<number | undefined> | undefined;

  constructor(fs: FileSystem) {
    this.#fs = fs;
  }

  /** The link that an interrupted download leaves behind does not count. */
  hasOtherName(path: string): boolean {
    const fs = this.#fs;
    const found = fs.stat(path);
    if (found?.kind !== "file" || found.nlink < 2) return false;
    const names = (): string[] => (fs.stat(tempDirectory) ? fs.list(tempDirectory) : []);
    this.#downloads ??= new Set(names().map((name) => fs.stat(childOf(tempDirectory, name))?.ino));
    return found.nlink > 2 || !this.#downloads.has(found.ino);
  }

  /** Replaces a file in history by a copy if it has another name. If that fails, history drops it once it changes. */
  detach(path: string): void {
    const copy = childOf(tempDirectory, "detached");
    attempt(() => {
      if (!this.hasOtherName(path)) return;
      this.#fs.copy(path, copy);
      this.#fs.rename(copy, path);
    });
  }
}
