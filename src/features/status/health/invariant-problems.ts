import { violatedClaims } from "../../../core/invariant.ts";
import { failure, type Problem, published } from "../../framework/problem.ts";

const fix = "report this bug, with the output of coterie logs; then run: coterie restart";

/** One problem for each invariant that was violated since this process started. */
export function invariantProblems(): Problem[] {
  return Array.from(violatedClaims, (claim) => {
    const message = `a safety check stopped an operation, because this does not hold: ${claim}`;
    return published(failure("INVARIANT_VIOLATED", message, fix));
  });
}
