/**
 * How much longer than usual this node waits for others, since a node that is slow itself would accuse healthy members. Patience grows with
 * its load, and with the score of Lifeguard (Dadgar, Phillips, Currey: arXiv:1707.00788), which counts signs of local trouble.
 *
 * Suspicions run on two clocks, which both stand still while the process is paused. *Running time* is otherwise real time. *Listening time*
 * passes more slowly the more patient the node is, so a change of load affects only what is left of a suspicion.
 */
import { membershipLimits } from "./limits.ts";

const scoreMax = 7;
const overloadMin = 3;
const longPauseMs = 1_500;

/** A timer that fires this late shows that the process was paused or starved. */
export const lateTimerMsMin = 400;

/** The readings that both clocks must reach. */
export type Deadline = { readonly runningMs: number; readonly listeningMs: number };

export class Patience {
  /** As in `Clock`. */
  readonly slowdown: () => number;
  readonly #lastingSlowdown: () => number;
  #score = 0;
  #nowMs = 0;
  #runningMs = 0;
  #listeningMs = 0;
  /** No deadline comes before this running time. */
  #heldUntilMs = Number.NEGATIVE_INFINITY;

  constructor(slowdown: () => number = () => 1, lastingSlowdown: () => number = () => 1) {
    this.slowdown = slowdown;
    this.#lastingSlowdown = lastingSlowdown;
  }

  /** From 0 (healthy) to 7. */
  get score(): number {
    return this.#score;
  }

  /** The slowdown that has lasted and is not over, from 1 to 6. */
  get load(): number {
    return Math.min(this.#lastingSlowdown(), this.slowdown());
  }

  /** Roll calls then do less, since their work would add to the load. */
  get isOverloaded(): boolean {
    return this.load >= overloadMin;
  }

  /** Multiplies every wait that can end in a suspicion. A low score hardly counts, since each refutation raises it. */
  get factor(): number {
    return Math.max(1 + this.#score ** 2 / 16, this.load);
  }

  /** Real time for each unit of listening time. A machine with a high load may host other members that are far slower still. */
  get #stretch(): number {
    return Math.max(this.factor, this.load ** 2 / 2);
  }

  /** Moves the clocks to the present. `pausedMs` of the time since the last call do not count. */
  advance(nowMs: number, pausedMs: number): void {
    const ranMs = Math.max(0, nowMs - this.#nowMs - pausedMs);
    this.#nowMs = nowMs;
    this.#runningMs += ranMs;
    this.#listeningMs += ranMs / this.#stretch;
    if (pausedMs > 0) this.#addToScore(pausedMs >= longPauseMs ? 3 : 1);
  }

  /** The end of a suspicion that begins now, and lasts for at least `runningMsMin`. */
  deadline(runningMsMin = 0): Deadline {
    return {
      runningMs: this.#runningMs + runningMsMin,
      listeningMs: this.#listeningMs + membershipLimits.suspicionMs,
    };
  }

  /** Lets no deadline come for this long, since members may have no link on which to refute. */
  hold(forMs: number): void {
    this.#heldUntilMs = Math.max(this.#heldUntilMs, this.#runningMs + forMs);
  }

  /** The whole milliseconds until a deadline, if patience stays as it is. */
  msUntil({ runningMs, listeningMs }: Deadline): number {
    const toRunMs = Math.max(runningMs, this.#heldUntilMs) - this.#runningMs;
    return Math.ceil(Math.max(0, toRunMs, (listeningMs - this.#listeningMs) * this.#stretch));
  }

  /** No helper answered an indirect ping, or this node had to refute a suspicion. */
  degrade(): void {
    this.#addToScore(1);
  }

  /** A probe was answered in time. */
  improve(): void {
    this.#addToScore(-1);
  }

  #addToScore(points: number): void {
    this.#score = Math.max(0, Math.min(scoreMax, this.#score + points));
  }
}
