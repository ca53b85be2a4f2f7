/**
 * Names the members that were rolled back or cloned, and the keys and files that may have lost a change. A replaced entry leaves no
 * trace, so these are all that the member changed in its window (state/forks/fork-windows.ts), except for the changes that replace nothing unseen.
 */
import { equals } from "uint8arrays/equals";
import { peerIdOf } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { getRegister } from "../../../crdt/register.ts";
import { setKeyParts, setType } from "../../../crdt/set.ts";
import { docType } from "../../../crdt/text.ts";
import { quote } from "../../../host/platform/shell.ts";
import { mergeClasses } from "../../../state/format/entry.ts";
import { authorOfWriter, retiredWriterKey } from "../../../state/format/fork-proof.ts";
import {
  entriesInWindow,
  type ForkWindow,
  forkWindows,
  type WindowEntry,
} from "../../../state/forks/fork-windows.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import type { State } from "../../../state/state.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { forkWarning } from "./status-problems.ts";
import { dismissalOf, isDismissed } from "../../framework/dismissals.ts";

export const shownForMs = 30 * 86_400_000;
export const namesShownMax = 20;
/** Every request for the status reads up to this many entries of each store. */
const entriesReadMax = 1_000;

/** Only the store of a private namespace has a name. */
type NamedStore = { readonly state: State; readonly name?: string };
/** A window, with the state that noticed it. */
type Sighting = ForkWindow & { readonly state: State };
type KeysAtRisk = { readonly names: readonly string[]; readonly isComplete: boolean };

/** A dismissal names the forked writer ids. They are retired, so another rollback warns again. */
const markOf = (id: string): string => `dismissed-forks/1/${id}`;

export function forkProblems(context: FeatureContext): Problem[] {
  const isOpen = (id: string): boolean => !isDismissed(context.store, markOf(id));
  const dismissible = (name: string, ids: readonly string[], problem: Problem): Problem => ({
    ...problem,
    fix: `${problem.fix}; then run: coterie dismiss ${quote(name)}`,
    dismissal: dismissalOf(context.store, name, ids.map(markOf)),
  });
  const stores = storesOf(context);
  const sightings = stores.flatMap(({ state }) => sightingsIn(context, state));
  const { forks } = context.state.commits;
  if (sightings.length === 0) {
    const ids = forks > 0 ? [`${forks}`].filter(isOpen) : [];
    return ids.length > 0 ? [dismissible("rollback", ids, forkWithoutWindow(context))] : [];
  }
  const sinceMs = context.clock.wallMs() - shownForMs;
  const recent = sightings.filter(
    ({ until, writer }) => timestampMs(until) > sinceMs && isOpen(writer.toHex()),
  );
  const byMember = Map.groupBy(recent, ({ writer }) => peerIdOf(authorOfWriter(writer)));
  return [...byMember].flatMap(([peer, ofMember]) => {
    const keys = keysAtRisk(stores, ofMember);
    const isHarmless =
      keys.names.length === 0 && ofMember.every(({ state }) => state.commits.forks === 0);
    if (isHarmless) return [];
    const ids = ofMember.map(({ writer }) => writer.toHex());
    return dismissible(memberName(context, peer), ids, forkProblem(context, peer, keys));
  });
}

function storesOf({ node: { scopes }, state }: FeatureContext): NamedStore[] {
  const held = scopes.held().map(({ id, current }) => {
    return { state: current.state, name: `@${scopes.policies.get(id)?.genesis.name ?? id}` };
  });
  return [{ state }, ...held];
}

/** This node may have noticed a fork long after the member retired the writer. */
function sightingsIn(context: FeatureContext, state: State): Sighting[] {
  return forkWindows(state.signed).map((window) => {
    const retirement = getRegister(context.state, "sys", retiredWriterKey(window.writer));
    return { ...window, until: retirement?.stamp ?? window.until, state };
  });
}

/** Releases before 0.7.0 only counted forks, as this one does if it finds no proof. */
function forkWithoutWindow(context: FeatureContext): Problem {
  const forked = context.members
    .list(context.clock.wallMs())
    .filter(({ fork }) => fork !== undefined);
  return forkWarning(forked.map(({ peer }) => memberName(context, peer)));
}

/** A machine goes back with all its stores, but not each of them notices. */
function keysAtRisk(stores: readonly NamedStore[], sightings: readonly Sighting[]): KeysAtRisk {
  const latest = sightings.reduce((a, b) => (b.after > a.after ? b : a));
  const { after } = latest;
  const names = new Set<string>();
  let isComplete = true;
  for (const { state, name } of stores) {
    const window = sightings.find((each) => each.state === state && each.until > after) ?? latest;
    const entries = entriesInWindow(state.signed, { ...window, after });
    let read = 0;
    for (const found of entries) {
      if (++read > entriesReadMax) break;
      if (isAtRisk(found, window.writer, after)) names.add(keyName(found, name));
    }
    if (read > entriesReadMax) isComplete = false;
  }
  return { names: [...names], isComplete };
}

function isAtRisk({ writer, entry }: WindowEntry, forked: Uint8Array, after: bigint): boolean {
  if (!equals(authorOfWriter(writer), authorOfWriter(forked))) return false;
  if (entry.type === docType || entry.class === mergeClasses.perWriter)
    return equals(writer, forked);
  if (entry.class === mergeClasses.appendOnly) return entry.range !== undefined;
  if (entry.class === mergeClasses.lastWriterWins) return false;
  // The first change in the window covers only what the writer knew. A second one covers the first, and all before it.
  const coversForgotten = entry.context?.some(
    (seen) => equals(authorOfWriter(seen.writer), authorOfWriter(forked)) && seen.stamp > after,
  );
  return coversForgotten === true || entry.epoch !== undefined;
}

function keyName({ namespace, entry: { type, key } }: WindowEntry, storeName?: string): string {
  const name = type === setType ? (setKeyParts(key)?.name ?? key) : key;
  return `${type === "path" ? "file" : type} ${JSON.stringify(name)} in ${storeName ?? namespace}`;
}

function forkProblem(context: FeatureContext, peer: PeerId, keys: KeysAtRisk): Problem {
  const member = memberName(context, peer);
  const general = forkWarning([member]);
  if (keys.names.length === 0 && keys.isComplete) return general;
  const shown = keys.names.slice(0, namesShownMax).toSorted();
  if (!keys.isComplete) shown.push("whatever it changed before it synced");
  else if (keys.names.length > shown.length) shown.push(`${keys.names.length - shown.length} more`);
  const message = `${general.message}, and may have overwritten its own earlier changes to: ${shown.join(", ")}`;
  const fix = `check these, and ${general.fix}; for a file's earlier versions, run on another member: coterie folder history FILE`;
  // Other members must not see the names of private keys.
  return { ...warning("WRITER_FORKED", message, fix), messageFor: () => general.message };
}
