/** Releases the blocks of shares that were removed or replaced, unless another name needs the same root. */
import type { Clock } from "../../../../core/ports.ts";
import type { AllocationCandidates } from "./allocation.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import type { HeldVersions } from "./held-versions.ts";
import type { ShareState } from "../share-state.ts";

export type ShareCleanupDeps = {
  readonly blocks: Pick<BlockStore, "release" | "root">;
  readonly held: HeldVersions;
  readonly shares: ShareState;
  readonly candidates: Pick<AllocationCandidates, "self">;
  readonly clock: Clock;
};

export class ShareCleanup {
  readonly #deps: ShareCleanupDeps;
  readonly #roots = new Set<string>();
  #running: Promise<void> | undefined;

  constructor(deps: ShareCleanupDeps) {
    this.#deps = deps;
  }

  /**
   * Gives up the former versions of a name that this member has just removed or replaced. Resolves when they are released, or found
   * to be still in use.
   */
  async release(name: string, replaced: readonly { readonly root: string }[]): Promise<void> {
    const { held, shares } = this.#deps;
    for (const { root } of replaced) {
      if (shares.get(name).some((share) => share.root === root)) continue;
      held.remove(root, name);
      this.#roots.add(root);
    }
    if (this.#roots.size === 0) return;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** There may be many shares: one pass over them serves all waiting roots and yields to the event loop between pages. */
  async #run(): Promise<void> {
    const { shares, candidates, clock } = this.#deps;
    while (this.#roots.size > 0) {
      const uses = new Map([...this.#roots].map((root) => [root, { others: 0, own: 0 }]));
      this.#roots.clear();
      const startedMs = clock.wallMs();
      for (const page of shares.pages()) {
        for (const { root, owner } of page) {
          const count = uses.get(root);
          if (count !== undefined) count[owner === candidates.self ? "own" : "others"]++;
        }
        await clock.sleep(0);
      }
      for (const [root, { others, own }] of uses) {
        if (own === 0) await this.#release(root, others > 0, startedMs);
      }
    }
  }

  async #release(root: string, isSharedByOthers: boolean, startedMs: number): Promise<void> {
    const { blocks, held, shares } = this.#deps;
    const cid = parseRootCid(root);
    // it may have been shared again since, under a name that the pass had already read; if not, the replicator releases it
    const isUsedSince = (): boolean => (blocks.root(cid)?.usedAt ?? 0) >= startedMs;
    if (isUsedSince()) return;
    // Members count on this copy, so the replicator turns it into a replica.
    if (isSharedByOthers || held.has(root)) return;
    await shares.setHeld(root, false);
    if (isUsedSince() || held.has(root)) return;
    blocks.release(cid, "shared");
    blocks.release(cid, "kept");
  }
}
