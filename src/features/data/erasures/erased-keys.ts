/** Lists the erasures of keys as users name them. The history has those of a set under each of its elements. */
import { bytesKey } from "../../../core/codec.ts";
import { raceSignal } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { setKeyParts } from "../../../crdt/set.ts";
import {
  erasableClasses,
  type ErasedEntry,
  type Erasure,
  historyName,
  typedKeyOf,
} from "../../../history/erasure-rows.ts";
import type { Hold } from "../../../history/unseen-work.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import { hidingEpoch } from "../../../state/storage/sweep-rows.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import type { ErasableType } from "../erasure-schema.ts";

export type TypePlace = OpenNamespace & { readonly type: ErasableType };

/** `hold` is set while it has work that the eraser may not have seen. */
export type KeyErasure = Erasure & { readonly hold?: Hold | undefined };

export const keyRefIn = ({ namespace, type }: TypePlace, key: string): KeyRef => ({
  namespace,
  class: erasableClasses.get(type)!,
  type,
  key,
});

/** False for an erasure that precedes the access of a member that has forwarded its request. */
export const isShown = (place: TypePlace, { stamp }: Pick<Erasure, "stamp">): boolean =>
  timestampMs(stamp) >= (place.historySinceMs ?? 0);

/** The keys after another that have the prefix, and something in the history. */
export function* erasedKeys(place: TypePlace, prefix: string, after?: string): Generator<string> {
  // A space sorts after all elements of a set, and before the next set.
  const end = (key: string): string => (place.type === "set" ? `${key} ` : `${key}\u0001`);
  const nameOf = (key: string) => historyName({ ...place, key });
  for (let from = after === undefined ? prefix : end(after); ;) {
    const [found] = place.state.history.namesFrom(nameOf(prefix), nameOf(from).key);
    if (found === undefined) return;
    const stored = typedKeyOf(found).key;
    const [last] = place.historySinceMs ? place.state.history.versionsOf(found) : [];
    const typed = place.type === "set" ? setKeyParts(stored)?.name : stored;
    const name = last === undefined || isShown(place, last) ? typed : undefined;
    if (name !== undefined) yield name;
    from = name === undefined ? `${stored}\u0001` : end(name);
  }
}

/** The latest first. It is not for sets. */
export function erasuresOf(place: TypePlace, key: string): IteratorObject<KeyErasure> {
  const { erasures, history } = place.state;
  const name = historyName({ ...place, key });
  return erasures
    .of({ ...place, key })
    .filter((erasure) => isShown(place, erasure))
    .map((erasure) => ({ ...erasure, hold: history.unseen.get(name, erasure.stamp) }));
}

/** Reads an erasure whole. The histories of two holders can both have contributed an entry. */
export function entriesOf(erasure: Erasure): ErasedEntry[] {
  const idOf = ({ writer, stamp, index, hash, isByUndo, encoded }: ErasedEntry): string =>
    `${bytesKey(writer)}${bytesKey(hash)} ${stamp} ${index} ${isByUndo} ${encoded.length}`;
  return [...new Map(erasure.entries().map((row) => [idOf(row), row])).values()];
}

/** The history gets a long log or document only when its sweep has ended. */
export async function untilSwept(
  place: TypePlace,
  key: string,
  signal: AbortSignal,
): Promise<void> {
  const { signed, commits } = place.state;
  const isSwept = (): boolean => hidingEpoch(signed, keyRefIn(place, key)) === undefined;
  if (!isSwept()) await raceSignal(commits.sweeper.busy ?? Promise.resolve(), signal);
  if (isSwept()) return;
  throw new CoterieError("OVERLOADED", "the deletion of this key has not ended yet", {
    hint: "check coterie status for a problem of the disk, and try again",
  });
}
