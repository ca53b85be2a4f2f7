/**
 * Finds members that vanished together with all their probers and neighbours, as in a partition. Probe partners form small cliques, so
 * nobody else would notice. After several failures, a node also dials and probes the members that follow it in the order of keys, until
 * the next live one is connected. Between them, the remaining nodes cover every member.
 */
import type { PeerId } from "../core/ports.ts";
import { membershipLimits } from "./limits.ts";
import type { MemberTable } from "./member-table.ts";
import type { PushPull } from "./push-pull.ts";

export class Sweep {
  readonly #members: MemberTable;
  readonly #pushPull: PushPull;
  /** Times of the latest failures. */
  #failuresMs: readonly number[] = [];
  /** How many members to probe at once; 0 between sweeps. */
  #width = 0;
  #targets: PeerId[] = [];

  constructor(members: MemberTable, pushPull: PushPull) {
    this.#members = members;
    this.#pushPull = pushPull;
  }

  isTarget(peer: PeerId): boolean {
    return this.#targets.includes(peer);
  }

  onFailed(peer: PeerId, nowMs: number): void {
    const { sweepFailuresMin, sweepWindowMs, sweepGrowth, sweepTargetsMax } = membershipLimits;
    const recent = this.#failuresMs.filter((atMs) => nowMs - atMs < sweepWindowMs);
    this.#failuresMs = [...recent, nowMs].slice(-sweepFailuresMin);
    if (this.isTarget(peer)) this.#width = Math.min(sweepTargetsMax, this.#width + sweepGrowth);
    else if (this.#failuresMs.length === sweepFailuresMin) this.#width ||= 1;
  }

  chooseTargets(): readonly PeerId[] {
    this.#targets = [];
    for (const { peer } of this.#width === 0 ? [] : this.#members.live.successors()) {
      if (this.#targets.length === this.#width || this.#pushPull.isConnected(peer)) break;
      this.#targets.push(peer);
    }
    if (this.#targets.length === 0) this.#width = 0;
    return this.#targets;
  }
}
