/**
 * Keeps every share in the number of copies that it asks for. Scans all shares after changes and at intervals, and fetches
 * or drops copies as `allocationOf` decides for this member.
 *
 * A copy that another member reports counts once that member has shown that it has it (`copy-checks.ts`). It is checked only by
 * members that would fetch or drop a copy otherwise.
 *
 * A member reports a copy only when all of it is on its disk. It drops a surplus one through `drop-copy.ts`.
 *
 * A copy whose share was replaced stays for as long as `succession.ts` decides.
 */
import { BackgroundTask } from "../../../../core/background-task.ts";
import { backoffDelayMs } from "../../../../core/backoff.ts";
import { type ErrorCode, toCoterieError } from "../../../../core/errors.ts";
import { createYielder } from "../../../../core/concurrency.ts";
import type { Log, Metrics, PeerId, Random } from "../../../../core/ports.ts";
import { because } from "../../../../durability/reasons.ts";
import {
  type Allocation,
  type AllocationCandidate,
  allocationOf,
  expectedFetchers,
  mergeCopies,
  type SharedRoot,
} from "./allocation.ts";
import type { Announcer } from "./announcer.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { CopyChecks } from "./copy-checks.ts";
import { freeSpaceOf } from "./free-space.ts";
import { isHeld, isRetained } from "./held-versions.ts";
import { fileLimits, transferMs } from "../limits.ts";
import type { ShareView } from "../schemas.ts";
import { Succession, type SuccessionDeps } from "./succession.ts";
import type { DagFetcher } from "../../transfer/transfer.ts";

export type ReplicatorDeps = SuccessionDeps & {
  readonly fetcher: DagFetcher;
  readonly announcer: Pick<Announcer, "update">;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  /** How many shares are fetched at once; may change at any time. Fetches stop when it becomes 0. */
  concurrent(): number;
  onScanned?(): void;
};

/** A share with fewer copies than it asks for, although there are enough members. */
export type ShortShare = Pick<ShareView, "name" | "copies" | "copiesMin"> & {
  /** True if the missing copies are on their way, and not overdue. */
  readonly isInFlight: boolean;
};

export type FailedFetch = {
  readonly name: string;
  readonly code: ErrorCode;
  readonly ageMs: number;
};

/** `name` is the one of its names that messages use. */
type NamedRoot = SharedRoot & { readonly name: string; readonly names: Set<string> };

type Backoff = {
  /** Monotonic times. */
  readonly failedMs: number;
  nextMs: number;
  readonly attempts: number;
  readonly code: ErrorCode;
  /** The free space in which an update did not fit beside the earlier version. */
  readonly tooFewBytes: number | undefined;
};

/** Pause after a scan in multiples of its duration: with many shares that keep changing, scans take a tenth of the time. */
const scanPauseFactor = 9;

export class Replicator {
  readonly #deps: ReplicatorDeps;
  readonly #copies: CopyChecks;
  readonly #succession: Succession;
  readonly #scans: BackgroundTask;
  readonly #unsubscribe: (() => void)[] = [];
  readonly #fetching = new Map<string, Promise<void>>();
  /** Shares to fetch as soon as another fetch ends. */
  readonly #waiting = new Map<string, NamedRoot>();
  /** Of incomplete copies, over all attempts. */
  readonly #fetchedBytes = new Map<string, number>();
  /** Shares that could not be fetched. */
  readonly #backoffs = new Map<string, Backoff>();
  /** The names of the shares that this member should fetch, by root. */
  readonly #wanted = new Map<string, string>();
  /** Names and roots of shares that changed since the last scan. */
  #changed = new Set<string>();
  /**
   * When a scan next looks for copies to verify of all shares, which costs a hash per member and share. Others only do it for
   * shares that changed.
   */
  #verifyAtMs = 0;
  /** Since when shares have too few copies that this member could fetch, in monotonic time. */
  readonly #missingSinceMs = new Map<string, number>();
  /** Since when shares are short, in Unix ms. */
  readonly #shortSince = new Map<string, number>();
  /** Duration of the last scan. */
  #scanMs = 0;
  #shortShares: readonly ShortShare[] = [];
  /** When this node last fetched each root as a replica, Unix ms. */
  readonly repairedAt = new Map<string, number>();

  constructor(deps: ReplicatorDeps) {
    this.#deps = deps;
    this.#scans = new BackgroundTask(deps, {
      failure: "could not check the shares",
      repeatMs: fileLimits.replicatorIntervalMs,
      work: (signal) => this.#scan(signal),
    });
    this.#copies = new CopyChecks({ ...deps, onResult: () => this.#scanSoon() });
    this.#succession = new Succession(deps, () => this.#scanSoon());
  }

  start(): void {
    const { shares, candidates } = this.#deps;
    this.#unsubscribe.push(
      shares.onChange((changed) => {
        for (const nameOrRoot of changed) {
          this.#changed.add(nameOrRoot);
          this.#succession.onChange(nameOrRoot);
        }
        this.#scanSoon();
      }),
      candidates.onChange(() => this.#scanSoon()),
    );
    this.#scanSoon();
  }

  /** As the last scan found them. */
  get shortShares(): readonly ShortShare[] {
    return this.#shortShares;
  }

  /** The shares that this member should keep, and whose last fetch failed. */
  get failedFetches(): FailedFetch[] {
    const nowMs = this.#deps.clock.monotonicMs();
    return [...this.#backoffs].flatMap(([root, { code, failedMs }]) => {
      const name = this.#wanted.get(root);
      return name === undefined ? [] : [{ name, code, ageMs: nowMs - failedMs }];
    });
  }

  /** Of a copy that this node lacks. Other members see the obstacle. */
  progressOf(root: string): { fetchedBytes: number; obstacle: string | undefined } {
    return { fetchedBytes: this.#fetchedBytes.get(root) ?? 0, obstacle: this.#obstacleTo(root) };
  }

  /** A user waits for this copy: shortens its back-off to the first step. */
  hurry(root: string): void {
    if (this.#fetching.has(root)) return;
    const backoff = this.#backoffs.get(root);
    if (backoff !== undefined) backoff.nextMs = backoff.failedMs + fileLimits.replicatorBackoffMs;
    this.#scanSoon();
  }

  /** Drops now what the next scans would drop. */
  async releaseUnneeded(): Promise<void> {
    const { proof } = this.#deps;
    this.#copies.hurry();
    proof.hurry();
    await this.#scans.run();
    await this.#copies.settled();
    await this.#scans.run();
    await proof.settled();
    await this.#scans.run();
  }

  async stop(): Promise<void> {
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe();
    await this.#scans.stop();
    await this.#copies.stop();
    await Promise.allSettled(this.#fetching.values());
  }

  #obstacleTo(root: string): string | undefined {
    if (this.#deps.concurrent() === 0) return because("metered").reason;
    const code = this.#fetching.has(root) ? undefined : this.#backoffs.get(root)?.code;
    if (code === "FILES_QUOTA") return because("quotaFull").reason;
    return code && `its last fetch failed (${code})`;
  }

  /** With a random delay: one scan covers many changes, and members do not all react at the same moment. */
  #scanSoon(): void {
    const pauseMs = Math.max(fileLimits.replicatorDelayMs, scanPauseFactor * this.#scanMs);
    this.#scans.within(pauseMs * (0.5 + this.#deps.random.float()));
  }

  async #scan(signal: AbortSignal): Promise<void> {
    const { shares, candidates, clock } = this.#deps;
    const startedMs = clock.monotonicMs();
    const settledMs = clock.wallMs() - fileLimits.shareSettleMs; // now, since the scan misses what is shared during it
    const members = new Map(candidates.list().map((member) => [member.peer, member]));
    const shared = new Map<string, NamedRoot>();
    const shortShares: ShortShare[] = [];
    const breathe = createYielder(clock);
    const isVerifyingAll = startedMs >= this.#verifyAtMs;
    if (isVerifyingAll) this.#verifyAtMs = startedMs + fileLimits.copyChecksIntervalMs;
    const changed = this.#changed;
    this.#changed = new Set();
    try {
      const reports = Map.groupBy(shares.earlier(), ({ name }) => name);
      for (const page of shares.pages()) {
        for (const share of page) {
          const { name, root } = share;
          const known = shared.get(root);
          const names = (known?.names ?? new Set<string>()).add(name);
          const earlier = (known?.earlier ?? []).concat(reports.get(name) ?? []);
          shared.set(root, { ...mergeCopies(known, share), name, names, earlier });
          if (changed.has(share.name)) changed.add(share.root);
        }
        await clock.sleep(0, signal);
      }
      await this.#succession.review(shared, signal);
      for (const share of shared.values()) {
        const { name, copiesMin } = share;
        const isVerifying = isVerifyingAll || changed.has(share.root);
        const copies = await this.#scanShare(share, members, isVerifying);
        if (copies < Math.min(copiesMin, members.size)) {
          shortShares.push({
            name,
            copies,
            copiesMin,
            isInFlight: this.#isInFlight(share, copies, members),
          });
        } else this.#shortSince.delete(share.root);
        await breathe();
        signal.throwIfAborted();
      }
      this.#shortShares = shortShares;
      await this.#releaseUnshared(shared, settledMs);
      this.#deps.announcer.update(shared, this.#fetching);
      await this.#succession.report();
    } finally {
      this.#scanMs = clock.monotonicMs() - startedMs;
      if (!signal.aborted) this.#deps.onScanned?.();
    }
  }

  /** Returns the number of copies that are not known to be lost. Members that are offline, such as laptops at night, still have theirs. */
  async #scanShare(
    share: NamedRoot,
    members: ReadonlyMap<PeerId, AllocationCandidate>,
    isVerifying: boolean,
  ): Promise<number> {
    const { catalog, proof, shares } = this.#deps;
    const holders = shares.holders(share.root);
    await this.#correctReport(share, holders);
    const leaving = shares.leaving(share.root);
    const allocation = this.#allocate({ ...share, leaving }, holders, members, isVerifying);
    this.#waiting.delete(share.root);
    if (allocation === "fetch") this.#wanted.set(share.root, share.name);
    else this.#wanted.delete(share.root);
    if (allocation === "fetch" || this.#isDamaged(share.root)) this.#startFetch(share);
    if (allocation === "drop")
      void proof.dropReplica(share.root, () => catalog.isSurplus(share.root));
    const copies = holders.filter((peer) => (members.get(peer)?.status ?? "failed") !== "failed");
    const backoff = this.#backoffs.get(share.root);
    // Without a complete copy anywhere, a partial one may have the last of its files.
    const mayRelease =
      allocation === "stay" && (copies.length > 0 || backoff?.code === "FILES_QUOTA");
    if (mayRelease || backoff?.tooFewBytes !== undefined) await this.#settle(share.root);
    return copies.length;
  }

  #isInFlight(
    share: SharedRoot,
    copies: number,
    members: ReadonlyMap<PeerId, AllocationCandidate>,
  ): boolean {
    const { clock, shares } = this.#deps;
    const since = this.#shortSince.getOrInsertComputed(share.root, () => clock.wallMs());
    const allowedMs = fileLimits.copyInFlightMs + (copies === 0 ? 0 : transferMs(share.bytes));
    if (Math.abs(clock.wallMs() - since) > allowedMs) return false;
    // The report of an owner's copy can arrive after the share.
    if (copies === 0) return share.owners.some((peer) => members.get(peer)?.status === "alive");
    return expectedFetchers(share, shares.holders(share.root), members).length > 0;
  }

  /** Undefined while it depends on copies that are not verified. Then one of them is checked. */
  #allocate(
    share: SharedRoot,
    holders: readonly PeerId[],
    members: ReadonlyMap<PeerId, AllocationCandidate>,
    isVerifying: boolean,
  ): Allocation | undefined {
    const { candidates, random } = this.#deps;
    const { self } = candidates;
    const { root } = share;
    const isHolder = holders.includes(self);
    const decide = (counts: (peer: PeerId) => boolean, spareFetchers = 0): Allocation =>
      allocationOf(self, share, holders, members, { counts, spareFetchers });

    const mayCount = (peer: PeerId): boolean => !this.#copies.isMissing(root, peer);
    const others = holders.filter(
      (peer) => peer !== self && members.get(peer)?.status === "alive" && mayCount(peer),
    );
    const isWaiting = others.length > 0 && decide(mayCount, Infinity) === "fetch";
    const allocation = decide(mayCount, this.#spareFetchers(share, isWaiting));
    if (allocation === "fetch") return allocation;

    if (!isHolder && !isVerifying) return undefined;
    // the only owner is believed, since it may remove the share anyway; but nobody drops a copy because of that
    const isBelieved = (peer: PeerId): boolean =>
      !isHolder && share.owners.every((owner) => owner === peer);
    const isVerified = (peer: PeerId): boolean =>
      isBelieved(peer) || this.#copies.isVerified(root, peer, fileLimits.copyVerifiedMs);
    if (decide(isVerified) === allocation) return allocation;
    this.#verifyAtMs = 0;
    const unverified = others.filter((peer) => !isVerified(peer));
    const peer = unverified[Math.floor(random.float() * unverified.length)];
    if (peer !== undefined) this.#copies.start(root, peer);
    return undefined;
  }

  /**
   * Lets one more member fetch a copy each time that the first ones had long enough to do it: they may fail, or have claimed
   * more free space than they have.
   */
  #spareFetchers({ root, bytes }: SharedRoot, isWaiting: boolean): number {
    if (!isWaiting) {
      this.#missingSinceMs.delete(root);
      return 0;
    }
    const nowMs = this.#deps.clock.monotonicMs();
    const sinceMs = this.#missingSinceMs.getOrInsert(root, nowMs);
    const fetchMs = fileLimits.copyFetchMs + transferMs(bytes);
    return Math.floor((nowMs - sinceMs) / fetchMs);
  }

  /** Makes this member's report and records match its disk: they may differ after the store was restored. */
  async #correctReport({ root, names }: NamedRoot, holders: readonly string[]): Promise<void> {
    const { blocks, held, shares, candidates } = this.#deps;
    const row = blocks.root(parseRootCid(root));
    if (isHeld(row)) for (const name of names) held.add(root, name);
    if (!isRetained(row)) for (const name of names) held.remove(root, name);
    if (isHeld(row) !== holders.includes(candidates.self)) await shares.setHeld(root, isHeld(row));
  }

  /** True if blocks are missing from a share or replica that this member had complete. */
  #isDamaged(root: string): boolean {
    const row = this.#deps.blocks.root(parseRootCid(root));
    if (row?.complete !== false) return false;
    const { reasons } = row;
    return reasons.includes("shared") || (reasons.includes("kept") && this.#deps.held.has(root));
  }

  #isBackingOff(root: string): boolean {
    const { blocks, clock } = this.#deps;
    const backoff = this.#backoffs.get(root);
    if (backoff === undefined) return false;
    const { failedMs, nextMs, tooFewBytes = -1 } = backoff;
    const hasMoreRoom = freeSpaceOf(blocks.usage()).free > tooFewBytes;
    return clock.monotonicMs() < (hasMoreRoom ? nextMs : failedMs + fileLimits.updateRetryMs);
  }

  #startFetch(share: NamedRoot): void {
    const { concurrent } = this.#deps;
    if (this.#fetching.has(share.root) || this.#scans.signal.aborted) return;
    if (this.#isBackingOff(share.root)) return;
    if (this.#fetching.size >= concurrent()) return void this.#waiting.set(share.root, share);
    this.#waiting.delete(share.root);
    const done = this.#fetch(share).finally(() => {
      this.#fetching.delete(share.root);
      const [next] = this.#waiting.values();
      // after a failure, the next one would probably fail too
      if (next !== undefined && !this.#backoffs.has(share.root)) this.#startFetch(next);
      this.#scanSoon();
    });
    this.#fetching.set(share.root, done);
  }

  async #fetch(share: NamedRoot): Promise<void> {
    const { blocks, held, shares, fetcher, log, metrics, clock, concurrent } = this.#deps;
    const root = parseRootCid(share.root);
    const predecessors = this.#succession.predecessorsOf(share.root, share.names);
    const { free } = freeSpaceOf(blocks.usage());
    using _ = blocks.session();
    const paused = new AbortController();
    const signal = AbortSignal.any([this.#scans.signal, paused.signal]);
    const earlierBytes = this.#fetchedBytes.get(share.root) ?? 0;
    const onProgress = ({ bytes }: { readonly bytes: number }): void => {
      this.#fetchedBytes.set(share.root, earlierBytes + bytes);
      if (concurrent() === 0) paused.abort();
    };
    try {
      await blocks.retain(root, "kept", { whole: false, bytes: share.bytes });
      const holders = shares.holders(share.root);
      await fetcher.fetch(root, { holders, signal, onProgress });
      await blocks.retain(root, "kept", { whole: true, bytes: share.bytes });
      for (const name of share.names) held.add(share.root, name);
      for (const version of predecessors)
        await this.#succession.replace(version, share.root, signal);
      await shares.setHeld(share.root, true);
      this.#backoffs.delete(share.root);
      this.#fetchedBytes.delete(share.root);
      this.repairedAt.set(share.root, clock.wallMs());
      metrics.count("files.repaired");
      log.debug("fetched a copy of a share", { root: share.root });
    } catch (error) {
      const isUpdate = share.earlier?.some(({ holder }) => holder === this.#deps.candidates.self);
      const isTooLarge =
        isUpdate && free < share.bytes && toCoterieError(error).code === "FILES_QUOTA";
      if (!signal.aborted) this.#backOff(share.root, error, isTooLarge ? free : undefined);
    }
  }

  #backOff(root: string, error: unknown, tooFewBytes: number | undefined): void {
    const { clock, log, metrics } = this.#deps;
    const attempts = (this.#backoffs.get(root)?.attempts ?? 0) + 1;
    const { replicatorBackoffMs, replicatorBackoffMsMax } = fileLimits;
    const retryMs = backoffDelayMs(attempts - 1, replicatorBackoffMs, replicatorBackoffMsMax);
    const { code, message } = toCoterieError(error);
    const failedMs = clock.monotonicMs();
    this.#backoffs.set(root, { failedMs, nextMs: failedMs + retryMs, attempts, code, tooFewBytes });
    metrics.count("files.repair_failed");
    log.warn("could not fetch a share", { root, code, reason: message, retryMs });
  }

  /**
   * Releases what an interrupted fetch left, once other members have made the copy or it does not fit. Keeps a copy that
   * only a job uses, since others count on it.
   */
  async #settle(root: string): Promise<void> {
    const { blocks } = this.#deps;
    const cid = parseRootCid(root);
    const row = blocks.root(cid);
    const isPartial = row?.complete === false && row.reasons.includes("kept");
    if (isPartial && !this.#fetching.has(root) && !this.#isDamaged(root)) {
      blocks.release(cid, "kept");
      this.#fetchedBytes.delete(root);
    }
    const isOnlyUsed = row?.reasons.filter((reason) => reason !== "cached").join() === "used";
    if (isOnlyUsed && row.complete) await blocks.retain(cid, "kept");
  }

  /** Releases a root that no name needs. */
  async #release(root: string): Promise<void> {
    const { blocks, catalog, shares, metrics } = this.#deps;
    const cid = parseRootCid(root);
    const held = blocks.root(cid)?.reasons ?? [];
    // a copy that this member shares or has pinned stays, and counts
    if (!held.includes("kept") || held.includes("pinned") || held.includes("shared")) return;
    await shares.setHeld(root, false);
    // It may have been shared again since the scan began.
    if (catalog.get(root) !== undefined || this.#deps.held.has(root)) return;
    blocks.release(cid, "kept");
    metrics.count("files.dropped");
  }

  /**
   * Releases copies of roots that no name needs any more, also those that this member added and another removed or replaced.
   * Recently used ones are left alone: they may be about to be shared.
   */
  async #releaseUnshared(
    shared: ReadonlyMap<string, SharedRoot>,
    settledMs: number,
  ): Promise<void> {
    const { blocks, held, shares, candidates } = this.#deps;
    for (const byRoot of [
      this.#missingSinceMs,
      this.#shortSince,
      this.#waiting,
      this.#wanted,
      this.#fetchedBytes,
      this.#backoffs,
    ])
      for (const root of byRoot.keys()) if (!shared.has(root)) byRoot.delete(root);
    for (const { cid, reasons, usedAt } of Array.from(blocks.roots())) {
      const root = cid.toString();
      const isSettled = usedAt < settledMs;
      const isOwn = shared.get(root)?.owners.includes(candidates.self) === true;
      if (reasons.includes("shared") && !isOwn && isSettled) {
        await blocks.retain(cid, "kept");
        blocks.release(cid, "shared");
      }
      if (shared.has(root) || this.#fetching.has(root)) continue;
      if (held.has(root)) {
        await this.#settle(root);
        continue;
      }
      if (isSettled) await shares.setHeld(root, false);
      await this.#release(root);
    }
  }
}
