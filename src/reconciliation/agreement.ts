/**
 * Remembers for each neighbour whether its state is in sync with this one, and since when not.
 *
 * While members write, two states are hardly ever equal, since some writes are always on their way. So a neighbour is also in sync
 * if a completed session sent it nothing but the latest writes. One that cannot write to its disk is sent the same entries again and
 * again; they grow older than that.
 *
 * Of sessions that a neighbour opened, this node only knows whether the states were equal. A neighbour without time for a session
 * (`OVERLOADED`) says nothing about its state.
 */
import type { PeerId } from "../core/ports.ts";
import type { SessionReport } from "./effects.ts";
import { syncLimits } from "./limits.ts";

/** The age of writes that gossip may not have delivered yet, and that the next session brings. */
export const latestWritesMs = 30_000;

/** Connected members become equal within this time. */
export const stuckMsMax = 60_000;

/** Failures that are further apart are unrelated, as before and after a time offline. */
const stallGapMs = 60_000;

/** A few sessions without progress are normal, as while entries are on their way. */
const fruitlessSessionsMin = 3;

export class Agreement {
  /** When a session first failed to bring the states in sync, and none has since; undefined while they are. */
  readonly #outOfSyncSinceMs = new Map<PeerId, number | undefined>();
  /** Of the sessions in a row that ran to their end, and left a difference that they could not reduce. */
  readonly #fruitless = new Map<PeerId, { readonly sinceMs: number; readonly count: number }>();
  #lastInSyncMs: number | undefined;
  #stall:
    | { readonly sinceMs: number; readonly lastMs: number; readonly isRepeated: boolean }
    | undefined;

  record(session: SessionReport, nowMs: number): void {
    const { peer } = session;
    const isInSync = judge(session);
    this.#recordStall(session, nowMs);
    this.#recordProgress(session, isInSync, nowMs);
    if (isInSync === true) {
      this.#outOfSyncSinceMs.set(peer, undefined);
      this.#lastInSyncMs = nowMs;
    } else if (isInSync === false) {
      this.#outOfSyncSinceMs.set(peer, this.#outOfSyncSinceMs.get(peer) ?? nowMs);
    }
  }

  #recordProgress(session: SessionReport, isInSync: boolean | undefined, nowMs: number): void {
    const { peer, opened, code, received, unfinished, yielded, complete, sentOlder } = session;
    if (isInSync === true || received > 0 || unfinished || yielded === true) {
      this.#fruitless.delete(peer);
    } else if (
      opened &&
      code === undefined &&
      (sentOlder || !complete || session.refuses === true)
    ) {
      const { sinceMs = nowMs, count = 0 } = this.#fruitless.get(peer) ?? {};
      this.#fruitless.set(peer, { sinceMs, count: count + 1 });
    }
  }

  /** How long sessions with the neighbour have worked without bringing the states any closer; 0 during a transfer, however long. */
  stuckForMs(peer: PeerId, nowMs: number): number {
    const { sinceMs = nowMs, count = 0 } = this.#fruitless.get(peer) ?? {};
    return count < fruitlessSessionsMin ? 0 : nowMs - sinceMs;
  }

  #recordStall({ code, durationMs, equal, received, sent }: SessionReport, nowMs: number): void {
    const hasSent = sent > 0 && (code === undefined || durationMs >= syncLimits.syncSessionMsMax);
    if (equal || received > 0 || hasSent) this.#stall = undefined;
    else if (code === "TIMEOUT" || code === "UNREACHABLE") {
      const before =
        this.#stall && nowMs - this.#stall.lastMs < stallGapMs ? this.#stall : undefined;
      const sinceMs = before?.sinceMs ?? nowMs - durationMs;
      this.#stall = { sinceMs, lastMs: nowMs, isRepeated: before !== undefined };
    }
  }

  /** How long all sessions have broken off without any progress, across reconnections; 0 unless that has happened repeatedly. */
  stalledForMs(nowMs: number): number {
    const stall = this.#stall;
    return stall?.isRepeated && nowMs - stall.lastMs < stallGapMs
      ? stall.lastMs - stall.sinceMs
      : 0;
  }

  forget(peer: PeerId): void {
    this.#outOfSyncSinceMs.delete(peer);
    this.#fruitless.delete(peer);
  }

  /** How long the neighbour has been out of sync: 0 if it is not, undefined if no session has shown it. */
  outOfSyncForMs(peer: PeerId, nowMs: number): number | undefined {
    if (!this.#outOfSyncSinceMs.has(peer)) return undefined;
    return nowMs - (this.#outOfSyncSinceMs.get(peer) ?? nowMs);
  }

  /** How long ago this node was last in sync with any neighbour; undefined if never. */
  inSyncAgoMs(nowMs: number): number | undefined {
    return this.#lastInSyncMs === undefined ? undefined : nowMs - this.#lastInSyncMs;
  }
}

/** Undefined if the session does not show it. */
function judge(session: SessionReport): boolean | undefined {
  const { opened, equal, unfinished, code, received, sent, sentOlder } = session;
  if (equal) return true;
  if (!opened || code === "OVERLOADED") return undefined;
  if (code !== undefined || unfinished || sentOlder) return false;
  return received + sent > 0 ? true : undefined;
}
