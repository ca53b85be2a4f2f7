/** An erased count is added again, so what was counted since stays. Its sources tell what is back (crdt/counter-sources.ts). */
import {
  counterAdd,
  counterKeyRef,
  decodeCounterSums,
  encodeCounterSums,
  readCounter,
  sumMax,
} from "../../../../crdt/counter.ts";
import {
  type MissingSource,
  RestoredCounts,
  sourceKinds,
  sumOf,
} from "../../../../crdt/counter-sources.ts";
import { subjectOf } from "../../../../history/marks.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import {
  encodeMarks,
  lossesOf,
  restoredSourcesOf,
  withOrigin,
  withRestoredSources,
} from "../../../../state/format/extensions.ts";
import type { ReadEntry } from "../../../../state/storage/live-entries.ts";
import { type DeferredWrite, epochField, epochOf } from "../../../../state/write.ts";
import { erasuresOf, type KeyErasure } from "../erased-keys.ts";
import { type Restorer, type Selection, type Undo, wantedEntries } from "./restorer.ts";

/** Their amounts and totals must fit in the extensions of one entry. */
const sourcesPerEntryMax = 160;

export const counterRestorer: Restorer = {
  async describe(selection) {
    const valueOf = (erasure: KeyErasure): bigint =>
      readCounter(selection.key, wantedEntries(selection, erasure))?.value ?? 0n;
    return {
      content: `a count of ${selection.erasures.reduce((sum, each) => sum + valueOf(each), 0n)}`,
    };
  },
  async restore(undo) {
    let isWritten = false;
    for (const erasure of withDeletedImports(undo))
      isWritten = (await restoreCounter(undo, wantedEntries(undo, erasure))) || isWritten;
    return { isWritten };
  },
};

/** The undo of an import reverses its change, so it also undoes the deletion that has taken that change away. */
function withDeletedImports({ place, key, erasures }: Selection): KeyErasure[] {
  const stamps = new Set(erasures.map(({ stamp }) => stamp));
  const hasImport = ({ encoded }: ReadEntry): boolean =>
    lossesOf(decodeEntry(encoded)).some(({ stamp }) => stamps.has(stamp));
  const isDeletion = (erasure: KeyErasure): boolean =>
    !stamps.has(erasure.stamp) && erasure.entries().some(hasImport);
  return [...erasuresOf(place, key).filter(isDeletion), ...erasures];
}

type CounterUndo = Pick<Undo, "key" | "signal" | "dryRun"> & {
  readonly place: Omit<Undo["place"], "type">;
};

/** Takes the entries of one epoch. Resolves with false if all of their count was back already. */
export async function restoreCounter(
  undo: CounterUndo,
  entries: readonly ReadEntry[],
): Promise<boolean> {
  const { place, key, signal, dryRun } = undo;
  const { state, node, namespace } = place;
  const keyRef = counterKeyRef(namespace, key);
  const isTaken = (spare: number): boolean =>
    !state.live(keyRef, { rows: "items", writer: state.author.runWriter.spare(spare) }).next().done;
  let isWritten = false;
  while (missingSources(entries, state.live(keyRef)).length > 0) {
    if (dryRun) return true;
    let spareWriter = 0;
    while (isTaken(spareWriter)) spareWriter++;
    await node.write(namespace, [{ ...counterRestore(key, entries), spareWriter }], signal);
    isWritten = true;
  }
  return isWritten;
}

/** Restores the first sources that are missing. Its writer must have no entry of the counter, or it writes nothing. */
export function counterRestore(key: string, entries: readonly ReadEntry[]): DeferredWrite {
  const { class: entryClass, type, bytes } = counterAdd(key, 0n);
  const make: DeferredWrite["make"] = (live, { writer }) => {
    const [own] = live.select({ rows: "items", writer });
    let sum = 0n;
    const missing = missingSources(entries, live)
      .slice(0, sourcesPerEntryMax)
      .filter(({ amount }) => (sum += amount) <= sumMax);
    if (own !== undefined || missing.length === 0) return undefined;
    const amounts = missing.map(({ subject, amount }) => [subject, amount] as const);
    const body = encodeCounterSums({
      added: sumOf(amounts, "added"),
      taken: sumOf(amounts, "taken"),
    });
    const entry = { class: entryClass, type, key, body, epoch: epochField(epochOf(live)) };
    const totals = encodeMarks(missing.map(({ subject, total }) => [subject, total]));
    return withOrigin(withRestoredSources(entry, amounts), totals);
  };
  return {
    class: entryClass,
    type,
    key,
    bytes: bytes + 24 * Math.min(2 * entries.length, sourcesPerEntryMax),
    make,
  };
}

function sourceOf(writer: Uint8Array, epoch: bigint, kind: keyof typeof sourceKinds): number {
  return ((subjectOf(writer, String(epoch)) & ~3) | sourceKinds[kind]) >>> 0;
}

function missingSources(erased: readonly ReadEntry[], live: Iterable<ReadEntry>): MissingSource[] {
  const [present, carried] = [new RestoredCounts(), new RestoredCounts()];
  for (const { encoded } of live) present.add(decodeEntry(encoded));
  const back = present.sources;
  const counted = new Map<number, bigint>();
  for (const { writer, stamp, encoded } of erased) {
    const entry = decodeEntry(encoded);
    // Members that were away date one erasure differently, so a source names the epoch that the erasure ended.
    const { epoch = 0n } = entry;
    const sums = decodeCounterSums(entry.body);
    if (sums === undefined || stamp <= (back.get(sourceOf(new Uint8Array(0), epoch, "upTo")) ?? 0n))
      continue;
    carried.add(entry);
    // What an entry has not restored, its writer has counted.
    for (const kind of ["added", "taken"] as const)
      counted.set(
        sourceOf(writer, epoch, kind),
        sums[kind] - sumOf(restoredSourcesOf(entry), kind),
      );
  }
  return [...new Map([...carried.sources, ...counted])].flatMap(
    // Only forged amounts can add up to more than an entry holds.
    ([subject, amount]) => present.missing(subject, amount < sumMax ? amount : sumMax) ?? [],
  );
}
