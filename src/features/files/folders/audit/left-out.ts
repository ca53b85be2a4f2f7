/** What a survey finds in a folder that is never synchronized, and so may exist only here. */
import type { UncoveredPath } from "../../../../durability/data-set.ts";
import { durabilityLimits } from "../../../../durability/limits.ts";
import { defaultPatterns, Patterns } from "../model/ignore-rules.ts";
import { isReserved, nameOf } from "../model/paths.ts";

type Kind = UncoveredPath["kind"];

/** In the order in which they are listed. */
const notes: Record<Kind, string> = {
  repository: "push your commits",
  sent: "no longer synchronized, but a version was sent",
  withdrawn: "ignored, and withdrawn after it was sent",
  ignored: "ignored",
};

export class LeftOut {
  /** Nobody misses what systems and editors leave behind. */
  readonly #litter = new Patterns("", defaultPatterns);
  readonly #lists = new Map<Kind, string[]>(Object.keys(notes).map((kind) => [kind as Kind, []]));

  /** Takes an ignored path. A `.git` that is a file belongs to a worktree or a submodule. */
  add(path: string, isDirectory: boolean, kind: Kind = "ignored"): void {
    if (nameOf(path).toLowerCase() === ".git") this.#lists.get("repository")!.push(path);
    else if (!isReserved(path) && !this.#litter.matches(path, isDirectory))
      this.#lists.get(kind)!.push(isDirectory ? `${path}/` : path);
  }

  get paths(): UncoveredPath[] {
    return [...this.#lists].flatMap(([kind, paths]) =>
      paths.toSorted().map((path) => ({ path, kind })),
    );
  }

  /** True if `text` does not name all of them. */
  get isCut(): boolean {
    return this.#lists.values().some(({ length }) => length > durabilityLimits.examplesMax);
  }

  /** Such as `.git, lib/.git (push your commits); .env, build/ (ignored)`. */
  get text(): string | undefined {
    const parts = [...this.#lists].flatMap(([kind, paths]) => listOf(paths, notes[kind]));
    return parts.join("; ") || undefined;
  }
}

function listOf(paths: readonly string[], note: string): string[] {
  if (paths.length === 0) return [];
  const shown = paths.slice(0, durabilityLimits.examplesMax).toSorted();
  const rest = paths.length - shown.length;
  return [`${shown.join(", ")}${rest > 0 ? ` and ${rest} more` : ""} (${note})`];
}
