/**
 * Finds members that vanished together with all their probers and neighbours, as in a partition. Probe partners form small cliques, so
 * nobody else would notice. In a roll call, or after several failures, a node also dials and probes the members that follow it in the order
 * of keys, up to the first that answers. Between them, the remaining nodes cover every member, and form a ring again.
 */
import type { PeerId } from "../core/ports.ts";
import { membershipLimits } from "./limits.ts";
import type { MemberState, MemberTable } from "./member-table.ts";

type CanvassDeps = {
  readonly members: MemberTable;
  /** True for a neighbour that answers, and for a member that answers a handshake or has just sent a record. */
  readonly answers: (member: MemberState) => boolean;
  /** Time for the targets to answer a dial before twice as many are tried. */
  readonly stepMs: () => number;
};

export class Canvass {
  readonly #deps: CanvassDeps;
  /** Times of the latest failures. */
  #failuresMs: readonly number[] = [];
  /** How many members to try at once; 0 between canvasses. */
  #width = 0;
  #stepEndMs = Number.NEGATIVE_INFINITY;
  #targets: MemberState[] = [];

  constructor(deps: CanvassDeps) {
    this.#deps = deps;
  }

  isTarget(peer: PeerId): boolean {
    return this.#targets.some((target) => target.peer === peer);
  }

  begin(): void {
    this.#width ||= 1;
  }

  onFailed(nowMs: number): void {
    const { canvassFailuresMin, canvassWindowMs } = membershipLimits;
    const recent = this.#failuresMs.filter((atMs) => nowMs - atMs < canvassWindowMs);
    this.#failuresMs = [...recent, nowMs].slice(-canvassFailuresMin);
    if (this.#failuresMs.length === canvassFailuresMin) this.begin();
  }

  /** When to call `chooseTargets` again. */
  nextMs(): number {
    return this.#targets.length === 0 ? Number.POSITIVE_INFINITY : this.#stepEndMs;
  }

  /** Suspects are dialled too, since one that has no working link cannot refute. */
  chooseTargets(nowMs: number): readonly MemberState[] {
    const { members, answers, stepMs } = this.#deps;
    if (nowMs >= this.#stepEndMs) {
      const isInVain = this.#targets.length === this.#width && !this.#targets.some(answers);
      if (isInVain) this.#width = Math.min(membershipLimits.canvassTargetsMax, 2 * this.#width);
      this.#stepEndMs = nowMs + stepMs();
    }
    this.#targets = [];
    for (const member of this.#width === 0 ? [] : members.live.successors()) {
      if (this.#targets.push(member) === this.#width || answers(member)) break;
    }
    if (this.#targets.every(answers)) this.#width = 0;
    return this.#targets;
  }
}
