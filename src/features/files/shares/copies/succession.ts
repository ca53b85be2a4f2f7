/**
 * Decides when a name stops needing an *earlier version*: a copy that this node had complete, and
 * that the name no longer refers to. That is so in these cases:
 *
 * 1. Each current version is proved to be intact, here or on other members (`drop-copy.ts`).
 * 2. This node has fetched the version that replaced it and found it intact, even if that is outdated
 *    by now. So versions do not pile up while updates come faster than their transfers.
 * 3. The share was removed.
 *
 * Until then the node reports the version, so that every member can name it and read it.
 */
import { createYielder } from "../../../../core/concurrency.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { AllocationCandidates } from "./allocation.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import type { DropProof } from "./drop-copy.ts";
import { type HeldVersions, isHeld, isRetained } from "./held-versions.ts";
import type { LocalCopies } from "./local-copies.ts";
import type { Share } from "../schemas.ts";
import type { ShareCatalog } from "../share-catalog.ts";
import type { EarlierCopy, ShareState } from "../share-state.ts";

export type SuccessionDeps = {
  readonly blocks: BlockStore;
  readonly shares: ShareState;
  readonly held: HeldVersions;
  readonly catalog: ShareCatalog;
  readonly local: LocalCopies;
  readonly proof: DropProof;
  readonly candidates: AllocationCandidates;
  readonly clock: Clock;
};

type Version = Pick<Share, "name" | "root">;

export class Succession {
  readonly #deps: SuccessionDeps;
  readonly #onDropped: () => void;
  /** The earlier versions that the last review kept. */
  #kept: readonly EarlierCopy[] = [];

  constructor(deps: SuccessionDeps, onDropped: () => void) {
    this.#deps = deps;
    this.#onDropped = onDropped;
  }

  /** Records a new name of a copy at once, since it may be replaced before the next scan. */
  onChange(name: string): void {
    const { held, shares } = this.#deps;
    for (const { root } of shares.get(name)) if (this.#isHere(root)) held.add(root, name);
  }

  /** Takes from each held root the names that no longer need it. `shared` has the current names of all roots. */
  async review(
    shared: ReadonlyMap<string, { readonly names: ReadonlySet<string> }>,
    signal: AbortSignal,
  ): Promise<void> {
    const { blocks, candidates, clock, held, shares } = this.#deps;
    const breathe = createYielder(clock);
    const kept: EarlierCopy[] = [];
    for (const [root, names] of held.all()) {
      for (const [name, storedAt] of names) {
        if (shared.get(root)?.names.has(name)) continue;
        const row = blocks.root(parseRootCid(root));
        if (!isRetained(row)) held.remove(root, name);
        else if (shares.get(name).length === 0 && shares.isRemoved(name)) held.remove(root, name);
        else kept.push({ name, root, bytes: row.bytes, storedAt, holder: candidates.self });
        await breathe();
        signal.throwIfAborted();
      }
    }
    this.#kept = kept.filter((version) => !this.#isCurrent(version));
    for (const version of this.#kept) {
      this.onChange(version.name);
      void this.#drop(version);
      await breathe();
    }
  }

  /** Makes this member's reports match the last review. A restored backup has reports without copies. */
  async report(): Promise<void> {
    const { candidates, shares } = this.#deps;
    const keyOf = ({ name, root }: Version): string => `${root} ${name}`;
    const kept = new Set(this.#kept.map(keyOf));
    for (const copy of shares.earlier()) {
      if (!this.#isHere(copy.root)) await shares.setHeld(copy.root, false);
      if (copy.holder === candidates.self && !kept.has(keyOf(copy)))
        await shares.setEarlier(copy, false);
    }
    for (const copy of this.#kept) {
      await shares.setHeld(copy.root, this.#isHere(copy.root));
      await shares.setEarlier(copy, true);
    }
  }

  /** The earlier versions on this node that this root alone replaces. */
  predecessorsOf(root: string, names: ReadonlySet<string>): Version[] {
    return this.#kept.filter(({ name }) => {
      const current = names.has(name) ? this.#deps.shares.get(name) : [];
      return current.length > 0 && current.every((share) => share.root === root);
    });
  }

  /** Gives up an earlier version for a root that was just fetched, unless it has been shared again meanwhile. */
  async replace(version: Version, root: string, signal: AbortSignal): Promise<void> {
    const { held, local } = this.#deps;
    const isIntact = await local.canReplace(parseRootCid(root), parseRootCid(version.root), signal);
    if (isIntact && this.#isHere(root) && !this.#isCurrent(version))
      held.remove(version.root, version.name);
  }

  async #drop({ name, root }: Version): Promise<void> {
    if (await this.#deps.proof.dropEarlier(root, name)) this.#onDropped();
  }

  #isCurrent({ name, root }: Version): boolean {
    return this.#deps.shares.get(name).some((share) => share.root === root);
  }

  #isHere(root: string): boolean {
    return isHeld(this.#deps.blocks.root(parseRootCid(root)));
  }
}
