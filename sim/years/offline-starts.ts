/** Measures what start-writer.ts adds to a counter that a laptop raises once a day, each time right after a start without a neighbour. */
import { counterType } from "../../src/crdt/counter.ts";
import { eachChangeAfter } from "../../src/state/change-feed.ts";
import type { State } from "../../src/state/state.ts";
import { realSizes } from "./sizes.ts";
import { dayMs, drawStory, type Meeting, type Story, type Visit } from "./story.ts";

const visit = (laptop: number, early: Visit["early"] = []): Visit => {
  const calm = { mishap: undefined, clockSetAfterMs: undefined, isKilled: false };
  return { ...calm, laptop, startsAfterMs: 0, early, late: [] };
};

/** The other laptop is met once a week. */
export function offlineStartsStory(starts: number): Story {
  const meeting = (atMs: number, visits: Visit[]): Meeting => {
    return { atMs, visits, cutShortMs: undefined, lingerMs: 0 };
  };
  const meetings = Array.from({ length: starts }, (_, day) => [
    ...(day % 7 === 0 ? [meeting(day * dayMs, [visit(0), visit(1)])] : []),
    meeting((day + 0.5) * dayMs, [visit(0, [{ kind: "count", key: 0 }])]),
  ]).flat();
  const plain = { laptops: 2, readers: [], upgradeAtMs: 0, sizes: realSizes, quotaBytes: 2 ** 30 };
  return { ...drawStory(1, false), ...plain, meetings };
}

/** Returns the number of live entries of all counters, and their size with their signed batches. */
export function counterSizes(state: State): { readonly entries: number; readonly bytes: number } {
  const changes = eachChangeAfter(state, 0n)
    .filter(({ keyRef }) => keyRef.type === counterType)
    .toArray();
  const batches = new Set(changes.map(({ revision }) => Number(revision >> 7n)));
  const records = [...state.batchSlices(2 ** 20)]
    .flat()
    .filter(({ batchNumber }) => batches.has(batchNumber));
  return {
    entries: changes.length,
    bytes: records.reduce((sum, { bundle }) => sum + bundle.length, 0),
  };
}
