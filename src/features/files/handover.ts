/**
 * Brings a node that exceeds `files.quota` back under it, by handing replicas over to other members.
 *
 * 1. It reports a replica as *leaving*. It still serves the copy, but members stop counting it and
 *    fetch a replacement (`allocation.ts`).
 * 2. It drops the copy once `copiesMin` other members have passed an audit and a probe.
 * 3. From its first question until the drop, it fails their audits of that root. So two nodes never
 *    drop on the strength of each other, however late their reports arrive.
 */
import { createYielder, withDeadline } from "../../core/concurrency.ts";
import { toCoterieError } from "../../core/errors.ts";
import type { PeerId } from "../../core/ports.ts";
import { expectedFetchers } from "./allocation.ts";
import { parseRootCid } from "./blocks/cid.ts";
import { fileLimits, transferMs } from "./limits.ts";
import type { ReplicatorDeps } from "./replicator.ts";
import type { CatalogEntry, ShareCatalog } from "./share-catalog.ts";

type HandoverDeps = Omit<ReplicatorDeps, "announcer" | "concurrent"> & {
  readonly catalog: ShareCatalog;
  /** Asks a member whether it has all of a root on disk, and is not about to drop it. */
  audit(peer: PeerId, share: CatalogEntry, signal: AbortSignal): Promise<boolean>;
};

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
  #dropping: string | undefined;
  #excess: Excess | undefined;

  constructor(deps: HandoverDeps) {
    this.#deps = deps;
  }

  /** As the last round found it, unless the node has had room since. */
  get excess(): Excess | undefined {
    const { liveBytes, quotaBytes } = this.#deps.blocks.usage();
    return liveBytes > quotaBytes ? this.#excess : undefined;
  }

  isDropping(root: string): boolean {
    return this.#dropping === root;
  }

  /** Drops or offers as many replicas as necessary. Rounds must not overlap. */
  async round(signal: AbortSignal): Promise<void> {
    const { blocks, clock, random } = this.#deps;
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
      if (await this.#tryDrop(share, signal)) {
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
    const { blocks, catalog, held, shares, candidates } = this.#deps;
    const reasons = blocks.root(parseRootCid(root))?.reasons ?? [];
    return (
      reasons.filter((reason) => reason !== "cached").join() === "kept" &&
      catalog.get(root)?.owners.includes(candidates.self) === false &&
      held.has(root) &&
      held.namesOf(root).every((name) => shares.get(name).some((share) => share.root === root))
    );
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

  async #tryDrop(share: CatalogEntry, signal: AbortSignal): Promise<boolean> {
    const { blocks, catalog, metrics, shares } = this.#deps;
    const { root } = share;
    if (this.#others(share).length < share.copiesMin) return false;
    this.#dropping = root;
    try {
      const copies = await this.#provenCopies(share, signal);
      const mayDrop = (): boolean =>
        this.#isOnlyReplica(root) && copies >= catalog.get(root)!.copiesMin;
      if (!mayDrop()) return false;
      await shares.setHeld(root, false);
      if (!mayDrop()) return false;
      blocks.release(parseRootCid(root), "kept");
      metrics.count("files.dropped");
      return true;
    } finally {
      this.#dropping = undefined;
    }
  }

  /** Probes cost bandwidth, so they start only once enough members have passed the audit. */
  async #provenCopies(share: CatalogEntry, signal: AbortSignal): Promise<number> {
    const { audit, clock, fetcher, log } = this.#deps;
    const passing = async (
      peers: readonly PeerId[],
      check: (peer: PeerId, signal: AbortSignal) => Promise<boolean>,
    ): Promise<PeerId[]> => {
      const results = await withDeadline(clock, fileLimits.probeMs, signal, (inner) =>
        Promise.allSettled(peers.map((peer) => check(peer, inner))),
      );
      return peers.filter((peer, index) => {
        const result = results[index]!;
        if (result.status === "fulfilled") return result.value;
        log.debug("could not check a copy", { peer, code: toCoterieError(result.reason).code });
        return false;
      });
    };
    const audited = await passing(this.#others(share), (peer, inner) => audit(peer, share, inner));
    if (audited.length < share.copiesMin) return 0;
    const probed = await passing(audited, async (peer, inner) => {
      const { copy } = await fetcher.probe(parseRootCid(share.root), peer, inner);
      return copy === "present";
    });
    return probed.length;
  }
}
