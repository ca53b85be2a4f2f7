/** Chooses what a round does once it has read the log. */

/**
 * - `objects`: only packs are damaged.
 * - `repairable`: a part of the log is, and this node had read that part before.
 * - `unread`: this node has never read that part, which may have the only keys to intact packs.
 */
export type Damage = "none" | "objects" | "repairable" | "unread";

export type Situation = {
  /** False for a reader, and for a copy that is still filling. */
  readonly mayAppend: boolean;
  readonly isEmpty: boolean;
  readonly damage: Damage;
  /** True if the log is sealed to other members than have access now, or has what it must not keep. */
  readonly isOutdated: boolean;
};

/**
 * - `append` also finds out what the keeper lacks of a reader's data.
 * - `checkpoint` replaces the log, and then appends.
 * - `repair` appends first, since the damaged part may have the predecessors of entries that are not sent yet.
 * - `appendOnly` protects new work, and leaves all else as it is.
 */
export type Step = "append" | "checkpoint" | "repair" | "appendOnly" | "giveUp";

export function nextStep({ damage, isEmpty, isOutdated, mayAppend }: Situation): Step {
  if (!mayAppend || isEmpty) return damage === "none" ? "append" : "giveUp";
  if (damage === "unread") return "appendOnly";
  if (damage === "repairable") return "repair";
  return damage === "objects" || isOutdated ? "checkpoint" : "append";
}
