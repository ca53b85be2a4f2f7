/** Counts the live entries that a state has stored since a version of it. It reads batches, not entries, and each only once. */
import { authorBytes, peerIdOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import { rosterNamespace } from "../state/format/statements.ts";
import { BatchRecord, readLiveIndexes } from "../state/storage/batch-log.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import { revisionOf } from "../state/storage/live-entries.ts";
import type { State } from "../state/state.ts";
import { batchNumberOf, batchRecordKey, tables } from "../state/storage/tables.ts";
import { type Amount, sumOf } from "./amount.ts";
import { durabilityLimits } from "./limits.ts";

export const versionOf = (state: State, revision = state.revision()): string =>
  `${state.storeId.toHex()}:${revision}`;

/** 0 for the version of another store. */
export function revisionIn(state: State, version = ""): bigint {
  const [, storeId, revision = "0"] = /^(\w+):(\d+)$/.exec(version) ?? [];
  const isOurs = storeId === state.storeId.toHex() && BigInt(revision) <= state.revision();
  return isOurs ? BigInt(revision) : 0n;
}

type CountedBatch = Amount & { readonly revision: bigint; readonly author: PeerId };

/** The batches after `after`, the latest first. With `uncounted`, there are more up to that revision. */
type Counted = {
  readonly version: string;
  readonly after: bigint;
  readonly batches: readonly CountedBatch[];
  readonly uncounted?: bigint;
};

/** Stands for the authors of batches that were not counted. */
export const unknownAuthor = "";

const cache = new WeakMap<State, Counted>();

/** See `DataSet.changesSince`. It leaves out namespace `sys`, which nodes write by themselves. */
export function changesSince(state: State, version: string | undefined): Map<PeerId, Amount> {
  const now = versionOf(state);
  if (version === now) return new Map();
  const after = revisionIn(state, version);
  const counted = countedAfter(state, after);
  const newer = counted.batches.filter(({ revision }) => revision > after);
  const byAuthor = Map.groupBy(newer, ({ author }) => author);
  const changes = new Map(byAuthor.entries().map(([author, each]) => [author, sumOf(each)]));
  if ((counted.uncounted ?? 0n) > after)
    changes.set(unknownAuthor, { items: 1, bytes: 0, isAtLeast: true });
  return changes;
}

/** The revision before the first change that was written after a time in Unix ms. It looks back only as far as changes are counted. */
export function revisionAt(state: State, wallMs: number): bigint {
  const { batches, uncounted } = countedAfter(state, 0n);
  const first = batches.findLast(({ oldestAt }) => oldestAt! > wallMs);
  if (first === undefined) return state.revision();
  return (first === batches.at(-1) ? (uncounted ?? first.revision) : first.revision) - 1n;
}

function countedAfter(state: State, after: bigint): Counted {
  let counted = cache.get(state);
  const isTooShort = counted !== undefined && counted.after > after && !counted.uncounted;
  if (counted?.version !== versionOf(state) || isTooShort)
    cache.set(state, (counted = countBatches(state, after)));
  return counted;
}

function countBatches(state: State, after: bigint): Counted {
  const { countedBatchesMax, countedBytesMax } = durabilityLimits;
  const batches: CountedBatch[] = [];
  const counted = { version: versionOf(state), after, batches };
  const from = batchRecordKey(Number((after + 1n) >> 7n));
  const rows = state.signed.range({ from, to: Uint8Array.of(tables.batches + 1), reverse: true });
  let readBytes = 0;
  for (const { key, value } of rows) {
    const [number, batch] = [batchNumberOf(key), new BatchRecord(value)];
    const revision = revisionOf(number, 0);
    if (batches.length >= countedBatchesMax || readBytes >= countedBytesMax)
      return { ...counted, uncounted: revision };
    readBytes += value.length;
    if (batch.namespace === "sys") continue;
    // A removed node saves its own removal, which the others had first.
    if (batch.namespace === rosterNamespace && state.isRemoved) continue;
    const live = [...readLiveIndexes(state.signed, number, batch.present)];
    batches.push({
      revision,
      author: peerIdOf(batch.writer.subarray(0, authorBytes)),
      items: live.length,
      bytes: live.reduce((sum, index) => sum + batch.entry(index)!.length, 0),
      oldestAt: timestampMs(batch.stamp),
    });
  }
  return counted;
}
