/**
 * Gives up copies of shares that still exist. Callers decide which copy is unwanted: a surplus one, one
 * over the quota, a former pin or an earlier version. It goes only once each current version that
 * takes its place is intact on this node (`LocalCopies.canReplace`), or on `copiesMin` other members:
 *
 * 1. Enough holders pass an audit. It is cheap, and finds the damage that they know of.
 * 2. `copiesMin` of them read every block, which finds the rest. No earlier read counts.
 * 3. These pass another audit. From that question until the drop, this node fails audits of its own
 *    copy. So two nodes never drop on each other's word, however late their reports arrive.
 */
import PQueue from "p-queue";
import QuickLRU from "quick-lru";
import { backoffDelayMs } from "../../../../core/backoff.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { Metrics, PeerId } from "../../../../core/ports.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { type HeldVersions, isHeld } from "./held-versions.ts";
import { fileLimits } from "../limits.ts";
import type { LocalCopies } from "./local-copies.ts";
import { RemoteCopies, type RemoteCopiesDeps } from "./remote-copies.ts";
import type { Share } from "../schemas.ts";
import type { ShareState } from "../share-state.ts";

type DropProofDeps = RemoteCopiesDeps & {
  readonly blocks: BlockStore;
  readonly shares: ShareState;
  readonly held: HeldVersions;
  readonly local: LocalCopies;
  readonly metrics: Metrics;
};

/** A version that must be intact, and where. */
type Need = Pick<Share, "root" | "bytes" | "copiesMin"> & { readonly place: "here" | "elsewhere" };

type Drop = {
  readonly root: string;
  /** Undefined if the copy should stay after all. */
  needs(): readonly Need[] | undefined;
  /** Gives up the copy before it first waits. */
  commit(): Promise<void>;
};

/** `retryAtMs` is in monotonic time. */
type Failure = { readonly attempts: number; readonly retryAtMs: number };

/** A failed proof is followed by a pause of this many times its duration, so that retries take a tenth of the time. */
const retryPauseFactor = 9;

export class DropProof {
  readonly #deps: DropProofDeps;
  readonly #remote: RemoteCopies;
  readonly #queue = new PQueue({ concurrency: fileLimits.proofsAtOnceMax });
  readonly #attempts = new Map<string, Promise<boolean>>();
  /** The roots in step 3. */
  readonly #dropping = new Set<string>();
  /** By root, needs and holders, so that a change of these ends the pause. */
  readonly #failures = new QuickLRU<string, Failure>({ maxSize: fileLimits.copyResultsMax });
  readonly #stopped = new AbortController();

  constructor(deps: DropProofDeps) {
    this.#deps = deps;
    this.#remote = new RemoteCopies(deps);
  }

  /** True for a current version that this node keeps for others, and not for its user or as an earlier version. */
  isReplica(root: string): boolean {
    const { blocks, candidates, catalog, held, shares } = this.#deps;
    const reasons = blocks.root(parseRootCid(root))?.reasons ?? [];
    return (
      reasons.filter((reason) => reason !== "cached" && reason !== "used").join() === "kept" &&
      catalog.get(root)?.owners.includes(candidates.self) === false &&
      held.namesOf(root).every((name) => shares.get(name).some((share) => share.root === root))
    );
  }

  /** Resolves with true if the replica was dropped, and never rejects. `isUnwanted` is asked again after the proof. */
  dropReplica(root: string, isUnwanted = (): boolean => true): Promise<boolean> {
    const { blocks, catalog, metrics, shares } = this.#deps;
    return this.#start({
      root,
      needs: () =>
        this.isReplica(root) && isUnwanted()
          ? [{ ...catalog.get(root)!, place: "elsewhere" }]
          : undefined,
      commit: () => {
        blocks.release(parseRootCid(root), "kept");
        metrics.count("files.dropped");
        return shares.setHeld(root, false);
      },
    });
  }

  /** As `dropReplica`, for an earlier version. The replicator releases its blocks once no name needs them. */
  dropEarlier(root: string, name: string): Promise<boolean> {
    const { held, shares } = this.#deps;
    return this.#start({
      root,
      needs: () => {
        const current = shares.get(name);
        if (current.length === 0 || current.some((share) => share.root === root)) return undefined;
        return current.map((share) => ({ ...share, place: this.#placeOf(share.root) }));
      },
      commit: async () => held.remove(root, name),
    });
  }

  isDropping(root: string): boolean {
    return this.#dropping.has(root);
  }

  /** Ends the pauses after failed proofs, since a user waits. */
  hurry(): void {
    this.#failures.clear();
  }

  /** Resolves when the proofs that are under way have ended. */
  async settled(): Promise<void> {
    await Promise.all(this.#attempts.values());
  }

  stop(): Promise<void> {
    this.#stopped.abort();
    return this.settled();
  }

  /** A download or a job's input can go without a proof, so it replaces nothing. */
  #placeOf(root: string): Need["place"] {
    const row = this.#deps.blocks.root(parseRootCid(root));
    const stays = row?.reasons.some((reason) => reason !== "cached" && reason !== "used");
    return stays && row?.complete ? "here" : "elsewhere";
  }

  /** Joins the attempt for the same root, if there is one. */
  async #start(drop: Drop): Promise<boolean> {
    const { root } = drop;
    try {
      if (this.#attempts.has(root)) return await this.#attempts.get(root)!;
      if (this.#dueNeeds(drop) === undefined) return false;
    } catch (error) {
      return this.#logFailure(root, error);
    }
    const attempt = this.#queue
      .add(() => this.#attempt(drop))
      .catch((error: unknown) => this.#logFailure(root, error))
      .finally(() => this.#attempts.delete(root));
    this.#attempts.set(root, attempt);
    return attempt;
  }

  /** Undefined if a proof cannot succeed now, or has to wait. */
  #dueNeeds(drop: Drop): { needs: readonly Need[]; key: string } | undefined {
    const needs = this.#stopped.signal.aborted ? undefined : drop.needs();
    if (needs === undefined) return undefined;
    let key = `${drop.root} ${describe(needs)}`;
    for (const need of needs.filter(({ place }) => place === "elsewhere")) {
      const holders = this.#remote.holdersOf(need);
      if (holders.length < need.copiesMin) return undefined;
      key += ` ${holders.join()}`;
    }
    const { retryAtMs = 0 } = this.#failures.get(key) ?? {};
    return this.#deps.clock.monotonicMs() < retryAtMs ? undefined : { needs, key };
  }

  async #attempt(drop: Drop): Promise<boolean> {
    const due = this.#dueNeeds(drop);
    if (due === undefined) return false;
    const beganMs = this.#deps.clock.monotonicMs();
    let isDropped = false;
    try {
      isDropped = await this.#proveAndDrop(drop, due.needs);
      return isDropped;
    } finally {
      this.#dropping.delete(drop.root);
      if (!isDropped) this.#pause(due.key, beganMs);
    }
  }

  async #proveAndDrop(drop: Drop, needs: readonly Need[]): Promise<boolean> {
    const { local } = this.#deps;
    const { signal } = this.#stopped;
    const { here = [], elsewhere = [] } = Object.groupBy(needs, ({ place }) => place);
    const readers = new Map<Need, PeerId[]>();
    for (const need of elsewhere) {
      const peers = await this.#intactHolders(need, signal);
      if (peers.length < need.copiesMin) return false;
      readers.set(need, peers);
    }
    const dropped = parseRootCid(drop.root);
    for (const { root } of here)
      if (!(await local.canReplace(parseRootCid(root), dropped, signal))) return false;

    this.#dropping.add(drop.root);
    const witnesses = new Map<Need, PeerId[]>();
    for (const [need, peers] of readers) {
      const confirmed = await this.#remote.audit(need, peers, signal);
      if (confirmed.length < need.copiesMin) return false;
      witnesses.set(need, confirmed);
    }
    if (describe(drop.needs() ?? []) !== describe(needs)) return false;
    invariant(
      needs.length > 0 && needs.every((need) => this.#remains(need, drop, witnesses.get(need))),
      "enough copies of a share remain when one is dropped",
    );
    await drop.commit();
    return true;
  }

  /** Counts again what a proof has found, without the dropped copy and with each member once. */
  #remains({ root, copiesMin }: Need, drop: Drop, witnesses: readonly PeerId[] = []): boolean {
    const { blocks, candidates } = this.#deps;
    if (root !== drop.root && isHeld(blocks.root(parseRootCid(root)))) return true;
    return new Set(witnesses.filter((peer) => peer !== candidates.self)).size >= copiesMin;
  }

  /** Steps 1 and 2. No more members read than are needed, and none does if too few are left. */
  async #intactHolders(need: Need, signal: AbortSignal): Promise<PeerId[]> {
    const untried = await this.#remote.audit(need, this.#remote.holdersOf(need), signal);
    const intact: PeerId[] = [];
    while (intact.length < need.copiesMin && intact.length + untried.length >= need.copiesMin) {
      const reads = untried.splice(0, need.copiesMin - intact.length).map(async (peer) => {
        if (await this.#remote.isIntact(need, peer, signal)) intact.push(peer);
      });
      await Promise.all(reads);
    }
    return intact;
  }

  #pause(key: string, beganMs: number): void {
    const { replicatorDelayMs, replicatorBackoffMsMax } = fileLimits;
    const nowMs = this.#deps.clock.monotonicMs();
    const { attempts = 0 } = this.#failures.get(key) ?? {};
    const backoffMs = backoffDelayMs(attempts, replicatorDelayMs, replicatorBackoffMsMax);
    const pauseMs = Math.max(backoffMs, retryPauseFactor * (nowMs - beganMs));
    this.#failures.set(key, { attempts: attempts + 1, retryAtMs: nowMs + pauseMs });
  }

  #logFailure(root: string, error: unknown): false {
    const { code, message: reason } = toCoterieError(error);
    if (!this.#stopped.signal.aborted)
      this.#deps.log.warn("could not drop a copy of a share", { root, code, reason });
    return false;
  }
}

function describe(needs: readonly Need[]): string {
  return needs.map(({ root, copiesMin, place }) => `${root} ${copiesMin} ${place}`).join();
}
