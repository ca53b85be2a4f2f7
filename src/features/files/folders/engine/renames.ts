/**
 * Guesses where a new path was renamed from, even if it was also edited. Other members limit its access to what they had there, so a
 * wrong guess errs on the closed side.
 */
import { posix } from "node:path";
import { folderLimits } from "../limits.ts";
import { isPrivate } from "../model/content.ts";
import { childOf, nameOf, parentOf } from "../model/paths.ts";
import type { Base } from "../store/folder-index.ts";
import { isDeletion } from "./deletions.ts";
import type { EngineDeps, Seen, Task } from "./parts.ts";

/** What may outlast a rename, the most telling first. */
function traitsOf(path: string, { content, stat }: Seen | Base): string[] {
  const { dir, base, name, ext } = posix.parse(path);
  const traits = [
    `inode ${stat?.ino}`,
    `name ${base}`,
    `stem ${dir}/${name}`,
    `type ${dir}/${ext}`,
  ];
  return traits.map((trait) => `${content.kind} ${trait}`);
}

export class Renames {
  readonly #deps: EngineDeps;
  /** Paths that have just vanished, by trait. */
  readonly #vanished = new Map<string, Set<string>>();
  #vanishedMs = 0;

  constructor(deps: EngineDeps) {
    this.#deps = deps;
  }

  /** Call it before a batch is published. */
  note(tasks: readonly Task[]): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#vanishedMs > folderLimits.restMsMax) this.#vanished.clear();
    for (const { path, base } of tasks.filter(isDeletion)) {
      this.#vanishedMs = nowMs;
      for (const trait of base ? traitsOf(path, base) : []) {
        const paths = this.#vanished.get(trait) ?? new Set();
        if (paths.size === folderLimits.formerPathsMax) paths.delete([...paths][0]!);
        this.#vanished.set(trait, paths.add(path));
      }
    }
  }

  /** The files with this inode that have just vanished. */
  vanishedWith(ino: number): Iterable<string> {
    return this.#vanished.get(`file inode ${ino}`) ?? [];
  }

  /** Includes the paths before earlier renames, for members that have missed those. `exact` finds an unchanged file. */
  formerPaths(task: Task, exact: () => string | undefined): string[] | undefined {
    if (task.base !== undefined || this.#vanished.size === 0) return undefined;
    const known = exact() ?? this.#inFormerParent(task.path);
    const paths = known === undefined ? this.#guess(task) : [known];
    const earlier = paths.flatMap((path) => this.#deps.index.lastAt(path)?.formerPaths ?? []);
    const all = [...new Set([...paths, ...earlier])].slice(0, folderLimits.formerPathsMax);
    return all.length > 0 ? all : undefined;
  }

  #inFormerParent(path: string): string | undefined {
    const parents = this.#deps.index.base(parentOf(path))?.formerPaths ?? [];
    return parents
      .map((each) => childOf(each, nameOf(path)))
      .find((each) => this.#deps.index.lastAt(each));
  }

  #guess({ path, seen }: Task): string[] {
    const alike = traitsOf(path, seen).flatMap((trait) => [...(this.#vanished.get(trait) ?? [])]);
    // a rename would have kept it private here too
    const wasPrivate = (other: string): boolean =>
      ((this.#deps.index.lastAt(other)?.stat?.access?.mode ?? 0o077) & 0o077) === 0;
    return alike.filter((other) => isPrivate(seen.content) || !wasPrivate(other));
  }
}
