import { idEndCharsMin } from "../core/short-peer-id.ts";
import { quote } from "../host/platform/shell.ts";

/** Matches labels with an id or an escape, and names that a command would read as an option, an access rule or a list. */
const needsId = /^$|^-|^all$|^tag:|[,…\\]/;

/** Returns the word that names a member in a printed command, quoted for the user's shell. `label` is what output calls the member. */
export function memberArgument(label: string, peerId: string): string {
  return needsId.test(label) ? peerId.slice(-idEndCharsMin) : quote(label);
}
