/**
 * Invariants at the points of no return, where data is erased, confirmed or trusted. An invariant checks a fact again by another road
 * than the code that decided it, so only a bug violates it: bad input and damage get errors of their own.
 *
 * A violation throws, which stops the one operation. Callers often log an error and retry, so it is also recorded here, for `status`,
 * the tests and the simulator.
 */
import { CoterieError } from "./errors.ts";

type Listener = (claim: string) => void;

/** The claims that were violated in this thread. They are constant texts, which bounds the set. */
export const violatedClaims = new Set<string>();
const listeners = new Set<Listener>();

/** Call it before the step that it guards. `claim` says what must be true, and has no names, keys or paths, since members see it. */
export function invariant(holds: boolean, claim: string): asserts holds {
  if (holds) return;
  recordViolation(claim);
  throw new CoterieError("INTERNAL", `an invariant does not hold: ${claim}`, {
    hint: "this is a bug; please report it, with the output of: coterie logs",
  });
}

/** Also takes the violations that a worker thread passes on. */
export function recordViolation(claim: string): void {
  violatedClaims.add(claim);
  for (const listener of listeners) listener(claim);
}

/** The returned function removes the listener. */
export function onViolation(listener: Listener): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
