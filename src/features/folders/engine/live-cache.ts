/**
 * The live versions of new files, between the examinations before and after their download. They may be outdated, as they may be after
 * any examination: the feed then drops them, and has the path examined again.
 */
import type { State } from "../../../state/state.ts";
import { folderLimits } from "../limits.ts";
import { parentOf } from "../model/paths.ts";
import { winnerOf } from "../model/planner.ts";
import { liveOf } from "../store/versions.ts";

type Live = ReturnType<typeof liveOf>;

export class LiveCache {
  readonly #state: State;
  readonly #kept = new Map<string, Live>();

  constructor(state: State) {
    this.#state = state;
  }

  /** `isNew`: the path has no base, and is not on the disk. */
  read(path: string, isNew: boolean): Live {
    const kept = this.#kept.get(path);
    if (this.#kept.delete(path) && isNew) return kept!;
    const live = liveOf(this.#state, path);
    const hasRoom = this.#kept.size < folderLimits.cachedPathsMax;
    if (isNew && hasRoom && winnerOf(live).kind === "file") this.#kept.set(path, live);
    return live;
  }

  onChanged(path: string): void {
    for (let at = path; at !== ""; at = parentOf(at)) this.#kept.delete(at);
  }

  clear(): void {
    this.#kept.clear();
  }
}
