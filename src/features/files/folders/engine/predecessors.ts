/** Finds what a new file or directory takes the place of on this disk, since it must not be open to more users than that was. */
import { createYielder } from "../../../../core/concurrency.ts";
import type { Former, Route } from "../disk/permissions.ts";
import { isCaseTwin, type Protection } from "../disk/changes.ts";
import { type FileContent, hasSameBytes } from "../model/content.ts";
import { parentOf } from "../model/paths.ts";
import { winnerOf } from "../model/planner.ts";
import type { LiveCache } from "./live-cache.ts";
import type { EngineDeps, Task } from "./parts.ts";

type PredecessorDeps = EngineDeps & { readonly liveCache: LiveCache };

/** Stands for a directory whose access was never recorded. `chown` leaves an id of -1 as it is. */
const closed = { mode: 0o700, uid: -1, gid: -1 };

const openness = ({ access }: Former): number => access.mode & 0o077;

/** The directories above a path that are not above the other, the nearest first. */
function onlyAbove(path: string, other: string): string[] {
  const parent = parentOf(path);
  return parent === "" || other.startsWith(`${parent}/`)
    ? []
    : [parent, ...onlyAbove(parent, other)];
}

export class Predecessors {
  readonly #deps: PredecessorDeps;
  /** Losers of conflicts, until the winner is at their path. */
  readonly #movedAside = new Map<string, Former>();

  constructor(deps: PredecessorDeps) {
    this.#deps = deps;
  }

  onMovedAside({ path, seen }: Task, at: string): void {
    const access = seen.stat?.access;
    if (access && seen.content.kind === "file") this.#movedAside.set(path, { access, at });
  }

  forget(path: string): void {
    this.#movedAside.delete(path);
  }

  /** The last file or directory at the path. */
  at({ path, base }: Pick<Task, "path" | "base">, kind: "file" | "directory"): Former | undefined {
    if (kind === "file" && this.#movedAside.has(path)) return this.#movedAside.get(path);
    const fits = (each: Task["base"]): boolean =>
      each?.content.kind === kind && each.stat?.access !== undefined;
    if (fits(base)) return { access: base!.stat!.access!, at: path };
    const history = this.#deps.index.history(path);
    const past = history.findLast(fits);
    return past && { access: past.stat!.access!, at: past.file };
  }

  /** For a rename whose two halves are applied apart: the deleted file that had this content. */
  async renamedTo(
    to: string,
    { hash }: FileContent,
  ): Promise<{ former: Former; route: Route } | undefined> {
    const { index } = this.#deps;
    const path = await this.#firstDeleted(index.blocks.find(hash).map((holder) => holder.path));
    if (path === undefined) return undefined;
    const former = this.at({ path, base: index.base(path) }, "file");
    return former && { former, route: this.route(path, to) };
  }

  /** For a rename that content does not reveal: the most closed of the paths that its author names, unless the `last` at its own path was as closed. */
  guessed({ path: to, live }: Task, kind: "file" | "directory", last?: Former): Protection {
    const paths = live.flatMap(({ formerPaths = [] }) => formerPaths);
    const found = paths.flatMap((path) => {
      const former = this.at({ path, base: this.#deps.index.base(path) }, kind);
      return former ? { former, ...this.route(path, to) } : [];
    });
    const [former] = found.map((each) => each.former).toSorted((a, b) => openness(a) - openness(b));
    if (!former || (last && openness(last) <= openness(former))) return {};
    const leaves = found.flatMap((each) => each.leaves);
    const enters = found.flatMap((each) => each.enters);
    return { former, route: { leaves, enters }, isGuess: true };
  }

  /** The version that a restore brings back, which may have been more closed than the last one. */
  restored({ path, winner }: Task): Protection["restored"] {
    const history = this.#deps.index.history(path);
    const past = history.findLast(({ content, stat }) => stat && hasSameBytes(content, winner));
    return past && { access: past.stat!.access, at: past.file };
  }

  route(from: string, to: string): Route {
    const { index, self } = this.#deps;
    const enters = onlyAbove(to, from);
    const leaves = onlyAbove(from, to).map((path, depth) => {
      const { access = closed } = this.at({ path, base: index.base(path) }, "directory") ?? {};
      const heir = enters[depth];
      const isNew =
        heir !== undefined && index.base(heir)?.author !== self && !this.#holdsFiles(heir);
      return { access, at: path, ...(isNew && { heir }) };
    });
    return { leaves, enters };
  }

  /** A deleted directory whose name differs only in case, and which has stayed for its ignored files. */
  leftoverAt(path: string): Promise<string | undefined> {
    const twins: string[] = [];
    for (const [other, { content }] of this.#deps.index.children(parentOf(path))) {
      const isTwin = content.kind === "directory" && isCaseTwin(other, path);
      if (isTwin && !this.#holdsFiles(other)) twins.push(other);
    }
    return this.#firstDeleted(twins);
  }

  async #firstDeleted(paths: readonly string[]): Promise<string | undefined> {
    const { clock, liveCache } = this.#deps;
    const breathe = createYielder(clock);
    for (const path of paths)
      if (winnerOf(await liveCache.read(path, false, breathe)).kind === "deleted") return path;
    return undefined;
  }

  #holdsFiles(directory: string): boolean {
    for (const [path, { content }] of this.#deps.index.children(directory)) {
      if (content.kind !== "directory" || this.#holdsFiles(path)) return true;
    }
    return false;
  }
}
