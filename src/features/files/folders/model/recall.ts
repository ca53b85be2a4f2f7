/**
 * Decides whether an old file returns. A path loses its base while it is ignored, and when its
 * directory joins again. Without a base, an outdated file looks new and a deleted one looks
 * unfetched, so both would return. With the wrong base, a file from a backup would replace newer
 * work. The first matching case applies. Design: docs/internals/folders.md, "Coming back".
 *
 *   The disk has                                  It counts as   Its base
 *   nothing, and `countsAsDeleted`                deleted        the shelved version
 *   nothing                                       unfetched      none
 *   anything, and the path was only ignored       the user's     the shelved version
 *   the shelved version, or an earlier one        untouched      that version
 *   other content that is not older, or `wasSeen` edited         the shelved version
 *   other content                                 unrelated      none
 *
 * These are guesses about the time out of sight, so they end once the shelved file has been seen
 * again. The path may still have to wait, but all that happens to it from then on is the user's.
 *
 * If the base's entry is missing after a join, a writer publishes the file again. An untouched or
 * deleted file first waits for the other writers, since one of them may have that entry.
 *
 * Example: Bob leaves with version 2 of a file, Ann writes version 3, and Bob joins again. If he
 * still has 2, or 1 from a backup, that is his base and 3 replaces it. If he has edited 2, his edit
 * is concurrent with 3. If he has removed the file, he fetches 3.
 */
import { timestampMs } from "../../../../state/hybrid-clock.ts";
import { type Content, hasSameBytes } from "./content.ts";
import { ignoreFile } from "./paths.ts";
import type { JoinCause } from "./phase.ts";
import { contendersOf, type Version } from "./planner.ts";
import { covers, joinVectors, type Vector } from "./vector.ts";

type OnDisk = { readonly stat?: { readonly mtimeMs: number } | undefined };
export type FormerBase = Version & OnDisk;

/** How a path lost its base. */
export type Absence = {
  readonly cause: "ignored" | JoinCause;
  /** The directory that was ignored as a whole, unless the user has emptied it. */
  readonly within?: string | undefined;
  /** True if the file was still there when the path came back into sight, and it had to wait. */
  readonly wasSeen?: boolean | undefined;
};

export type Comeback<Base extends FormerBase> = {
  readonly path: string;
  readonly disk: { readonly content: Content } & OnDisk;
  readonly shelved: (Absence & { readonly base: Base }) | undefined;
  /** The path's earlier versions that a backup may have brought back, the oldest first. */
  readonly earlier: readonly Base[];
  readonly live: readonly Version[];
  readonly mayWrite: boolean;
  /** True until every other writer has been heard, or the user has chosen not to wait. */
  readonly awaitsWriters: boolean;
};

export type Recall<Base> =
  /** The path gets no base, so the planner treats it as new. */
  | { readonly kind: "forget" }
  /** The disk's content derives from the base. */
  | { readonly kind: "resume"; readonly base: Base }
  /** The disk's content is published over the base, even if the two are equal. */
  | { readonly kind: "republish"; readonly base: Base }
  /** The base stays on the shelf until more entries have arrived. */
  | { readonly kind: "wait" };

export function recall<Base extends FormerBase>(comeback: Comeback<Base>): Recall<Base> {
  const { path, disk, shelved, live, mayWrite, awaitsWriters } = comeback;
  if (disk.stat === undefined) return recallMissing(comeback);
  if (shelved?.cause === "ignored") return { kind: "resume", base: shelved.base };
  const untouched = untouchedVersion(comeback);
  const base = untouched ?? editedVersion(comeback);
  if (base === undefined || Object.keys(base.vector).length === 0) return { kind: "forget" };
  const hasOwnEntry = hasEntry(base, live);
  if (!mayWrite) return hasOwnEntry ? { kind: "resume", base } : { kind: "forget" };
  // The ignore file never waits, since the whole folder would wait with it.
  const mayWait = untouched !== undefined && shelved !== undefined && path !== ignoreFile;
  const lacksEntry = !hasOwnEntry || hasOutlivedRival(base, live);
  if (lacksEntry && mayWait && awaitsWriters) return { kind: "wait" };
  if (!hasOwnEntry) return { kind: "republish", base };
  const isLive = contendersOf(live).some(({ content }) => hasSameBytes(content, base.content));
  // The entry that ended the rival is lost for good, which is no reason to bring a replaced file back.
  const forgetsRival = lacksEntry && untouched !== undefined && !isLive;
  return { kind: "resume", base: forgetsRival ? { ...base, vector: entryOf(base) } : base };
}

/**
 * Returns true if the base has seen the end of a version that is live again, so the entry that ended
 * it is missing. The planner would publish the base over it, and over any deletion of the base.
 */
function hasOutlivedRival(base: FormerBase, live: readonly Version[]): boolean {
  return contendersOf(live).some(
    ({ content, vector }) => !hasSameBytes(content, base.content) && covers(base.vector, vector),
  );
}

/**
 * Returns true if the user meant to delete a missing file for all members. People remove ignored
 * files to free space, and a join that the user asked for deletes nothing.
 */
export function countsAsDeleted(path: string, { cause, within, wasSeen }: Absence): boolean {
  if (path === ignoreFile) return false;
  return wasSeen === true || cause === "rollback" || within !== undefined;
}

/** Returns true if the live versions include the base or replace it. */
export function hasEntry(base: FormerBase, live: readonly Version[]): boolean {
  return covers(joinVectors(live.map((each) => each.vector)), entryOf(base));
}

/**
 * Returns the part of a base's vector that names its own entry. The vector can also include
 * concurrent deletions, whose loss is no reason to publish it again.
 */
export function entryOf({ atMs, stat, vector }: FormerBase): Vector {
  const own = Object.entries(vector).filter(
    ([, stamp]) => timestampMs(BigInt(`0x${stamp}`)) === atMs,
  );
  return stat !== undefined && own.length > 0 ? Object.fromEntries(own) : vector;
}

function recallMissing<Base extends FormerBase>(comeback: Comeback<Base>): Recall<Base> {
  const { path, shelved, live, mayWrite, awaitsWriters } = comeback;
  if (shelved === undefined || !countsAsDeleted(path, shelved)) return { kind: "forget" };
  // With nothing to delete yet, the planner would drop the base, and fetch the file later.
  const isEarly = contendersOf(live).length === 0 && !hasEntry(shelved.base, live);
  if (isEarly && mayWrite && awaitsWriters) return { kind: "wait" };
  return { kind: "resume", base: shelved.base };
}

/** Returns the latest known version with the disk's bytes. */
function untouchedVersion<Base extends FormerBase>(comeback: Comeback<Base>): Base | undefined {
  const { disk, shelved, earlier } = comeback;
  const mayBeBackup = disk.content.kind === "file" && shelved?.wasSeen !== true;
  const known = [...(mayBeBackup ? earlier : []), shelved?.base];
  const version = known.findLast((each) => each && hasSameBytes(each.content, disk.content));
  return version && { ...version, content: disk.content };
}

/** Returns the shelved version if the disk has an edit of it. */
function editedVersion<Base extends FormerBase>(comeback: Comeback<Base>): Base | undefined {
  const { path, disk, shelved } = comeback;
  // The rules are read from the ignore file's base, and a shelved base has no bytes.
  if (shelved === undefined || path === ignoreFile) return undefined;
  const isOlder = (disk.stat?.mtimeMs ?? 0) < (shelved.base.stat?.mtimeMs ?? 0);
  return isOlder && shelved.wasSeen !== true ? undefined : shelved.base;
}
