/**
 * How member updates spread when plain gossip is not enough:
 *
 * - `RebroadcastQueue`: updates that were new in a push/pull go on as gossip, each after a random delay. Neighbours of
 *   a new node learn the same updates at the same time; a node that hears one by gossip first does not send it again. Many
 *   at once, as after a partition, go to each neighbour in one frame instead.
 * - `suspectsAmong`: suspects are told that they are suspected, and others are asked about those out of reach, in case this
 *   node missed the refutation.
 */
import type { PeerId, Random } from "../core/ports.ts";
import { membershipLimits } from "./limits.ts";
import type { MemberState } from "./member-table.ts";
import type { MemberUpdate } from "./messages.ts";

/** Infinite for none. */
export function earliest(timesMs: readonly number[]): number {
  return timesMs.reduce((first, ms) => Math.min(first, ms), Number.POSITIVE_INFINITY);
}

export class RebroadcastQueue {
  readonly #random: Random;
  readonly #dueMs = new Map<PeerId, number>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Schedules the update about a member. */
  add(peer: PeerId, nowMs: number): void {
    if (this.#dueMs.has(peer)) return;
    this.#dueMs.set(peer, nowMs + this.#random.float() * membershipLimits.rebroadcastDelayMs);
  }

  /** Another node published the same update. Returns true if it was waiting here. */
  cancel(peer: PeerId): boolean {
    return this.#dueMs.delete(peer);
  }

  /** If enough are waiting for a batch, all go with the first. */
  takeDue(nowMs: number): PeerId[] {
    const isBatch =
      this.#dueMs.size >= membershipLimits.batchedUpdatesMin && nowMs >= this.nextMs();
    const due = [...this.#dueMs]
      .filter(([, dueMs]) => isBatch || nowMs >= dueMs)
      .map(([peer]) => peer);
    for (const peer of due) this.#dueMs.delete(peer);
    return due;
  }

  nextMs(): number {
    return earliest([...this.#dueMs.values()]);
  }
}

export type Suspects = {
  /** Connected members; they may not know that they are suspected. */
  readonly connected: readonly MemberUpdate[];
  /** Members out of reach; this node may have missed that they refuted the suspicion. */
  readonly unreachable: readonly MemberUpdate[];
  /** True if there are members without a record. */
  readonly hasUnknown: boolean;
  /** True if this has to be repeated after `membershipLimits.suspectNotifyMs`. */
  readonly isOpen: boolean;
};

/** Which of these suspected and failed members to notify or ask about now. Failed ones are asked about less and less often. */
export function suspectsAmong(
  members: Iterable<MemberState>,
  pushPull: { isConnected(peer: PeerId): boolean },
  nowMs: number,
): Suspects {
  const connected: MemberUpdate[] = [];
  const unreachable: MemberUpdate[] = [];
  let hasUnknown = false;
  let isOpen = false;
  for (const member of members) {
    const { peer, record, status } = member;
    if (record !== undefined && pushPull.isConnected(peer)) {
      isOpen = true;
      connected.push({ record, suspected: true });
      continue;
    }
    const isDue = status === "suspect" || takeRecheck(member, nowMs);
    isOpen ||= status === "suspect" || member.recheckMs < Number.POSITIVE_INFINITY;
    if (!isDue) continue;
    if (record === undefined) hasUnknown = true;
    else unreachable.push({ record, suspected: true });
  }
  return { connected, unreachable, hasUnknown, isOpen };
}

/** True if it is time to ask about a failed member again; then also schedules the next time, if there is one. */
function takeRecheck(member: MemberState, nowMs: number): boolean {
  if (nowMs < member.recheckMs) return false;
  member.recheckIntervalMs *= 2;
  const isLast = member.recheckIntervalMs > membershipLimits.failedProbeBackoffMsMax;
  member.recheckMs = isLast ? Number.POSITIVE_INFINITY : nowMs + member.recheckIntervalMs;
  return true;
}
