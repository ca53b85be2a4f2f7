/** Lists the erasures of keys as users name them. The history has those of a set under each of its elements. */
import { equals } from "uint8arrays/equals";
import { createYielder } from "../../../core/concurrency.ts";
import { limits } from "../../../core/limits.ts";
import { setKey, setKeyParts } from "../../../crdt/set.ts";
import { type Erasure, historyName, typedKeyOf } from "../../../history/erasure-rows.ts";
import type { Hold } from "../../../history/unseen-work.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import type { ErasableType } from "../erasure-schema.ts";

export type TypePlace = OpenNamespace & { readonly type: ErasableType };

/** `hold` is set while it has work that the eraser may not have seen. */
export type KeyErasure = Erasure & { readonly hold?: Hold | undefined };

/** A long removal is written in several batches, which follow each other within this time. */
const batchGapMsMax = 2_000;
const elementsAtOnce = 64;
const sliceBytes = 256 * 1024;

/** The keys after another that have the prefix, and something in the history. */
export function* erasedKeys(place: TypePlace, prefix: string, after?: string): Generator<string> {
  // A space sorts after all elements of a set, and before the next set.
  const end = (key: string): string => (place.type === "set" ? `${key} ` : `${key}\u0001`);
  for (let from = after === undefined ? prefix : end(after); ;) {
    const [stored] = storedKeys(place, prefix, from);
    if (stored === undefined) return;
    const name = place.type === "set" ? setKeyParts(stored)?.name : stored;
    if (name !== undefined) yield name;
    from = name === undefined ? `${stored}\u0001` : end(name);
  }
}

function storedKeys(place: TypePlace, prefix: string, from: string): IteratorObject<string> {
  const nameOf = (key: string) => historyName({ ...place, key });
  return place.state.history
    .namesFrom(nameOf(prefix), nameOf(from).key)
    .map((name) => typedKeyOf(name).key);
}

/** The latest first. The caller must read the result before it awaits anything else. */
export async function readErasures(
  place: TypePlace,
  key: string,
): Promise<IteratorObject<KeyErasure>> {
  return place.type === "set" ? (await removalsFrom(place, key)).values() : erasuresOf(place, key);
}

/** As `readErasures`, for a caller that awaits in between. Except for a set, it holds only a slice of them at a time. */
export async function* eachErasure(place: TypePlace, key: string): AsyncGenerator<KeyErasure> {
  if (place.type === "set") {
    yield* await removalsFrom(place, key);
    return;
  }
  let upTo: bigint | undefined;
  do {
    const { slice, next } = firstSlice(erasuresOf(place, key, upTo));
    yield* slice;
    upTo = next;
  } while (upTo !== undefined);
}

export const bytesOf = ({ entries }: Erasure): number =>
  entries.reduce((sum, { encoded }) => sum + encoded.length, 0);

/** `next` is the timestamp at which the rest begins, so erasures that share one stay together. */
function firstSlice(erasures: Iterable<KeyErasure>): { slice: KeyErasure[]; next?: bigint } {
  const slice: KeyErasure[] = [];
  let bytes = 0;
  for (const erasure of erasures) {
    if (bytes >= sliceBytes && erasure.stamp < slice.at(-1)!.stamp)
      return { slice, next: erasure.stamp };
    slice.push(erasure);
    bytes += bytesOf(erasure);
  }
  return { slice };
}

/** As `readErasures` for any type but sets, from the timestamp `upTo`. */
export function erasuresOf(
  place: TypePlace,
  key: string,
  upTo?: bigint,
): IteratorObject<KeyErasure> {
  const { state } = place;
  const holds = state.history.unseen.list(historyName({ ...place, key })).toArray();
  return state.erasures.of({ ...place, key }, upTo).map((erasure) => {
    return { ...erasure, hold: holds.find(({ stamp }) => stamp === erasure.stamp) };
  });
}

/** The elements that one command removed count as one erasure. */
async function removalsFrom(place: TypePlace, name: string): Promise<Erasure[]> {
  const batches = await removedBatches(place, name);
  const removals: Erasure[][] = [];
  let previous: Erasure[] = [];
  for (const batch of batches) {
    if (!continues(previous, batch[0]!)) removals.push([]);
    for (const erasure of batch) removals.at(-1)!.push(erasure);
    previous = batch;
  }
  return removals
    .toReversed()
    .map((parts) => ({ ...parts.at(-1)!, entries: parts.flatMap(({ entries }) => entries) }));
}

/** Groups the erasures of a set's elements by their stamps, the earliest first. A set may have lost very many, so this yields. */
async function removedBatches(place: TypePlace, name: string): Promise<Erasure[][]> {
  const prefix = setKey(name, "");
  const breathe = createYielder(place.clock);
  const batches = new Map<bigint, Erasure[]>();
  for (let from = prefix; ;) {
    const keys = storedKeys(place, prefix, from).take(elementsAtOnce).toArray();
    if (keys.length === 0) break;
    for (const erasure of keys.flatMap((key) => [...place.state.erasures.of({ ...place, key })])) {
      batches.getOrInsert(erasure.stamp, []).push(erasure);
    }
    from = `${keys.at(-1)}\u0001`;
    await breathe();
  }
  return [...batches.values()].toSorted((a, b) => Number(a[0]!.stamp - b[0]!.stamp));
}

/** A batch is not quite full if some of its elements were absent. */
function continues(batch: readonly Erasure[], next: Erasure): boolean {
  if (batch.length < limits.batchEntriesMax / 2) return false;
  const { author, stamp } = batch[0]!;
  const isSameAuthor =
    author !== undefined && next.author !== undefined && equals(author, next.author);
  return isSameAuthor && timestampMs(next.stamp) - timestampMs(stamp) <= batchGapMsMax;
}
