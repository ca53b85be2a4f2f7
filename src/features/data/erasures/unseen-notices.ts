/** Tells the user of work that another member or an import has erased, perhaps without having seen it. */
import { plural } from "../../../cli/format.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { defaultNamespace } from "../../../core/ids.ts";
import { setKeyParts } from "../../../crdt/set.ts";
import type { StateWithHistory } from "../../../history/state-with-history.ts";
import { quote } from "../../../host/platform/shell.ts";
import { nameWithId } from "../../../private-namespaces/genesis.ts";
import { typedKeyOf } from "../../../history/erasure-rows.ts";
import type { Hold } from "../../../history/unseen-work.ts";
import { timestampText } from "../../../state/hybrid-clock.ts";
import type { ResolverContext } from "../../framework/namespace-resolver.ts";
import type { Dismissible } from "../../safety/notices/notices.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { commandOf } from "./restore.ts";

/** With the line for the rest, these fit in the overview of `status`. */
const shownMax = 4;
/** `status` is polled, so it stops reading a store's holds once this many are due. */
const dueMax = 1_000;

const nouns: Readonly<Record<string, string>> = { register: "key", multi: "key", doc: "document" };

/** `shownAs` is set for a private namespace. */
type Place = { readonly state: StateWithHistory; readonly shownAs?: string };
type Unseen = { readonly key: string; readonly message: string };

function* placesOf(context: ResolverContext): Generator<Place> {
  const { scopes } = context.node;
  yield { state: context.state };
  for (const { id, current, access } of scopes.held()) {
    const policy = scopes.policies.get(id);
    // A copy that this node can no longer write to has a warning of its own.
    if (policy === undefined || policy.removal !== undefined || access !== "write") continue;
    const { name } = policy.genesis;
    const hasNamesake = scopes.policies
      .all()
      .some((other) => other.id !== id && other.genesis.name === name);
    yield { state: current.state, shownAs: hasNamesake ? nameWithId(name, id) : `@${name}` };
  }
}

function describe({ shownAs }: Place, { name, stamp, isRequested }: Hold): Unseen {
  const { type, key: stored, namespace } = typedKeyOf(name);
  const key = type === "set" ? (setKeyParts(stored)?.name ?? stored) : stored;
  const ns = shownAs ?? namespace;
  const what = `the ${nouns[type] ?? type} ${JSON.stringify(key)} in ${ns}`;
  const options = `${ns === defaultNamespace ? "" : `-n ${quote(ns)} `}--to ${timestampText(stamp)}`;
  const command = `coterie ${commandOf(type, "undo")} ${options} ${operand(key)}`;
  // Only an import requests a hold.
  const event = isRequested
    ? `an import reverted changes to ${what} that were newer than its file`
    : `a member erased this node's changes to ${what}, perhaps without having seen them`;
  // Piped output has no fixes, so the command is part of the message.
  return { key, message: `${event}; restore them with: ${command}` };
}

/** Each undo then leads to the state that its erasure ended. */
const latestFirst = (a: Hold, b: Hold): number => Number(b.stamp - a.stamp);

const operand = (key: string): string => `${key.startsWith("-") ? "-- " : ""}${quote(key)}`;

const overflowText = (refused: number): string =>
  `${plural(refused, "erasure")} of unseen work found no room, so ${refused === 1 ? "it is" : "they are"} at most in the ordinary history`;

export function unseenProblems(context: ResolverContext): Problem[] {
  const nowMs = context.clock.wallMs();
  const places = [...placesOf(context)];
  const due = places.flatMap((place) =>
    place.state.history.unseen
      .due(nowMs)
      .take(dueMax)
      .toArray()
      .toSorted(latestFirst)
      .map((hold) => ({ place, hold })),
  );
  const problems = due.slice(0, shownMax).map(({ place, hold }) => {
    const { key, message } = describe(place, hold);
    const fix = `to give them up instead, run: coterie dismiss ${operand(key)}`;
    return warning("WORK_ERASED", message, fix);
  });
  if (due.length > shownMax) {
    const message = "more changes were erased; list all with: coterie dismiss --dry-run";
    problems.push(warning("WORK_ERASED", message, "to give all up, run: coterie dismiss"));
  }
  const refused = places.reduce((sum, { state }) => sum + state.history.unseen.totals().refused, 0);
  if (refused > 0) {
    const fix =
      "raise state.historySize for the future; clear this warning with: coterie dismiss history";
    problems.push(warning("WORK_ERASED", overflowText(refused), fix));
  }
  return problems;
}

export async function* unseenNotices(context: ResolverContext): AsyncGenerator<Dismissible> {
  const breathe = createYielder(context.clock);
  for (const place of placesOf(context).toArray()) {
    const { history } = place.state;
    for (const hold of history.unseen.slices().flatMap((slice) => slice.toSorted(latestFirst))) {
      const { key, message } = describe(place, hold);
      // The days of history begin now, so that a dismissal by mistake loses nothing.
      const end = async (): Promise<void> =>
        history.release(hold, Math.floor(context.node.clocks.medianMs()));
      yield { message, isWork: true, dismissal: { name: key, end } };
      await breathe();
    }
    const { refused } = history.unseen.totals();
    const end = async (): Promise<void> => history.unseen.forgetRefused();
    if (refused > 0) yield { message: overflowText(refused), dismissal: { name: "history", end } };
  }
}
