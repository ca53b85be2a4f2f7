/** The command line's side of a farewell: find what it would lose, then ask a person or warn a script. */
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanCount } from "../../../cli/format.ts";
import { changedMeanwhile, confirm } from "../../../cli/input.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { type ErrorCode, toCoterieError } from "../../../core/errors.ts";
import { farewellLimits } from "./limits.ts";
import type { Loss, Losses, NotedLosses } from "./loss-schema.ts";
import { unchecked, withLosses } from "./losses.ts";

export type Farewell = {
  readonly losses: readonly Loss[];
  /** Such as `removing nas`. */
  readonly doing: string;
  /** Such as `Remove nas anyway?`. */
  readonly question: string;
  /** How to avoid the loss; shown before the question. */
  readonly advice?: string;
  /** What the check cannot see; shown below the losses if a folder is among them. */
  readonly folderCaveat?: string;
  readonly yes: boolean | undefined;
  /** Finds the losses again, after a person has agreed to them. */
  readonly recheck?: () => Promise<readonly Loss[]>;
};

export const yesHelp = "do not ask, even if data would lose its last copy";

const isKnown = ({ risk }: Loss): boolean => risk !== "unchecked";

/** The farewell itself reports these better. */
const refusals: readonly ErrorCode[] = [
  "BAD_NAMESPACE",
  "BAD_REQUEST",
  "CONFLICT",
  "NOT_FOUND",
  "NOT_RUNNING",
  "REFUSED",
];

/** Prints the check's notes. Never rejects: a check that fails must not stop the farewell, and is reported as `unchecked`. */
export async function findLosses(
  call: CommandContext,
  check: Promise<NotedLosses>,
): Promise<Loss[]> {
  const line = new ProgressLine(call.io.stderr);
  line.show(() => "checking for last copies");
  try {
    const answer = await check.finally(() => line.clear());
    printNotes(call, answer);
    return answer.losses;
  } catch (error) {
    const { code, message } = toCoterieError(error);
    if (refusals.includes(code)) return [];
    return [unchecked(message)];
  }
}

export function printNotes(
  { out }: CommandContext,
  { notes = [] }: Pick<NotedLosses, "notes">,
): void {
  for (const note of notes) out.noteUnlessJson(note);
}

export function wouldAsk({ io, out }: CommandContext, yes: boolean | undefined): boolean {
  return yes !== true && !out.json && io.stderr.isTTY === true && io.stdin.isTTY === true;
}

/** Names the losses, if any. On a terminal it then asks, and throws `ABORTED` unless the answer is yes. */
export async function warnOrAsk(call: CommandContext, farewell: Farewell): Promise<void> {
  const { losses, doing, question, advice, folderCaveat, yes, recheck } = farewell;
  if (losses.length === 0) return;
  printLosses(
    call,
    `warning: ${doing} ${losses.some(isKnown) ? "puts" : "may put"} data at risk:`,
    losses,
  );
  if (folderCaveat !== undefined && losses.some(({ kind }) => kind === "folder"))
    call.out.noteUnlessJson(`  ${folderCaveat}`);
  if (!wouldAsk(call, yes)) return;
  if (advice !== undefined) call.out.note(call.runnable(advice));
  await confirm(call.io, escapeText(question));
  if (recheck !== undefined) refuseNewLosses(call, losses, await recheck());
}

/** Throws `CONFLICT` if other data is at risk than a person has agreed to. Amounts may differ, or a busy member could never be removed. */
export function refuseNewLosses(
  call: CommandContext,
  shown: readonly Loss[],
  current: readonly Loss[],
): void {
  const idOf = ({ kind, name, risk }: Loss): string => JSON.stringify([kind, name, risk]);
  const seen = new Set(shown.map(idOf));
  const added = current.filter((loss) => isKnown(loss) && !seen.has(idOf(loss)));
  if (added.length === 0) return;
  printLosses(call, "warning: this is now at risk too:", added);
  throw changedMeanwhile("what is at risk");
}

type Revocation<T> = Omit<Farewell, "losses"> & {
  preview(timeoutMs: number): Promise<Losses>;
  apply(): Promise<T>;
};

/** Takes access away, which may be urgent: a script is warned afterwards, and a person is asked only about what a quick preview finds. */
export async function revoke<T extends Partial<Losses>>(
  call: CommandContext,
  revocation: Revocation<T>,
): Promise<Omit<T, "losses"> & Partial<Losses>> {
  const find = (): Promise<Loss[]> =>
    findLosses(call, revocation.preview(farewellLimits.previewMs));
  const found = wouldAsk(call, revocation.yes) ? await find() : [];
  const folderCaveat = "not covered: .git and ignored files in folders, which are never copied";
  const shown = found.some(isKnown) ? found : [];
  await warnOrAsk(call, { ...revocation, folderCaveat, losses: shown, recheck: find });
  const { losses = [unchecked("the running daemon is too old")], ...result } =
    await revocation.apply();
  const seen = new Set(shown.map(({ message }) => message));
  const added = losses.filter(({ message }) => !seen.has(message));
  await warnOrAsk(call, { ...revocation, folderCaveat, losses: added, yes: true });
  return withLosses(result, losses);
}

/** On stderr. With `--json` that is reserved for the error, and the caller adds the losses to its result. */
export function printLosses(call: CommandContext, title: string, losses: readonly Loss[]): void {
  if (losses.length === 0 || call.out.json) return;
  const { shownMax, loggedMax } = farewellLimits;
  const shown = losses.slice(0, call.io.stderr.isTTY === true ? shownMax : loggedMax);
  call.out.note(title);
  for (const { message } of shown) call.out.note(`  ${message}`);
  if (shown.length < losses.length)
    call.out.note(`  and ${humanCount(losses.length - shown.length)} more (--json has all)`);
}
