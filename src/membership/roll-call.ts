/**
 * Several suspicions in a short time may mean that the network has split. A split closes no connection, so many neighbours and much of the
 * gossip mesh may be gone without this node knowing. It therefore calls the roll:
 *
 * 1. It probes every neighbour, and the canvass (canvass.ts) looks for members that nobody on this side is connected to.
 * 2. It sends each suspicion and each refutation to all neighbours. So a suspicion reaches its member, and the refutation returns, over
 *    any links that still work.
 *
 * Any member can provoke roll calls, so their work is bounded. They never overlap, and in each a neighbour gets one probe, one batch per
 * round, and a few updates about each member.
 */
import { median } from "../core/percentile.ts";
import type { PeerId } from "../core/ports.ts";
import type { Patience } from "./patience.ts";
import { membershipLimits } from "./limits.ts";
import type { MemberState, MemberTable } from "./member-table.ts";
import type { MemberUpdate } from "./messages.ts";
import type { Prober } from "./probe.ts";
import type { PushPull } from "./push-pull.ts";

type RollCallDeps = {
  readonly members: MemberTable;
  readonly pushPull: PushPull;
  readonly prober: Prober;
  readonly aliveNeighbours: () => readonly MemberState[];
  readonly roundTripMs: (peer: PeerId) => number;
  readonly patience: Patience;
};

type Sign = { readonly peer: PeerId; readonly atMs: number };

const never = Number.POSITIVE_INFINITY;

export class RollCall {
  readonly #deps: RollCallDeps;
  /** The hold on suspicions, until it has run out once. */
  #hold: { readonly sinceMs: number; readonly untilMs: number } | undefined;
  #beginMs = never;
  #endMs = Number.NEGATIVE_INFINITY;
  #roundMs = never;
  #lastSuspicion: Sign | undefined;
  #lastTrouble: Sign | undefined;
  /** The members whose updates go out in the next round, with the neighbours that have sent the same. */
  readonly #news = new Map<PeerId, Set<PeerId>>();
  /** How many updates about each member this roll call has sent. */
  readonly #sent = new Map<PeerId, number>();

  constructor(deps: RollCallDeps) {
    this.#deps = deps;
  }

  isOpen(nowMs: number): boolean {
    return nowMs < this.#endMs;
  }

  onSuspected(peer: PeerId, nowMs: number): void {
    this.#beginAfter([this.#lastSuspicion, this.#lastTrouble], peer, nowMs);
    this.#lastSuspicion = { peer, atMs: nowMs };
    this.spread(peer, nowMs);
  }

  /** A ping is overdue, a link is lost, or this node was accused. That is common on slow links, so it counts only together with a suspicion. */
  onTrouble(peer: PeerId, nowMs: number): void {
    this.#beginAfter([this.#lastSuspicion], peer, nowMs);
    this.#lastTrouble = { peer, atMs: nowMs };
  }

  /** Schedules a roll call if one of the signs is recent, and about another member. */
  #beginAfter(signs: readonly (Sign | undefined)[], peer: PeerId, nowMs: number): void {
    const sinceMs = nowMs - membershipLimits.rollCallSignsMs;
    const isSecond = signs.some((sign) => sign && sign.peer !== peer && sign.atMs > sinceMs);
    if (isSecond) this.#beginMs = Math.max(nowMs, this.#endMs);
  }

  /** Sends the current update about a member to all neighbours soon, if a roll call is open. */
  spread(peer: PeerId, nowMs: number): void {
    const count = this.#sent.get(peer) ?? 0;
    if (!this.isOpen(nowMs) || count >= membershipLimits.rollCallUpdatesMax) return;
    if (!this.#news.has(peer)) this.#sent.set(peer, count + 1);
    this.#news.set(peer, new Set());
    this.#roundMs = Math.min(
      this.#roundMs,
      nowMs + membershipLimits.rollCallRoundMs * this.#deps.patience.slowdown(),
    );
  }

  isSpreading(peer: PeerId): boolean {
    return this.#news.has(peer);
  }

  /** A neighbour that has sent an update does not need it back. */
  onReceived(from: PeerId, update: MemberUpdate): void {
    const senders = this.#news.get(update.record.peer);
    if (senders !== undefined && this.#deps.members.matches(update)) senders.add(from);
  }

  nextMs(): number {
    return Math.min(this.#beginMs, this.#roundMs);
  }

  /** Returns true if a roll call has begun. */
  tick(nowMs: number): boolean {
    if (nowMs >= this.#roundMs) this.#sendNews();
    this.#holdAgainIfCutOff(nowMs);
    if (nowMs < this.#beginMs) return false;
    const { aliveNeighbours, patience, members, prober, pushPull } = this.#deps;
    // Only the first of a series holds suspicions, or a hostile member could keep them open for ever.
    const isFirst = this.#beginMs > this.#endMs;
    if (isFirst && !pushPull.isAlone && !this.#isFullMesh()) {
      this.#hold = { sinceMs: nowMs, untilMs: nowMs + this.#regroupMs() };
      patience.hold(this.#hold.untilMs - nowMs);
    }
    this.#beginMs = never;
    this.#endMs = nowMs + membershipLimits.rollCallMs;
    this.#sent.clear();
    // Under overload, probing again would accuse slow neighbours, and each accusation would prolong the series.
    if (isFirst || !patience.isOverloaded)
      for (const { peer } of aliveNeighbours()) prober.probeSoon(peer, nowMs);
    for (const { peer, status } of members.suspectedOrFailed())
      if (status === "suspect") this.spread(peer, nowMs);
    return true;
  }

  /** A node that nobody has answered cannot have heard a refutation. On a small side, its canvass has most of the group to dial. */
  #holdAgainIfCutOff(nowMs: number): void {
    const { patience, prober } = this.#deps;
    if (this.#hold === undefined || nowMs < this.#hold.untilMs) return;
    if (!prober.hasAnswerSince(this.#hold.sinceMs))
      patience.hold(membershipLimits.rollCallRegroupMs);
    this.#hold = undefined;
  }

  #regroupMs(): number {
    const { pushPull, roundTripMs } = this.#deps;
    const { rollCallRegroupMs, rollCallRegroupRoundTrips } = membershipLimits;
    // The slowest round trip is often one that met a busy process, and says nothing about the links.
    const usualMs = median(Array.from(pushPull.neighbours(), roundTripMs));
    return rollCallRegroupMs + Math.min(rollCallRegroupMs, rollCallRegroupRoundTrips * usualMs);
  }

  #isFullMesh(): boolean {
    const { members, pushPull } = this.#deps;
    return members.live
      .successors()
      .every(
        ({ peer, status }) =>
          status !== "alive" || pushPull.isConnected(peer) || this.#deps.prober.isProbing(peer),
      );
  }

  #sendNews(): void {
    const { members, pushPull } = this.#deps;
    for (const neighbour of pushPull.neighbours()) {
      const unknown = [...this.#news].flatMap(([peer, senders]) =>
        senders.has(neighbour) ? [] : (members.updateOf(peer) ?? []),
      );
      // Suspicions of others would be stale by the time that they reach a neighbour across the split.
      const isAcross =
        members.get(neighbour)?.status !== "alive" || this.#deps.prober.isOverdue(neighbour);
      pushPull.sendUpdates(
        neighbour,
        unknown.filter(
          ({ record, suspected }) => !isAcross || !suspected || record.peer === neighbour,
        ),
      );
    }
    this.#news.clear();
    this.#roundMs = never;
  }
}
