/**
 * A cause hides its consequences: a removed member is told that it was removed, and not also that its council has no majority.
 *
 * 1. The registry says which codes follow from which.
 * 2. Only an error hides anything, so hiding never makes a node healthy. A clock that is off by seconds explains nothing either.
 * 3. A consequence is marked rather than dropped, since scripts and alerts match on its code.
 */
import type { Problem } from "../../framework/problem.ts";
import { causesOf } from "../../framework/problem-registry.ts";

export const isError = ({ severity }: Problem): boolean => severity === "error";

/** Sets `causedBy` to a cause that is not hidden itself. Returns errors before warnings, and in each group consequences last. */
export function markConsequences<Found extends Problem>(problems: readonly Found[]): Found[] {
  const errors = problems.filter(isError);
  const rootOf = (problem: Problem): string | undefined => {
    if (problem.hasOwnCause) return undefined;
    const cause = errors.find(({ code }) => causesOf(problem.code).includes(code));
    return cause && (rootOf(cause) ?? cause.code);
  };
  const rank = (problem: Problem): number =>
    (isError(problem) ? 0 : 2) + (problem.causedBy === undefined ? 0 : 1);
  return problems
    .map((problem) => {
      const causedBy = rootOf(problem);
      return causedBy === undefined ? problem : { ...problem, causedBy };
    })
    .toSorted((a, b) => rank(a) - rank(b));
}
