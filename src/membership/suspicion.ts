/**
 * Decides when a suspicion that is not refuted turns into `failed`. Of the cases that apply, the one with the latest time decides:
 *
 * | | Case                                     | Not before                        | Why                                           |
 * |-|------------------------------------------|-----------------------------------|-----------------------------------------------|
 * |1| Always                                   | start + `suspicionMs` × health    | The member needs time to hear and refute it.  |
 * |2| This node has no record of the member    | start + `unheardMs`               | The two have yet to find each other.          |
 * |3| This node slept or changed networks      | that time + `unheardMs`           | It has to reconnect first.                    |
 * |4| A roll call began (roll-call.ts)         | the end of the time to regroup    | The member may have no working link yet.      |
 * |5| This process was paused                  | the time of cases 1–5 + the pause | No refutation could arrive meanwhile.         |
 * |6| The member is swamped, or refutes often  | its `busyUntilMs`                 | It is probably just slow (refutations.ts).    |
 * |7| This node is under load, not overloaded  | start + `suspicionMs` × load      | The refutation may be waiting to be read.     |
 * |8| This node is overloaded                  | start + `overloadedSuspicionMs`   | Members on its machine may be slower still.   |
 *
 * Cases 7 and 8 follow the present load, so that a burst of work that has passed does not delay the verdict.
 */
import { membershipLimits } from "./limits.ts";

export type Suspicion = {
  readonly startMs: number;
  /** This node's `refutationMultiplier` at the start (awareness.ts). */
  readonly healthMultiplier: number;
  /** The latest time that the events of cases 2 to 5 have set. */
  heldUntilMs: number;
};

export type Load = { readonly loadMultiplier: number; readonly isOverloaded: boolean };

const noLoad: Load = { loadMultiplier: 1, isOverloaded: false };

/** Applies the table above. Case 6 needs `busyUntilMs`, and cases 7 and 8 need `load`. */
export function deadlineOf(suspicion: Suspicion, busyUntilMs = 0, load: Load = noLoad): number {
  const { overloadedSuspicionMs, suspicionMs } = membershipLimits;
  const { startMs, healthMultiplier, heldUntilMs } = suspicion;
  const refuteMs = suspicionMs * healthMultiplier;
  const loadedMs = load.isOverloaded ? overloadedSuspicionMs : suspicionMs * load.loadMultiplier;
  return Math.max(startMs + refuteMs, heldUntilMs, busyUntilMs, startMs + loadedMs);
}

/** Returns the suspicion of a member without a record (case 2). */
export function unheardSince(startMs: number): Suspicion {
  return { startMs, healthMultiplier: 1, heldUntilMs: startMs + membershipLimits.unheardMs };
}
