import { idEndCharsMin } from "../core/short-peer-id.ts";
import { quote } from "../host/platform/shell.ts";

/** Matches labels with an id or an escape, and names that a command would read as an option, an access rule or a list. */
const needsId = /^$|^-|^all$|^tag:|[,…\\]/;

export const isPlainName = (label: string): boolean => !needsId.test(label);

/** Returns the text that names a member in a command, not yet quoted. `label` is what output calls the member. */
export function memberToken(label: string, peerId: string): string {
  return isPlainName(label) ? label : peerId.slice(-idEndCharsMin);
}

/** As `memberToken`, quoted for the user's shell. */
export function memberArgument(label: string, peerId: string): string {
  return quote(memberToken(label, peerId));
}
