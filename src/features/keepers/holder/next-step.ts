/** Chooses what a round does once it has read the log. */

export type Situation = {
  /** False for a reader, and for a copy that is still filling. */
  readonly mayAppend: boolean;
  readonly isEmpty: boolean;
  readonly isDamaged: boolean;
  /** True if the log is sealed to other members than have access now, or has what it must not keep. */
  readonly isOutdated: boolean;
};

/** A `checkpoint` is followed by `append`, which also finds out what the keeper lacks of a reader's data. */
export type Step = "checkpoint" | "append" | "giveUp";

export function nextStep({ isDamaged, isEmpty, isOutdated, mayAppend }: Situation): Step {
  if (mayAppend && !isEmpty && (isDamaged || isOutdated)) return "checkpoint";
  return isDamaged ? "giveUp" : "append";
}
