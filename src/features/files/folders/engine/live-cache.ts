/**
 * The live versions of new files, between the examinations before and after their download. They may be outdated, as they may be after
 * any examination: the feed then drops them, and has the path examined again.
 */
import type { State } from "../../../../state/state.ts";
import { folderLimits } from "../limits.ts";
import { parentOf } from "../model/paths.ts";
import { winnerOf } from "../model/planner.ts";
import { LiveChildren } from "../store/live-children.ts";
import { type liveOf, liveVersions } from "../store/versions.ts";

type Live = ReturnType<typeof liveOf>;

export class LiveCache {
  readonly #state: State;
  readonly #children: LiveChildren;
  readonly #kept = new Map<string, Live>();

  constructor(state: State) {
    this.#state = state;
    this.#children = new LiveChildren(state);
  }

  /** `isNew`: the path has no base, and is not on the disk. */
  async read(path: string, isNew: boolean, breathe: () => Promise<void>): Promise<Live> {
    const kept = this.#kept.get(path);
    if (this.#kept.delete(path) && isNew) return kept!;
    const versions = liveVersions(this.#state, path);
    const isDirectory = versions.some(({ content }) => content.kind === "directory");
    const hasLiveChild = !isDirectory && (await this.#children.has(path, breathe));
    const live = { live: versions, hasLiveChild };
    const hasRoom = this.#kept.size < folderLimits.cachedPathsMax;
    if (isNew && hasRoom && winnerOf(live).kind === "file") this.#kept.set(path, live);
    return live;
  }

  onChanged(path: string): void {
    for (let at = path; at !== ""; at = parentOf(at)) this.#kept.delete(at);
  }

  clear(): void {
    this.#kept.clear();
    this.#children.clear();
  }
}
