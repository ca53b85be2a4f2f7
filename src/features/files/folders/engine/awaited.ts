/** The local changes that a scan for an audit has found, until the index has them. */
import { absent, isSameContent } from "../model/content.ts";
import type { Base, FolderIndex } from "../store/folder-index.ts";
import type { Task } from "./parts.ts";

export type Wait = {
  /** True once an examination that began after the scan is over. */
  isExamined: boolean;
  /** True once a base has had what such an examination found, which was the file with inode `ino`. */
  isRecorded: boolean;
  ino?: number | undefined;
  /** How often the file changed while it was read. */
  tornReads: number;
};

export class Awaited {
  readonly paths = new Map<string, Wait>();
  readonly #index: FolderIndex;

  constructor(index: FolderIndex) {
    this.#index = index;
  }

  add(path: string): Wait {
    const wait = { isExamined: false, isRecorded: false, tornReads: 0 };
    this.paths.set(path, wait);
    return wait;
  }

  /** For a path that is ignored. */
  dismiss(path: string): void {
    const wait = this.paths.get(path);
    if (wait !== undefined) wait.isRecorded = true;
    this.paths.delete(path);
  }

  onTornRead(path: string): void {
    const wait = this.paths.get(path);
    if (wait !== undefined) wait.tornReads++;
  }

  /** Call it before the paths are looked at, and its result after their steps. */
  begin(paths: readonly string[]): (tasks: readonly Task[]) => void {
    const waits = new Map(paths.map((path) => [path, this.paths.get(path)]));
    return (tasks) => {
      for (const wait of waits.values()) if (wait !== undefined) wait.isExamined = true;
      for (const { path, seen, base } of tasks) {
        const wait = waits.get(path);
        if (wait === undefined || seen.predatesWait) continue;
        const isSeen = (each: Base | undefined): boolean =>
          (each === undefined || each.stat !== undefined) &&
          isSameContent(each?.content ?? absent, seen.content);
        if (!isSeen(base) && !isSeen(this.#index.base(path))) continue;
        [wait.isRecorded, wait.ino] = [true, seen.stat?.ino];
        if (this.paths.get(path) === wait) this.paths.delete(path);
      }
    };
  }
}
