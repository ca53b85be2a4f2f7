/** Past versions that the user has asked for. Each is put on the disk like a winner, and then published like an edit. */
import { type Content, directory, hasSameBytes, isSameContent } from "../model/content.ts";
import { parentOf } from "../model/paths.ts";
import type { Backlog } from "./backlog.ts";
import { isDamage } from "./deletions.ts";
import type { Task } from "./parts.ts";

type Wanted = { readonly content: Content; readonly mtimeMs: number | undefined };

/** The only content that a restore may replace at a path. `onChanged` is called if another is there, and the path is then left alone. */
export type Replaced = {
  readonly path: string;
  readonly content: Content;
  readonly onChanged: () => void;
};

export class Restores {
  readonly #backlog: Backlog;
  readonly #wanted = new Map<string, Wanted & { readonly replaced: Replaced | undefined }>();
  /** With the modification time that each was to get. */
  readonly #written = new Map<string, number | undefined>();

  constructor(backlog: Backlog) {
    this.#backlog = backlog;
  }

  has(path: string): boolean {
    return this.#wanted.has(path);
  }

  mtimeOf(path: string): number | undefined {
    return this.#wanted.get(path)?.mtimeMs;
  }

  /** True once the engine has put the version on the disk, even if the path then waits for confirmation. */
  isWritten(path: string): boolean {
    return this.#written.has(path);
  }

  onWritten(path: string, mtimeMs?: number): void {
    if (this.has(path)) this.#written.set(path, mtimeMs);
  }

  /** Also brings back the directories above. A file without a time gets the current one. Returns a function that gives up what is not restored yet. */
  add(
    versions: ReadonlyMap<string, Content>,
    mtimes?: ReadonlyMap<string, number>,
    replaced?: Replaced,
  ): () => void {
    const all = new Map(versions);
    for (const path of all.keys()) if (parentOf(path) !== "") all.set(parentOf(path), directory);
    for (const path of [...all.keys()].toSorted()) {
      this.#wanted.set(path, {
        content: all.get(path)!,
        mtimeMs: mtimes?.get(path),
        replaced: replaced?.path === path ? replaced : undefined,
      });
      this.#backlog.add(path);
    }
    return () => {
      for (const path of all.keys()) this.#written.delete(path);
      for (const path of all.keys()) if (this.#wanted.delete(path)) this.#backlog.add(path);
    };
  }

  override(task: Task): Task {
    const { path, seen, base, step } = task;
    const { content: winner, replaced } = this.#wanted.get(path) ?? {};
    if (winner === undefined) return task;
    if (isSameContent(seen.content, winner)) {
      this.#wanted.delete(path);
      const restoredMs = this.#written.get(path);
      return restoredMs === undefined ? task : { ...task, restoredMs };
    }
    const hasWork = seen.content.kind !== "deleted" && !isDamage(task);
    if (replaced !== undefined && hasWork && !hasSameBytes(seen.content, replaced.content)) {
      this.#wanted.delete(path);
      if (!this.#written.has(path)) replaced.onChanged();
      return task;
    }
    // A version that replaces one which this disk has never had would be published as its rival.
    if (step === "apply" && base === undefined && task.winner.kind === "file") return task;
    const isSaved = base !== undefined && isSameContent(seen.content, base.content);
    // a reader's edit goes to history, and so does a damaged file
    const mayReplace =
      seen.content.kind === "deleted" ||
      step === "withhold" ||
      isDamage(task) ||
      (isSaved && step !== "resolve");
    if (mayReplace) return { ...task, step: "apply", winner, isRestore: true };
    this.#backlog.add(path, 1_000);
    return task;
  }
}
