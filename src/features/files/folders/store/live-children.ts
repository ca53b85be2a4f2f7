/** Finds out whether anything is live below a path. The deletions in a tree are read once, and not again for each directory above them. */
import { compareBytes, encodeUtf8 } from "../../../../core/codec.ts";
import type { State } from "../../../../state/state.ts";
import { folderLimits } from "../limits.ts";
import { parentOf } from "../model/paths.ts";
import type { Content } from "../model/content.ts";
import { contendersOf, winnerOf } from "../model/planner.ts";
import { liveVersions, pathsBelow } from "./versions.ts";

/** Finds a path's winner in slices, for requests that run beside the engine. */
export async function findWinner(
  state: State,
  path: string,
  breathe: () => Promise<void>,
): Promise<Content> {
  const own = winnerOf({ live: liveVersions(state, path), hasLiveChild: false });
  if (own.kind === "directory") return own;
  const hasLiveChild = await new LiveChildren(state).has(path, breathe);
  return winnerOf({ live: liveVersions(state, path), hasLiveChild });
}

/** Serves one search at a time. */
export class LiveChildren {
  readonly #state: State;
  /** By directory: the path up to which it has only deletions, unless one of those has changed after `#revision`. */
  readonly #deletedUpTo = new Map<string, string>();
  #revision = 0n;

  constructor(state: State) {
    this.#state = state;
  }

  async has(path: string, breathe: () => Promise<void>): Promise<boolean> {
    if (pathsBelow(this.#state, path).next().done) return false;
    await this.#forgetChanged(breathe);
    return this.#search(path, breathe);
  }

  clear(): void {
    this.#deletedUpTo.clear();
  }

  async #forgetChanged(breathe: () => Promise<void>): Promise<void> {
    while (this.#deletedUpTo.size > 0) {
      const changes = this.#state.changesAfter(this.#revision, folderLimits.batchPaths);
      for (const { keyRef, revision } of changes) {
        this.#onChanged(keyRef.key);
        this.#revision = revision;
      }
      if (this.#state.changesAfter(this.#revision, 1).length === 0) return;
      await breathe();
    }
    this.#revision = this.#state.revision();
  }

  #onChanged(path: string): void {
    for (let above = parentOf(path); above !== ""; above = parentOf(above)) {
      const last = this.#deletedUpTo.get(above);
      if (last !== undefined && compareBytes(encodeUtf8(path), encodeUtf8(last)) <= 0)
        this.#deletedUpTo.delete(above);
    }
  }

  async #search(directory: string, breathe: () => Promise<void>): Promise<boolean> {
    for (; ; await breathe()) {
      const [path] = pathsBelow(this.#state, directory, this.#deletedUpTo.get(directory));
      if (path === undefined) return false;
      const slash = path.indexOf("/", directory.length + 1);
      if (slash < 0) {
        if (contendersOf(liveVersions(this.#state, path)).length > 0) return true;
        this.#deletedUpTo.set(directory, path);
      } else {
        const child = path.slice(0, slash);
        if (await this.#search(child, breathe)) return true;
        this.#deletedUpTo.set(directory, this.#deletedUpTo.get(child) ?? path);
      }
    }
  }
}
