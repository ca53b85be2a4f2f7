/** Answers audits of shares. A copy counts only if every block is on disk and this node is not about to drop it. */
import type { CID } from "multiformats/cid";
import QuickLRU from "quick-lru";
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../../core/codec.ts";
import { raceSignal } from "../../core/concurrency.ts";
import type { Clock, Store } from "../../core/ports.ts";
import { type Lack, nothing } from "../../durability/amount.ts";
import { encodeLack } from "../../durability/messages.ts";
import { type AllocationCandidates, allocationOf } from "./allocation.ts";
import type { BlockStore } from "./blocks/block-store.ts";
import { isCid, parseRootCid } from "./blocks/cid.ts";
import type { HeldVersions } from "./held-versions.ts";
import { fileLimits } from "./limits.ts";
import type { Replicator } from "./replicator.ts";
import type { ShareCatalog } from "./share-catalog.ts";
import type { ShareState } from "./shares.ts";
import { isWholeOnDisk } from "./whole-on-disk.ts";

export type ShareAnswersDeps = {
  readonly blocks: BlockStore;
  readonly store: Pick<Store, "flushed">;
  readonly shares: Pick<ShareState, "holders">;
  readonly held: HeldVersions;
  readonly catalog: ShareCatalog;
  readonly candidates: Pick<AllocationCandidates, "self">;
  readonly replicator: Pick<Replicator, "hurry" | "progressOf">;
  readonly clock: Clock;
  readonly isDropping?: (root: string) => boolean;
  readonly onDamaged?: (root: CID) => void;
};

type Question = { readonly root: string; readonly bytes: number; readonly isUrgent: boolean };

/** Valid until the block store finds more damage, or the root is fetched again. */
type Walk = { readonly version: string; readonly isWhole: Promise<boolean> };

const rootBytesMax = 128;

export const encodeQuestion = ({ root, bytes, isUrgent }: Question): Uint8Array =>
  new BinaryWriter().prefixedText(root).u48(bytes).u8(Number(isUrgent)).finish();

function decodeQuestion(encoded: Uint8Array): Question {
  const reader = new BinaryReader(encoded);
  const root = decodeUtf8(reader.prefixed(rootBytesMax));
  if (!isCid(root)) badFormat("a root that is not a CID");
  return { root, bytes: reader.u48(), isUrgent: reader.u8() === 1 };
}

export class ShareAnswers {
  readonly #deps: ShareAnswersDeps;
  readonly #walks = new QuickLRU<string, Walk>({ maxSize: fileLimits.copyResultsMax });
  readonly #stopped = new AbortController();

  constructor(deps: ShareAnswersDeps) {
    this.#deps = deps;
  }

  async answer(question: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return encodeLack(await this.#lackOf(decodeQuestion(question), signal));
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #lackOf({ root, bytes, isUrgent }: Question, signal: AbortSignal): Promise<Lack> {
    const { blocks, catalog, replicator, store } = this.#deps;
    const cid = parseRootCid(root);
    const all = { items: 1, bytes };
    if (this.#stays(cid)) {
      if (!(await raceSignal(this.#isWhole(cid), signal))) {
        this.#deps.onDamaged?.(cid);
        return { ...all, reason: "its copy is damaged; run there: coterie share verify" };
      }
      await store.flushed();
      blocks.checkFiles();
      return this.#stays(cid) ? nothing : all;
    }
    const [share, row] = [catalog.get(root), blocks.root(cid)];
    if (share === undefined) return all;
    // it is reported for as long as a job uses it
    if (row?.reasons.includes("used") && this.#isSurplus(root)) return { ...all, declined: 1 };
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
    if (!isReplica || this.#deps.isDropping?.(root)) return false;
    if (catalog.get(root) !== undefined) return !this.#isSurplus(root);
    // An earlier version stays until what replaces it is safe.
    return catalog.named(held.namesOf(root)).length > 0;
  }

  #isSurplus(root: string): boolean {
    const { catalog, candidates } = this.#deps;
    const { self } = candidates;
    const share = catalog.get(root)!;
    return allocationOf(self, share, [...share.holders, self], catalog.members) === "drop";
  }

  /** A root stays marked as complete when a read finds a damaged block. A long walk outlives its question, and serves the next. */
  #isWhole(cid: CID): Promise<boolean> {
    const { blocks } = this.#deps;
    const root = cid.toString();
    const version = `${blocks.damagedBlocks} ${blocks.root(cid)?.usedAt}`;
    const last = this.#walks.get(root);
    if (last?.version === version) return last.isWhole;
    const isWhole = isWholeOnDisk(this.#deps, cid, this.#stopped.signal);
    this.#walks.set(root, { version, isWhole });
    const forget = (): boolean => this.#walks.delete(root);
    isWhole.then((is) => is || forget(), forget); // a read may repair it
    return isWhole;
  }
}
