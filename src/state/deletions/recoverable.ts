/** Only a value that the user could get back is ever presumed deleted (reconciliation/verdict.ts). */
import { type Entry, mergeClasses } from "../format/entry.ts";
import { rosterNamespace } from "../format/statements.ts";

/** An export can hold the first three, and a folder keeps a deleted file in its history. */
const recoverableTypes = [
  `${mergeClasses.lastWriterWins} register`,
  `${mergeClasses.multiValue} multi`,
  `${mergeClasses.multiValue} set`,
  `${mergeClasses.multiValue} path`,
];
/** The keys of `sys` that members delete when they withdraw an offer or a request. */
const announcementKey = /^members\/[^/]+\/(?:lending$|services\/|requests\/)/;

export function isRecoverable({
  namespace,
  entry,
}: {
  readonly namespace: string;
  readonly entry: Entry;
}): boolean {
  if (entry.body === undefined || namespace === rosterNamespace) return false;
  if (namespace === "sys" && !announcementKey.test(entry.key)) return false;
  return recoverableTypes.includes(`${entry.class} ${entry.type}`);
}
