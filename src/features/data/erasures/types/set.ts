/** The history has a set's erasures under its elements. Those that one command removed count as one erasure, a *removal*. */
import { createYielder } from "../../../../core/concurrency.ts";
import { limits } from "../../../../core/limits.ts";
import { getElement, setAdd, setKey, setKeyParts } from "../../../../crdt/set.ts";
import { eraserOf, historyName, typedKeyOf } from "../../../../history/erasure-rows.ts";
import { timestampMs } from "../../../../state/hybrid-clock.ts";
import { isShown, type KeyErasure, type TypePlace } from "../erased-keys.ts";
import { listed, type Restorer, shownPartsMax } from "./restorer.ts";

/** It has the elements with the timestamps `from` its first batch to its last, and names the `first` of them. */
type Removal = KeyErasure & { from: bigint; count: number; first: string[] };

/** A long removal is written in several batches, which follow each other within this time. */
const batchGapMsMax = 2_000;
const elementsAtOnce = 1_024;

type RemovedElement = Pick<Removal, "stamp" | "author"> & { readonly element: string };

/** By element. */
async function* removedElements(
  place: TypePlace,
  name: string,
  signal: AbortSignal,
): AsyncGenerator<RemovedElement[]> {
  const breathe = createYielder(place.clock);
  let slice: RemovedElement[] = [];
  let last: RemovedElement | undefined;
  for (const row of place.state.history.versionsUnder(
    historyName({ ...place, key: setKey(name, "") }),
  )) {
    if (!isShown(place, row.version)) continue;
    const element = setKeyParts(typedKeyOf(row.name).key)?.element;
    if (element === undefined || (last?.element === element && last.stamp === row.version.stamp))
      continue;
    last = { ...eraserOf(row.version), element };
    if (slice.push(last) < elementsAtOnce) continue;
    yield slice;
    slice = [];
    await breathe();
    signal.throwIfAborted();
  }
  yield slice;
}

function* noEntries(): Generator<never> {}

export const setRestorer: Restorer<Removal> = {
  async list(place, name, signal) {
    const batches = new Map<bigint, Removal>();
    for await (const slice of removedElements(place, name, signal)) {
      for (const { stamp, author, element } of slice) {
        const batch = batches.getOrInsertComputed(stamp, () => {
          return {
            stamp,
            author: author?.slice(),
            entries: noEntries,
            from: stamp,
            count: 0,
            first: [],
          };
        });
        if (batch.count++ < shownPartsMax) batch.first.push(element);
      }
    }
    return joined([...batches.values()].toSorted((a, b) => Number(a.stamp - b.stamp))).toReversed();
  },
  async describe({ erasures }) {
    const count = erasures.reduce((sum, each) => sum + each.count, 0);
    const first = erasures
      .slice(-shownPartsMax)
      .toReversed()
      .flatMap((each) => each.first);
    return { content: listed("element", first, count), count };
  },
  async restore({ place, key, erasures, dryRun, signal, onProgress }) {
    const { state, node, namespace } = place;
    const [from, to] = [erasures.at(-1)!.from, erasures[0]!.stamp];
    let [done, isWritten] = [0, false];
    for await (const slice of removedElements(place, key, signal)) {
      const chosen = slice
        .filter(({ stamp }) => stamp >= from && stamp <= to)
        .map(({ element }) => element);
      const missing = [...new Set(chosen)].filter(
        (each) => !getElement(state, namespace, key, each),
      );
      isWritten ||= missing.length > 0;
      if (!dryRun)
        await node.write(
          namespace,
          missing.map((each) => setAdd(state, namespace, key, each)),
          signal,
        );
      onProgress((done += chosen.length));
    }
    return { isWritten };
  },
};

/** The batches come the earliest first. One is not quite full if some of its elements were absent. */
function joined(batches: readonly Removal[]): Removal[] {
  const removals: Removal[] = [];
  for (const [at, batch] of batches.entries()) {
    const [previous, removal] = [batches[at - 1], removals.at(-1)!];
    const continues =
      previous !== undefined &&
      previous.count >= limits.batchEntriesMax / 2 &&
      previous.author?.toHex() === batch.author?.toHex() &&
      timestampMs(batch.stamp) - timestampMs(previous.stamp) <= batchGapMsMax;
    if (continues)
      removals[removals.length - 1] = {
        ...removal,
        stamp: batch.stamp,
        count: removal.count + batch.count,
      };
    else removals.push(batch);
  }
  return removals;
}
