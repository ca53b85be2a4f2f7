/**
 * Brings a node that exceeds `files.quota` back under it, by handing replicas over to other members.
 *
 * 1. It reports a replica as *leaving*. It still serves the copy, but members stop counting it and
 *    fetch a replacement (`allocation.ts`).
 * 2. It drops the copy once other members have proved theirs (`drop-copy.ts`).
 */
import { createYielder } from "../../../../core/concurrency.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { expectedFetchers } from "./allocation.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { fileLimits, transferMs } from "../limits.ts";
import type { ReplicatorDeps } from "./replicator.ts";
import type { CatalogEntry } from "../share-catalog.ts";

type HandoverDeps = Omit<ReplicatorDeps, "announcer" | "concurrent">;

/** What will still exceed the quota after the handovers that are under way. */
export type Excess = {
  readonly usedBytes: number;
  readonly quotaBytes: number;
  /** The names of the replicas that no member takes. */
  readonly stuck: readonly string[];
};

export class Handover {
  readonly #deps: HandoverDeps;
  /** Since when each replica has been leaving, in monotonic time. */
  #leavingSinceMs = new Map<string, number>();
  #excess: Excess | undefined;

  constructor(deps: HandoverDeps) {
    this.#deps = deps;
  }

  /** As the last round found it, unless the node has had room since. */
  get excess(): Excess | undefined {
    return this.#isOverQuota() ? this.#excess : undefined;
  }

  /** Drops or offers as many replicas as necessary. Rounds must not overlap. */
  async round(signal: AbortSignal): Promise<void> {
    const { blocks, clock, proof, random } = this.#deps;
    const breathe = createYielder(clock);
    let excessBytes = await blocks.trim(signal);
    // Nodes that ask each other at the same moment both fail, so they must not stay in step.
    if (excessBytes > 0) await clock.sleep(random.float() * fileLimits.handoverJitterMs, signal);
    const leaving = new Map<string, number>();
    const stuck: string[] = [];
    let underWayBytes = 0;
    for (const share of excessBytes > 0 ? this.#replicas() : []) {
      if (underWayBytes >= excessBytes) break;
      await breathe();
      signal.throwIfAborted();
      const isUnwanted = (): boolean => this.#isOverQuota() && this.#isOnlyReplica(share.root);
      if (await proof.dropReplica(share.root, isUnwanted)) {
        excessBytes = await blocks.trim(signal);
        continue;
      }
      const sinceMs = this.#leavingSinceMs.get(share.root) ?? clock.monotonicMs();
      const dueMs = sinceMs + fileLimits.copyInFlightMs + transferMs(share.bytes);
      // A member's free space shrinks while it fetches, which must not end the offer.
      if (this.#leavingSinceMs.has(share.root) || this.#hasTakers(share))
        leaving.set(share.root, sinceMs);
      if (leaving.has(share.root) && clock.monotonicMs() < dueMs) underWayBytes += share.bytes;
      else stuck.push(share.name);
    }
    const { quotaBytes } = blocks.usage();
    const excess = { usedBytes: quotaBytes + excessBytes, quotaBytes, stuck };
    this.#excess = underWayBytes < excessBytes ? excess : undefined;
    this.#leavingSinceMs = leaving;
    await this.#report();
  }

  /** Also withdraws the reports of an earlier run. */
  async #report(): Promise<void> {
    const { candidates, catalog, clock, held, shares } = this.#deps;
    const breathe = createYielder(clock);
    for (const [root] of held.all()) {
      await breathe();
      const leaving = catalog.get(root)?.leaving ?? [];
      const isLeaving = this.#leavingSinceMs.has(root);
      if (isLeaving !== leaving.includes(candidates.self)) await shares.setLeaving(root, isLeaving);
    }
  }

  /** Those that need no transfer come first, then the largest. */
  #replicas(): CatalogEntry[] {
    const isSpare = (share: CatalogEntry): boolean => this.#others(share).length >= share.copiesMin;
    return this.#deps.catalog
      .all()
      .filter(({ root }) => this.#isOnlyReplica(root))
      .toSorted((a, b) => Number(isSpare(b)) - Number(isSpare(a)) || b.bytes - a.bytes);
  }

  /** False if the user or a job needs the root, or a name keeps it as its earlier version. */
  #isOnlyReplica(root: string): boolean {
    const { blocks, held, proof } = this.#deps;
    const isUsed = blocks.root(parseRootCid(root))?.reasons.includes("used");
    return !isUsed && held.has(root) && proof.isReplica(root);
  }

  #isOverQuota(): boolean {
    const { liveBytes, quotaBytes } = this.#deps.blocks.usage();
    return liveBytes > quotaBytes;
  }

  #others({ holders }: CatalogEntry): PeerId[] {
    const { candidates, catalog } = this.#deps;
    return holders.filter(
      (peer) => peer !== candidates.self && catalog.members.get(peer)?.status === "alive",
    );
  }

  /** True if enough other members have the share, or have room for it. */
  #hasTakers(share: CatalogEntry): boolean {
    const { candidates, catalog } = this.#deps;
    const offered = { ...share, leaving: [candidates.self] };
    const fetchers = expectedFetchers(offered, share.holders, catalog.members);
    return this.#others(share).length + fetchers.length >= share.copiesMin;
  }
}
