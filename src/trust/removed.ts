import { CoterieError } from "../core/errors.ts";

export const removedText = "this node was removed from the network";
export const removedHint =
  "ask an admin to readmit it, or join again as a new member: coterie down; coterie leave; coterie join";

/** The error with which a removed node refuses what no member would ever get. `action` follows "it cannot". */
export function removedError(action: string): CoterieError {
  return new CoterieError("REFUSED", `${removedText}, so it cannot ${action}`, {
    hint: removedHint,
  });
}
