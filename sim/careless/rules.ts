/**
 * What an undo promises, whatever the code does. Each violation begins with the name of its rule.
 *
 * 1. Once. However many members undo an erasure, each item, count and line comes back exactly once (`restored twice`, `not restored`,
 *    `made up`). A log's items keep their author and time (`restored as new`, `out of order`).
 * 2. No harm. Without `--replace`, an undo leaves what was written after the erasure (`undo harmed`), and what its node had not received
 *    (`undo harmed unseen`). It may refuse, but only for a reason (`refused needlessly`) and with a hint
 *    (`refused without a way on`). What `--replace` replaces is in the history (`replaced for good`).
 * 3. A bare undo never reverts an undo (`undo reverted`), and its repetition reports that there is nothing to do (`undo repeated`).
 * 4. An undo that refuses, or finds nothing to do, changes nothing (`undo misreported`).
 */
import type { Diary, Undo } from "./diary.ts";
import { describe, type Look } from "./looks.ts";

export type Violation = readonly [rule: string, detail: string];

/** How far the users have got with recovering. `advised`: all have followed `status`. `exhausted`: all have undone every erasure. */
export type Stage = "met" | "advised" | "exhausted";

/** What all laptops show once they agree. */
export type Agreement = {
  readonly stage: Stage;
  readonly look: Look;
};

export type Rules = {
  afterUndo(undo: Undo): Iterable<Violation>;
  afterAgreement(agreement: Agreement): Iterable<Violation>;
};

export const changeOf = ({ before, after }: Undo): string =>
  `${describe(before.parts)} became ${describe(after.parts)}`;

/** The rules that are the same for every type. */
export function* checkAnswer(diary: Diary, undo: Undo): Generator<Violation> {
  const { action, hint, replace, before, after } = undo;
  if (action === "refused" && (replace || !hint?.includes("--replace")))
    yield ["refused without a way on", `the hint is: ${hint}`];
  const isChanged = describe(before.parts) !== describe(after.parts);
  if (isChanged && ["refused", "missing", "none"].includes(action))
    yield ["undo misreported", `${action}, but ${changeOf(undo)}`];
  const previous = diary.before(undo).at(-1);
  if (previous?.kind !== "undo" || previous.node !== undo.node || (undo.to ?? previous.to)) return;
  const hasWorked = ["restore", "delete"].includes(previous.action);
  const hasAll = previous.known[undo.node]!.size === diary.before(previous).length;
  if (hasWorked && hasAll && action !== "none")
    yield ["undo repeated", `${action}, and ${changeOf(undo)}`];
}
