/**
 * Checks that members have the copies that they report, by requesting random blocks from them. Otherwise a member that only
 * claims to have files could make others drop their copies, or never fetch one.
 *
 * A member gets one request at a time and sends a limited number of bytes per hour, so checks stay cheap, and one with slow or
 * endless answers does not delay the checks of others. If it does not answer at all, none of its unverified copies count:
 * finding that out for each share would take too long.
 */
import QuickLRU from "quick-lru";
import { toCoterieError } from "../../../../core/errors.ts";
import { limits } from "../../../../core/limits.ts";
import type { Clock, Log, Metrics, PeerId } from "../../../../core/ports.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { fileLimits } from "../limits.ts";
import type { DagFetcher, ProbeResult } from "../../transfer/transfer.ts";

export type CopyChecksDeps = {
  readonly fetcher: Pick<DagFetcher, "probe">;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Called after each check. */
  onResult(): void;
};

type CopyResult = { readonly isPresent: boolean; readonly atMs: number };

type ProbedPeer = {
  /** When the bytes that it has sent so far are within the mean rate. */
  readonly sentUntilMs: number;
  /** Probes in a row without an answer, and when the last one ended. */
  readonly unanswered: number;
  readonly atMs: number;
};

export class CopyChecks {
  readonly #deps: CopyChecksDeps;
  readonly #results = new QuickLRU<string, CopyResult>({ maxSize: fileLimits.copyResultsMax });
  readonly #peers = new QuickLRU<PeerId, ProbedPeer>({ maxSize: limits.authorsRemembered });
  readonly #running = new Map<PeerId, Promise<void>>();
  readonly #stopped = new AbortController();

  constructor(deps: CopyChecksDeps) {
    this.#deps = deps;
  }

  /** True if the member has shown within this time that it has the copy. */
  isVerified(root: string, peer: PeerId, withinMs: number): boolean {
    const result = this.#results.get(keyOf(root, peer));
    return result?.isPresent === true && this.#isWithin(withinMs, result.atMs);
  }

  /** True if the member was found to lack the copy, or has not shown that it has it and does not answer. */
  isMissing(root: string, peer: PeerId): boolean {
    if (this.isVerified(root, peer, fileLimits.copyVerifiedMs)) return false;
    const result = this.#results.get(keyOf(root, peer));
    const isLacking = result?.isPresent === false;
    if (isLacking && this.#isWithin(fileLimits.copyMissingMs, result.atMs)) return true;
    const { unanswered = 0, atMs = 0 } = this.#peers.get(peer) ?? {};
    return unanswered >= fileLimits.probeTriesMax && this.#isWithin(fileLimits.copyMissingMs, atMs);
  }

  /** Checks a copy in the background, or does nothing if the member has to wait. */
  start(root: string, peer: PeerId): void {
    if (this.#stopped.signal.aborted || !this.#mayProbe(peer)) return;
    const running = this.#check(root, peer).finally(() => {
      this.#running.delete(peer);
      this.#deps.onResult();
    });
    this.#running.set(peer, running);
  }

  /** Lets failed checks be repeated at once, since a user waits. The limit on bytes still applies. */
  hurry(): void {
    for (const [key, { isPresent }] of Array.from(this.#results))
      if (!isPresent) this.#results.delete(key);
    for (const [peer, last] of Array.from(this.#peers))
      this.#peers.set(peer, { ...last, atMs: Number.NEGATIVE_INFINITY });
  }

  /** Resolves when the checks that are under way have ended. */
  async settled(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  stop(): Promise<void> {
    this.#stopped.abort();
    return this.settled();
  }

  #mayProbe(peer: PeerId): boolean {
    if (this.#running.has(peer) || this.#running.size >= fileLimits.probesAtOnceMax) return false;
    const last = this.#peers.get(peer);
    if (last === undefined) return true;
    if (last.unanswered > 0 && this.#isWithin(fileLimits.probeRetryMs, last.atMs)) return false;
    return last.sentUntilMs <= this.#deps.clock.monotonicMs() + fileLimits.probeBurstMs;
  }

  async #check(root: string, peer: PeerId): Promise<void> {
    const { clock, log, metrics } = this.#deps;
    const { copy, detail, bytes } = await this.#probe(root, peer);
    if (this.#stopped.signal.aborted) return;
    const atMs = clock.monotonicMs();
    const { sentUntilMs = 0, unanswered = 0 } = this.#peers.get(peer) ?? {};
    this.#peers.set(peer, {
      sentUntilMs: Math.max(sentUntilMs, atMs) + (bytes * 1_000) / fileLimits.probeBytesPerSecond,
      unanswered: copy === "unknown" ? unanswered + 1 : 0,
      atMs,
    });
    metrics.count("files.copies_checked");
    if (copy !== "unknown") {
      this.#results.set(keyOf(root, peer), { isPresent: copy === "present", atMs });
    }
    if (copy === "present") return;
    metrics.count(copy === "missing" ? "files.copies_missing" : "files.copies_unverified");
    log.warn("could not verify the copy of a share that a member reports", {
      peer,
      root,
      reason: detail,
    });
  }

  async #probe(root: string, peer: PeerId): Promise<ProbeResult> {
    const { fetcher, clock } = this.#deps;
    const late = new AbortController();
    const cancel = clock.after(fileLimits.probeMs, () => late.abort());
    try {
      const signal = AbortSignal.any([this.#stopped.signal, late.signal]);
      return await fetcher.probe(parseRootCid(root), peer, signal);
    } catch (error) {
      // what it has sent is unknown then, and a member may send slowly and without an end
      const seconds = late.signal.aborted ? fileLimits.probeMs / 1_000 : 0;
      const bytes = seconds * fileLimits.probeBytesPerSecond;
      return { copy: "unknown", detail: toCoterieError(error).message, bytes };
    } finally {
      cancel();
    }
  }

  #isWithin(durationMs: number, sinceMs: number): boolean {
    return this.#deps.clock.monotonicMs() - sinceMs < durationMs;
  }
}

function keyOf(root: string, peer: PeerId): string {
  return `${root} ${peer}`;
}
