/** Answers audits of shares. A copy counts only if every block is on disk and this node is not about to drop it. */
import type { CID } from "multiformats/cid";
import { raceSignal } from "../../../../core/concurrency.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { Store } from "../../../../core/ports.ts";
import { type Lack, nothing } from "../../../../durability/amount.ts";
import { encodeLack } from "../../../../durability/messages.ts";
import type { AllocationCandidates } from "./allocation.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import type { DropProof } from "./drop-copy.ts";
import { type HeldVersions, isHeld } from "./held-versions.ts";
import type { LocalCopies } from "./local-copies.ts";
import type { Replicator } from "./replicator.ts";
import type { ShareCatalog } from "../share-catalog.ts";
import { decodeQuestion, type Question } from "./share-questions.ts";
import type { ShareState } from "../share-state.ts";

export type ShareAnswersDeps = {
  readonly blocks: BlockStore;
  readonly store: Pick<Store, "flushed">;
  readonly shares: Pick<ShareState, "holders">;
  readonly held: HeldVersions;
  readonly catalog: ShareCatalog;
  readonly candidates: Pick<AllocationCandidates, "self">;
  readonly replicator: Pick<Replicator, "hurry" | "progressOf">;
  readonly local: LocalCopies;
  readonly proof: Pick<DropProof, "isDropping">;
  readonly onDamaged?: (root: CID) => void;
};

export class ShareAnswers {
  readonly #deps: ShareAnswersDeps;

  constructor(deps: ShareAnswersDeps) {
    this.#deps = deps;
  }

  async answer(question: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return encodeLack(await this.#lackOf(decodeQuestion(question), signal));
  }

  async #lackOf({ root, bytes, isUrgent }: Question, signal: AbortSignal): Promise<Lack> {
    const { blocks, catalog, local, replicator, store } = this.#deps;
    const cid = parseRootCid(root);
    const all = { items: 1, bytes };
    if (this.#stays(cid)) {
      const { damagedBlocks } = blocks;
      if (!(await raceSignal(local.isWhole(cid), signal))) {
        this.#deps.onDamaged?.(cid);
        return { ...all, reason: "its copy is damaged; run there: coterie share verify" };
      }
      await store.flushed();
      blocks.checkFiles();
      if (!this.#stays(cid)) return all;
      // A read may have found the root block damaged since the walk.
      const isStored =
        blocks.lengthOnDisk(cid) !== undefined || blocks.damagedBlocks > damagedBlocks;
      invariant(isStored && isHeld(blocks.root(cid)), "a confirmed share is retained and on disk");
      return nothing;
    }
    const [share, row] = [catalog.get(root), blocks.root(cid)];
    if (share === undefined) return all;
    // A surplus copy is reported while it awaits its proof or a job uses it, and `sync` must not wait for that.
    const isHere = isHeld(row) || row?.reasons.includes("used");
    if (isHere && catalog.isSurplus(root)) return { ...all, declined: 1 };
    if (isUrgent) replicator.hurry(root);
    const { fetchedBytes, obstacle } = replicator.progressOf(root);
    return { items: 1, bytes: Math.max(0, bytes - fetchedBytes), reason: obstacle };
  }

  #stays(cid: CID): boolean {
    const { blocks, catalog, held } = this.#deps;
    const [root, row] = [cid.toString(), blocks.root(cid)];
    if (row?.complete !== true) return false;
    if (row.reasons.includes("pinned")) return true;
    const isReplica = row.reasons.includes("shared") || row.reasons.includes("kept");
    if (!isReplica || this.#deps.proof.isDropping(root)) return false;
    if (catalog.get(root) !== undefined) return !catalog.isSurplus(root);
    // An earlier version stays until what replaces it is safe.
    return catalog.named(held.namesOf(root)).length > 0;
  }
}
