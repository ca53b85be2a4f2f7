/** The parts of a conditional write (precondition.ts) that browsers use too. */
import { CoterieError } from "../core/errors.ts";

/** The etag of what does not exist, or was deleted. */
export const absentEtag = "none";

export function changedError(what: string, expected?: string): CoterieError {
  const reason = expected === absentEtag ? "already exists" : "has changed meanwhile";
  return new CoterieError("CHANGED", `nothing was done, since ${what} ${reason}`, {
    hint: "look at it again before you repeat this",
  });
}
