/** Lets a test see the violated invariants of the commands and daemons that it starts, even if they only log the error. */
import { appendFileSync } from "node:fs";
import { onViolation } from "../core/invariant.ts";

/** The underscore keeps it apart from the variables of settings. */
export const violationsVariable = "_COTERIE_VIOLATIONS_FILE";

function appendClaim(claim: string): void {
  const file = process.env[violationsVariable];
  if (file) appendFileSync(file, `${claim}\n`);
}

/** Appends each violated claim as a line, if the variable names a file. Further calls change nothing. */
export function writeViolationsToFile(): void {
  onViolation(appendClaim);
}
