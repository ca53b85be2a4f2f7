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
  readonly #sent: string[] = [];

  /** Takes an ignored path. A `.git` that is a file belongs to a worktree or a submodule. With `isSent`, the folder has a live file at or below it. */
  add(path: string, isDirectory: boolean, isSent = false): void {
    if (nameOf(path).toLowerCase() === ".git") this.#repositories.push(path);
    else if (!isReserved(path) && !this.#litter.matches(path, isDirectory))
      (isSent ? this.#sent : this.#ignored).push(isDirectory ? `${path}/` : path);
  }

  get paths(): UncoveredPath[] {
    return [
      ...this.#repositories.toSorted().map((path) => ({ path, kind: "repository" as const })),
      ...this.#sent.toSorted().map((path) => ({ path, kind: "sent" as const })),
      ...this.#ignored.toSorted().map((path) => ({ path, kind: "ignored" as const })),
    ];
  }

  /** True if `text` does not name all of them. */
  get isCut(): boolean {
    const lists = [this.#repositories, this.#sent, this.#ignored];
    return lists.some(({ length }) => length > durabilityLimits.examplesMax);
  }

  /** Such as `.git, lib/.git (push your commits); .env, build/ (ignored)`. */
  get text(): string | undefined {
    const parts = [
      ...listOf(this.#repositories, "push your commits"),
      ...listOf(this.#sent, "no longer synchronized, but a version was sent"),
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
