/** What a survey finds in a folder that is never synchronized, and so may exist only here. */
import type { UncoveredPath } from "../../../../durability/data-set.ts";
import { durabilityLimits } from "../../../../durability/limits.ts";
import { defaultPatterns, Patterns } from "../model/ignore-rules.ts";
import { isReserved, nameOf } from "../model/paths.ts";

export class LeftOut {
  /** Nobody misses what systems and editors leave behind. */
  readonly #litter = new Patterns("", defaultPatterns);
  readonly #repositories: string[] = [];
  readonly #ignored: string[] = [];

  /** Takes an ignored path. A `.git` that is a file belongs to a worktree or a submodule. */
  add(path: string, isDirectory: boolean): void {
    if (nameOf(path).toLowerCase() === ".git") this.#repositories.push(path);
    else if (!isReserved(path) && !this.#litter.matches(path, isDirectory))
      this.#ignored.push(isDirectory ? `${path}/` : path);
  }

  get paths(): UncoveredPath[] {
    return [
      ...this.#repositories.toSorted().map((path) => ({ path, kind: "repository" as const })),
      ...this.#ignored.toSorted().map((path) => ({ path, kind: "ignored" as const })),
    ];
  }

  /** True if `text` does not name all of them. */
  get isCut(): boolean {
    return Math.max(this.#repositories.length, this.#ignored.length) > durabilityLimits.examplesMax;
  }

  /** Such as `.git, lib/.git (push your commits); .env, build/ (ignored)`. */
  get text(): string | undefined {
    const parts = [
      ...listOf(this.#repositories, "push your commits"),
      ...listOf(this.#ignored, "ignored"),
    ];
    return parts.join("; ") || undefined;
  }
}

function listOf(paths: readonly string[], note: string): string[] {
  if (paths.length === 0) return [];
  const shown = paths.slice(0, durabilityLimits.examplesMax).toSorted();
  const rest = paths.length - shown.length;
  return [`${shown.join(", ")}${rest > 0 ? ` and ${rest} more` : ""} (${note})`];
}
