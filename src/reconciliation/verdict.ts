/**
 * Decides whether an entry was deleted, when its deletion has been collected (state/deletions.ts). One store, the *holder*, has the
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
 *  - Nothing is erased. A store vouches only for what it has taken in (state/version-vector.ts), and loses an entry only to a later
 *    write, or to damage, after which it vouches for nothing. Releases up to 0.4.0 vouched for damaged entries too. Such a claim does
 *    harm only past cases 2, 4 and 5, and deletions wait for absent members, so those stay in case 5. What is presumed deleted is saved.
 *  - States become equal. Every verdict ends the difference: the witness takes the entry, or the holder drops it, or the witness signs
 *    a new deletion that reaches the holder like any other (obsolete-entries.ts).
 *  - Nothing comes back. A witness that held the deletion still has it, or its proof (case 3). Case 8 covers those that only learned
 *    the outcome, such as new members, and deletions that have left the archive.
 *  - A hostile member gains nothing. Any member may sign the deletions that a witness signs, and only an outdated holder drops an
 *    entry without one.
 */
import { limits } from "../core/limits.ts";
import { joinContexts } from "../state/deletion-archive.ts";
import { type Entry, mergeClasses } from "../state/entry.ts";
import { timestampAt } from "../state/hybrid-clock.ts";
import { supersedesEntry, type VersionedEntry } from "../state/merge.ts";
import { rosterNamespace } from "../state/statements.ts";

export type Verdict = "keep" | "deleted" | "presumed";

export type JudgedEntry = VersionedEntry & { readonly namespace: string };

/** What the witness knows about the entry. A holder learns only the first two from its peer. */
export type Witness = {
  readonly horizon: bigint;
  /** Of the entry's writer, in the version vector. */
  readonly version: bigint | undefined;
  readonly archived?: VersionedEntry | undefined;
  readonly hasOlder?: boolean;
};

/** `holderEqualMs` is when the holder was last in sync, or 0 if it is new. */
export function verdictOn(judged: JudgedEntry, witness: Witness, holderEqualMs: number): Verdict {
  const { horizon, version = -1n, archived, hasOlder = false } = witness;
  if (deletionOf(judged) === undefined) return "keep";
  if (judged.stamp >= horizon) return "keep";
  if (archived !== undefined && supersedesEntry(archived, judged)) return "deleted";
  if (!mayBePresumed(judged)) return "keep";
  if (!mayHaveMissed(holderEqualMs, horizon)) return "keep";
  if (version < judged.stamp) return "keep";
  return hasOlder ? "keep" : "presumed";
}

/** True if a node that was last in sync at `equalMs` may have missed a deletion before this horizon. */
export function mayHaveMissed(equalMs: number, horizon: bigint): boolean {
  return equalMs > 0 && timestampAt(equalMs) < horizon;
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

/** An export can hold the first three, and a folder keeps a deleted file in its history. */
const recoverableTypes = [
  `${mergeClasses.lastWriterWins} register`,
  `${mergeClasses.multiValue} multi`,
  `${mergeClasses.multiValue} set`,
  `${mergeClasses.multiValue} path`,
];
/** The keys of `sys` that members delete when they withdraw an offer or a request. */
const announcementKey = /^members\/[^/]+\/(?:lending$|services\/|requests\/)/;

function mayBePresumed({ namespace, entry }: JudgedEntry): boolean {
  if (namespace === rosterNamespace) return false;
  if (namespace === "sys" && !announcementKey.test(entry.key)) return false;
  return recoverableTypes.includes(`${entry.class} ${entry.type}`);
}
