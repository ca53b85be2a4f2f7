/**
 * Decides whether waiting can still help a `sync`. In doubt it can: a member may come online, and
 * whatever is retried may succeed. Design: docs/internals/durability.md.
 */
import { isNothing, isSettled, type Lack, partsOf } from "./amount.ts";
import type { DataProgress, MemberProgress } from "./data-sync.ts";
import type { ReasonCode } from "./reasons.ts";

/** Only a person can remove these. */
const lasting: readonly ReasonCode[] = [
  "deletionsHeld",
  "denied",
  "formerWriter",
  "frozen",
  "keeperFull",
  "laterFormat",
  "noBlockStore",
  "oneCopy",
  "onlyPinned",
  "orphaned",
  "paused",
  "readersEdit",
  "rulesRefused",
  "tooManyReaders",
  "unignored",
  "unknownDirectory",
  "unlisted",
  "unreadable",
  "unreadableCopy",
  "unsupported",
];

const isLasting = ({ code }: Pick<Lack, "code"> = {}): boolean =>
  code !== undefined && lasting.includes(code);

export type Circumstances = {
  readonly hasSnapshot: boolean;
  /** What is withheld by now, whereas the progress has what was at the scan. */
  readonly withheldNow: Lack;
  readonly hasFixedHolders: boolean;
};

/** True if the goal is not met, and all that can be copied without a person's help has been. */
export function isBlocked(progress: DataProgress, circumstances: Circumstances): boolean {
  const { phase, copies, copiesWanted, withheld, members } = progress;
  const { hasSnapshot, withheldNow, hasFixedHolders } = circumstances;
  if (phase !== "waiting" || members.some(({ activity }) => activity !== undefined)) return false;
  if (!isNothing(withheld) && !staysWithheld(withheld, withheldNow)) return false;
  if (!hasSnapshot) return true;
  // A keeper that has all but what is withheld is as good a copy as any other member could become.
  const nearCopies = isNothing(withheld) ? 0 : members.filter(lacksOnlyStalled).length;
  const needsCopies = copies + nearCopies < copiesWanted;
  if (needsCopies && !hasFixedHolders) return false;
  // Members that have a keeper are rarely awake together, and none can stand in for a keeper that the goal names.
  const isKeeperStuck = members.some(
    ({ isKeeper, isRequired, lacks }) => isKeeper && isRequired && isLasting(lacks),
  );
  return members
    .filter(({ isRequired }) => isRequired || needsCopies)
    .filter(({ contact, isKeeper }) => !isKeeperStuck || isKeeper || contact !== "offline")
    .every((member) => (member.lacks.code === "notKept" ? hasFixedHolders : isAtEnd(member)));
}

/** A lasting cause must still be there, and passing ones must be over or be of later changes. */
function staysWithheld(atScan: Lack, now: Lack): boolean {
  const both = [partsOf(atScan), partsOf(now)];
  return (
    both.every((parts) => parts.some(isLasting)) && both.some((parts) => parts.every(isLasting))
  );
}

/** A keeper cannot be audited, so what this node does not take of a folder counts as the keeper's lack too. True if that is all it lacks. */
function lacksOnlyStalled({ isKeeper, lacks, offers, stallHere }: MemberProgress): boolean {
  if (!isKeeper || lacks.reason !== undefined || !isLasting(stallHere)) return false;
  return lacks.items === offers?.items && lacks.bytes === offers.bytes;
}

/** True if nothing more will move between this node and the member. */
function isAtEnd(member: MemberProgress): boolean {
  const { contact, isDone, isChecked, lacks, offers, stallHere, stallThere } = member;
  if (isDone) return true;
  if (contact !== "online" || !isChecked || offers === undefined) return false;
  // A folder stays stopped for a while after its disk is back, so only a failed scan proves this.
  if (offers.code === "unknownDirectory" || lacks.code === "unknownDirectory")
    return offers.code === lacks.code && !offers.isLocal;
  // A reason is about a whole copy, which then neither takes nor sends.
  if (lacks.reason !== undefined) return isLasting(stallThere ?? lacks);
  if (offers.reason !== undefined) return offers.isLocal === true && isLasting(stallHere);
  if (lacksOnlyStalled(member)) return true;
  return (isSettled(lacks) || isLasting(stallThere)) && (isSettled(offers) || isLasting(stallHere));
}
