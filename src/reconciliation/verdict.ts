/**
 * Decides whether an entry was deleted, when its deletion has been collected (state/storage/deletions.ts). One store, the *holder*, has the
 * entry, and another, the *witness*, lacks it. The first case that applies decides:
 *
 * | | Case                                                         | Verdict  | Why                                              |
 * |-|--------------------------------------------------------------|----------|--------------------------------------------------|
 * |1| No deletion of such an entry is ever collected               | keep     | The ordinary merge decides.                      |
 * |2| It is not older than the witness's horizon                   | keep     | Its deletion is later, and would still be there. |
 * |3| The witness has archived a deletion that supersedes it       | deleted  | That is proof, and rests on nobody's word.       |
 * |4| It is about membership or access, or no copy can be saved    | keep     | A mistake could not be undone.                   |
 * |5| The holder was in sync after the horizon, or is new          | keep     | It has missed no collected deletion.             |
 * |6| The witness's version vector does not cover it               | keep     | It never arrived.                                |
 * |7| The witness has an entry that its deletion would supersede   | keep     | That entry would be gone too.                    |
 * |8| Otherwise                                                    | presumed | The witness took it in, and has lost it since.   |
 *
 * Why this is right:
 *
 *  - Nothing is erased. A store vouches only for what it has taken in (state/deletions/version-vector.ts). It loses an entry to a later write, to
 *    damage, after which it vouches for nothing, or to a rollback, which takes the claim back too (state/author/own-spans.ts). Releases up to
 *    0.5.0 could claim more. In the public state, case 5 shields members from that, since deletions wait for the absent. What is
 *    presumed deleted is saved.
 *  - States become equal. Every verdict ends the difference: the witness takes the entry, or the holder drops it, or the witness signs
 *    a new deletion that reaches the holder like any other (obsolete-entries.ts).
 *  - Nothing comes back. A witness that held the deletion still has it, or its proof (case 3). Case 8 covers those that only learned
 *    the outcome, such as new members, and deletions that have left the archive.
 *  - A hostile member gains nothing. Any member may sign the deletions that a witness signs, and only an outdated holder drops an
 *    entry without one. An untrusted member may sign none, so no session with it has a version vector (directory/).
 */
import { limits } from "../core/limits.ts";
import { joinContexts } from "../state/deletions/deletion-archive.ts";
import { type Entry, mergeClasses } from "../state/format/entry.ts";
import { timestampAt } from "../state/hybrid-clock.ts";
import { supersedesEntry, type VersionedEntry } from "../state/merge.ts";
import { isRecoverable } from "../state/deletions/recoverable.ts";
import type { LastSync } from "./last-sync.ts";

/** The cases, in the order of the table. */
export const verdicts = {
  "never collected": "keep",
  young: "keep",
  archived: "deleted",
  irreversible: "keep",
  "recent holder": "keep",
  "not vouched for": "keep",
  "covers a live entry": "keep",
  "vouched for": "presumed",
} as const;

export type VerdictCase = keyof typeof verdicts;
export type Verdict = (typeof verdicts)[VerdictCase];

export type JudgedEntry = VersionedEntry & { readonly namespace: string };

/** What the witness knows about the entry. A holder learns only the first two from its peer. */
export type Witness = {
  readonly horizon: bigint;
  /** True if its version vector covers the entry. */
  readonly vouches: boolean;
  readonly archived?: VersionedEntry | undefined;
  readonly hasOlder?: boolean;
};

/** Returns the case of the table above that applies. `holder` is when the holder was last in sync. */
export function caseOf(judged: JudgedEntry, witness: Witness, holder: LastSync): VerdictCase {
  const { horizon, vouches, archived, hasOlder = false } = witness;
  if (deletionOf(judged) === undefined) return "never collected";
  if (judged.stamp >= horizon) return "young";
  if (archived !== undefined && supersedesEntry(archived, judged)) return "archived";
  if (!isRecoverable(judged)) return "irreversible";
  if (!mayHaveMissed(holder, horizon)) return "recent holder";
  if (!vouches) return "not vouched for";
  return hasOlder ? "covers a live entry" : "vouched for";
}

/** True if a node with this last sync may have missed a deletion before the horizon. */
export function mayHaveMissed(lastSync: LastSync, horizon: bigint): boolean {
  if (lastSync === "never") return false;
  return lastSync === "unknown" ? horizon > 0n : timestampAt(lastSync) < horizon;
}

/** Returns a deletion that supersedes the value, and nothing that was written since. Undefined unless it could be collected. */
export function deletionOf({ entry, writer, stamp }: VersionedEntry): Entry | undefined {
  const { class: entryClass, type, key } = entry;
  if (entry.body === undefined || entry.epoch !== undefined) return undefined;
  if (entryClass === mergeClasses.lastWriterWins)
    return { class: entryClass, type, key, epoch: stamp };
  if (entryClass !== mergeClasses.multiValue) return undefined;
  const context = joinContexts(entry.context ?? [], [{ writer, stamp }]);
  if (context.length > limits.contextWritersMax) return undefined;
  return { class: entryClass, type, key, context };
}
