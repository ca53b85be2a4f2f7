/**
 * Finds the bytes of each namespace's entries, as the quota counts them. Small namespaces are read. The large ones have the rest of the
 * quota's totals, and a sample shows how that is divided.
 */
import { readBatchRecord } from "../../../state/storage/batch-log.ts";
import { isCollectable } from "../../../state/storage/deletions.ts";
import { decodeEntry, type Entry } from "../../../state/format/entry.ts";
import type { LiveEntry } from "../../../state/storage/live-entries.ts";
import { shardOf } from "../../../state/storage/shards.ts";
import type { State } from "../../../state/state.ts";
import { type EntryLocator, keyRefOf, tables } from "../../../state/storage/tables.ts";
import { bytesPerEntry } from "../../../state/storage/usage.ts";
import { isPathKey, versionOf } from "../../files/folders/store/versions.ts";
import { usageLimits } from "./limits.ts";
import { apportion, firstEntries, namespacesIn, type Pause, sampleShard } from "./sampling.ts";

/** In bytes. `markers` are the deletions that are never collected. Only the proportions of `liveByType` matter. */
export type Tally = Record<Kind, number> & {
  readonly liveByType: Map<string, number>;
  readonly estimated: Set<Kind>;
};
export type Kind = "live" | "deletions" | "markers" | "deletedPaths" | "history";

export const emptyTally = (): Tally => ({
  live: 0,
  deletions: 0,
  markers: 0,
  deletedPaths: 0,
  history: 0,
  liveByType: new Map(),
  estimated: new Set(),
});

/** It stands for `weight` entries. */
type Measured = { namespace: string; type: string; kind: Kind; bytes: number; weight: number };

/** What the quota's two totals consist of, the usual kind first. */
const valueKinds: readonly Kind[] = ["live", "deletedPaths"];
const deletionKinds: readonly Kind[] = ["deletions", "markers"];

/** Returns a tally for each namespace, without its history. */
export async function countEntries(state: State, pause: Pause): Promise<Map<string, Tally>> {
  const { exactRowsMax } = usageLimits;
  const tallies = new Map<string, Tally>();
  const large: string[] = [];
  state.author.tryCloseBatch();
  for (const namespace of namespacesIn(state.signed, tables.keys)) {
    const entries = firstEntries(state.signed, namespace, exactRowsMax + 1);
    if (entries.length > exactRowsMax) large.push(namespace);
    else tallies.set(namespace, tallyOf(await measure(state, entries, 1, pause)));
    await pause();
  }
  let { values, deletions } = state.quota.usage();
  for (const tally of tallies.values()) {
    values -= tally.live + tally.deletedPaths;
    deletions -= tally.deletions + tally.markers;
  }
  const estimates = await estimate(state, large, pause);
  scaleTo(values, valueKinds, [...estimates.values()]);
  scaleTo(deletions, deletionKinds, [...estimates.values()]);
  return new Map([...tallies, ...estimates]);
}

async function estimate(
  state: State,
  namespaces: readonly string[],
  pause: Pause,
): Promise<Map<string, Tally>> {
  const tallies = new Map<string, Tally>();
  for (const [shard, names] of Map.groupBy(namespaces, shardOf)) {
    const { entries, weight } = await sampleShard(state.signed, shard, pause);
    const sample = await measure(state, entries, weight, pause);
    for (const name of names) {
      // The sample can miss a namespace that shares its shard with a far larger one.
      const first = firstEntries(state.signed, name, usageLimits.firstEntries);
      const own = sample
        .filter(({ namespace }) => namespace === name)
        .concat(await measure(state, first, 1, pause));
      const values = own.filter(({ kind }) => valueKinds.includes(kind));
      const factor = state.valueCount(name) / values.reduce((sum, each) => sum + each.weight, 0);
      for (const each of values) each.weight *= factor;
      tallies.set(name, tallyOf(own));
    }
  }
  return tallies;
}

/** Makes these kinds add up to `bytes` over all the tallies. */
function scaleTo(bytes: number, kinds: readonly Kind[], tallies: readonly Tally[]): void {
  const figures = tallies.flatMap((tally) => kinds.map((kind) => ({ tally, kind })));
  const isSampled = figures.some(({ tally, kind }) => tally[kind] > 0);
  // What is too rare for the sample counts as the usual kind, in equal shares.
  const weights = figures.map(({ tally, kind }) =>
    isSampled ? tally[kind] : Number(kind === kinds[0]),
  );
  const shares = apportion(bytes, weights);
  for (const [at, { tally, kind }] of figures.entries()) {
    tally[kind] = shares[at]!;
    tally.estimated.add(kind);
  }
}

function tallyOf(entries: readonly Measured[]): Tally {
  const tally = emptyTally();
  const { liveByType } = tally;
  for (const { kind, type, bytes, weight } of entries) {
    tally[kind] += bytes * weight;
    if (kind === "live") liveByType.set(type, (liveByType.get(type) ?? 0) + bytes * weight);
  }
  return tally;
}

/** Reads each batch once. Entries that have left the store meanwhile are left out. */
async function measure(
  state: State,
  entries: readonly EntryLocator[],
  weight: number,
  pause: Pause,
): Promise<Measured[]> {
  const measured: Measured[] = [];
  for (const [number, inBatch] of Map.groupBy(entries, (each) => each.batchNumber)) {
    await pause();
    const batch = readBatchRecord(state.signed, number);
    if (batch === undefined) continue;
    const { namespace, writer, stamp } = batch;
    for (const { index } of inBatch) {
      const encoded = batch.entry(index);
      if (encoded === undefined) continue;
      const entry = decodeEntry(encoded);
      const kind = kindOf(entry, { keyRef: keyRefOf(namespace, entry), writer, stamp, encoded });
      const bytes = encoded.length + bytesPerEntry;
      measured.push({ namespace, type: entry.type, kind, bytes, weight });
    }
  }
  return measured;
}

function kindOf(
  entry: Entry,
  stored: Pick<LiveEntry, "keyRef" | "writer" | "stamp" | "encoded">,
): Kind {
  if (entry.body === undefined) return isCollectable(entry) ? "deletions" : "markers";
  const isDeletedPath = isPathKey(stored.keyRef) && versionOf(stored).content.kind === "deleted";
  return isDeletedPath ? "deletedPaths" : "live";
}
