/**
 * Decides what to do about one path, from what this node last had there (the base), what is on the disk now, and the live versions.
 * Design: docs/internals/folders.md.
 *
 *  1. A write covers only its base, deletions, and equal content. So a version leaves the folder only through someone who had it.
 *  2. Only a path with a base is published as deleted.
 *  3. The disk is overwritten only where it equals the base, and the base has neither lost nor been forgotten by its author.
 */
import { type BlindSpot, isBlindTo } from "./blind-spots.ts";
import type { Sides } from "./conflict-authors.ts";
import {
  absent,
  bytesId,
  type Content,
  directory,
  hasSameBytes,
  isSameContent,
} from "./content.ts";
import { isResultOf } from "./merge-id.ts";
import { covers, joinVectors, partOf, type Vector } from "./vector.ts";

export type Version = {
  readonly content: Content;
  /** Includes the version itself, unless it is a deletion without a body. */
  readonly vector: Vector;
  readonly author: string;
  /** Of a conflict copy that another member made: who wrote the version that lost, according to that member. */
  readonly editor?: string | undefined;
  /** Of a merge or a conflict copy: who wrote the two versions, according to its author. */
  readonly sides?: Sides | undefined;
  /** When it was published, and when the file was modified or found missing. Unix ms. */
  readonly atMs: number;
  readonly mtimeMs: number;
  readonly isMerge: boolean;
  /** Of the latest merge that it is or derives from. */
  readonly mergeId?: string | undefined;
  /**
   * A vector includes all earlier versions by its author, even one that lost and that this one does not derive from. Such a version
   * starts a branch, which its edits inherit. Vectors name the common ancestor only within one branch.
   */
  readonly branch?: string | undefined;
  readonly blindSpots?: readonly BlindSpot[] | undefined;
  /** Where it may have been renamed from. Its edits inherit them. */
  readonly formerPaths?: readonly string[] | undefined;
  /** True if the file got these bytes without a change of its size or time, as by rot. */
  readonly isSuspect?: true | undefined;
  /** True for a deletion that also applies to ignored paths and to history. */
  readonly isWithdrawal?: true | undefined;
  /** Only in a base by another author: true if this disk had the bytes without downloading them. */
  readonly isOwn?: boolean | undefined;
};

export type Ancestor = Pick<
  Version,
  "content" | "vector" | "branch" | "mergeId" | "formerPaths" | "blindSpots"
> &
  Partial<Pick<Version, "author" | "atMs">>;

export type Situation = {
  readonly disk: Content;
  readonly base: Ancestor | undefined;
  /** The latest first. */
  readonly live: readonly Version[];
  /** True if a path below it is live. Only matters unless a directory is live here. */
  readonly hasLiveChild: boolean;
  readonly mayWrite: boolean;
};

export type Step =
  /** The disk has the winner: save it as the base. */
  | "adopt"
  | "publish"
  /** A reader's edit, which stays here. */
  | "withhold"
  /** Merge the file with the winner, or move it aside. */
  | "resolve"
  /** Put the winner on the disk. */
  | "apply";

/** A user may edit a merged file before it is published. */
const isUneditedMerge = ({ content, isMerge, mergeId }: Version): boolean =>
  isMerge && mergeId !== undefined && isResultOf(mergeId, content);

/** The versions that may win. Deleting a conflict copy, or changing a merge, beats the same result by a member that resolved the conflict too. */
export function contendersOf(live: readonly Version[]): Version[] {
  // also catches equal merges whose ids differ or are missing
  const isRemoved = ({ content, isMerge }: Version): boolean =>
    live.some(
      ({ content: other }) =>
        other.kind === "deleted" &&
        (other.wasCopy || isMerge) &&
        other.removed === bytesId(content),
    );
  const isSuperseded = (version: Version): boolean =>
    live.length > 1 &&
    isUneditedMerge(version) &&
    live.some((other) => other.mergeId === version.mergeId && !isUneditedMerge(other));
  return live.filter(
    (each) => each.content.kind !== "deleted" && !isRemoved(each) && !isSuperseded(each),
  );
}

/** Directories beat files, content beats deletion, and then the latest wins. A live child implies its directory. */
export function winnerOf({
  live,
  hasLiveChild,
}: Pick<Situation, "live" | "hasLiveChild">): Content {
  const contents = contendersOf(live).map(({ content }) => content);
  if (hasLiveChild || contents.some(({ kind }) => kind === "directory")) return directory;
  return contents[0] ?? absent;
}

/** The vector of a base with this content: it covers everything that is live, except other content. */
export function vectorOf(content: Content, live: readonly Version[]): Vector {
  const rivals = contendersOf(live).filter((version) => !hasSameBytes(version.content, content));
  return joinVectors(live.filter((each) => !rivals.includes(each)).map(({ vector }) => vector));
}

/** The causal context of a write over this base. */
export function contextOf(base: Ancestor | undefined, live: readonly Version[]): Vector {
  return joinVectors([base?.vector ?? {}, vectorOf(base?.content ?? absent, live)]);
}

export function plan(situation: Situation): Step {
  const { disk, base, live, mayWrite } = situation;
  const winner = winnerOf(situation);
  const contenders = contendersOf(live);
  // A version that this node has forgotten stays live as a loser, so that a member on any release moves it aside.
  const isSpared = (version: Version): boolean =>
    base !== undefined && isBlindTo(base, version) && isSameContent(disk, winner);
  // after an edit or a merge, even one whose result equals the winner
  const replacesLive = contenders.some(
    (each) =>
      !hasSameBytes(each.content, disk) &&
      covers(base?.vector ?? {}, each.vector) &&
      !isSpared(each),
  );
  if (replacesLive && mayWrite) return "publish";
  if (isSameContent(disk, winner)) return "adopt";
  if (live.length === 0 && winner.kind === "deleted") return mayWrite ? "publish" : "withhold";
  if (base === undefined) return disk.kind === "deleted" ? "apply" : planNewPath(situation, winner);
  if (!isSameContent(disk, base.content)) {
    return mayWrite ? "publish" : planReadersEdit(disk, base.content, winner);
  }
  const hasLost =
    !hasSameBytes(disk, winner) &&
    (contenders.some(({ content }) => hasSameBytes(content, disk)) || isForgotten(base, live));
  return hasLost && mayWrite ? "resolve" : "apply";
}

/** True for a file or link that only versions which are blind to it have replaced. */
function isForgotten(base: Ancestor, live: readonly Version[]): boolean {
  const { author = "", atMs = 0, content } = base;
  if (content.kind !== "file" && content.kind !== "link") return false;
  const isBlind = (version: Version): boolean => isBlindTo(version, { author, atMs });
  if (!live.some(isBlind)) return false;
  // The rest of the base's vector can come from concurrent deletions.
  const own = partOf(base.vector, author);
  const successors = live.filter(({ vector }) => covers(vector, own));
  return successors.length > 0 && successors.every(isBlind);
}

/** Something is on the disk that this node has never synchronized. It may be the only copy of a file that the folder once deleted. */
function planNewPath({ disk, mayWrite }: Situation, winner: Content): Step {
  if (winner.kind === "deleted" || disk.kind === "directory") {
    return mayWrite ? "publish" : "withhold";
  }
  return hasSameBytes(disk, winner) ? "apply" : "resolve";
}

function planReadersEdit(disk: Content, base: Content, winner: Content): Step {
  if (isSameContent(base, winner)) return "withhold";
  if (disk.kind === "deleted" || hasSameBytes(disk, winner)) return "apply";
  return winner.kind === "deleted" || disk.kind === "directory" ? "withhold" : "resolve";
}
