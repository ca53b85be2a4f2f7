/** The root key and a keeper's disk together open all its copies, so the key is never entered there. */
import { CoterieError } from "../../../core/errors.ts";

export const rootKeyElsewhere =
  "use the root key on a member that is trusted and no keeper; if none is left, get a ticket for a new machine with: coterie invite --recovery";

export function rootKeyRefusal(): CoterieError {
  const message = "never enter the root key on a keeper or an untrusted member";
  return new CoterieError("REFUSED", message, { hint: rootKeyElsewhere });
}
