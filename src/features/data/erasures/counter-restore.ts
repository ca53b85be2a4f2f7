/**
 * Adds an erased count to a counter again, so what was counted since stays. Several members may restore one erasure, each knowing other
 * additions, and a later erasure may contain a restored count. So an entry lists the sources of what it has restored, and a restore adds
 * only what no live entry has. The list ends with its epoch.
 */
import { decodeEntry } from "../../../state/format/entry.ts";
import {
  lossesOf,
  restoredSourcesOf,
  withLoss,
  withRestoredSources,
} from "../../../state/format/extensions.ts";
import type { Erasure } from "../../../history/erasure-rows.ts";
import { subjectOf } from "../../../history/marks.ts";
import { isLater } from "../../../state/merge.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import type { DeferredWrite } from "../../../state/write.ts";
import {
  counterAdd,
  counterAddSums,
  decodeCounterSums,
  encodeCounterSums,
} from "../../../crdt/counter.ts";

/** The lowest two bits of a subject say what its number is: a part of either sum, or the timestamp up to which an epoch is restored. */
const kinds = { added: 0, taken: 1, upTo: 2 } as const;
type Kind = keyof typeof kinds;
type Sources = Map<number, bigint>;

/** The list must fit beside the marks and declared losses. The oldest writers of an erasure share the last three places. */
const sourcesMax = 76;
const namedSourcesMax = sourcesMax - 3;
const sharedWriter = new Uint8Array(0);
const parts = ["added", "taken"] as const;

const isKind = (subject: number, kind: Kind): boolean => (subject & 3) === kinds[kind];

function sourceOf(writer: Uint8Array, epoch: bigint, kind: Kind): number {
  return ((subjectOf(writer, String(epoch)) & ~3) | kinds[kind]) >>> 0;
}

function addTo(total: Sources, sources: Iterable<readonly [number, bigint]>): Sources {
  for (const [subject, amount] of sources) {
    const known = total.get(subject) ?? 0n;
    if (amount > (isKind(subject, "upTo") ? known : 0n))
      total.set(subject, isKind(subject, "upTo") ? amount : known + amount);
  }
  return total;
}

function sumOf(sources: Sources, kind: Kind): bigint {
  return [...sources].reduce(
    (sum, [subject, amount]) => (isKind(subject, kind) ? sum + amount : sum),
    0n,
  );
}

/** Returns the sources of an entry's sums. What it has not restored, its writer has counted. */
function sourcesOf({ writer, encoded }: ReadEntry): Sources {
  const entry = decodeEntry(encoded);
  const sums = decodeCounterSums(entry.body);
  if (sums === undefined) return new Map();
  const listed = restoredSourcesOf(entry);
  const counted = parts.map(
    (part) =>
      [sourceOf(writer, entry.epoch ?? 0n, part), sums[part] - sumOf(listed, part)] as const,
  );
  return addTo(listed, counted);
}

/** Returns what the erased entries have beyond `present`, under at most `room` subjects and the three shared ones. */
function missingOf(entries: readonly ReadEntry[], present: Sources, room: number): Sources {
  // Members that were away date one erasure differently, so subjects name the epoch that it ended.
  const { epoch = 0n } = decodeEntry(entries[0]!.encoded);
  const upTo = sourceOf(sharedWriter, epoch, "upTo");
  const [erased, missing, shared]: [Sources, Sources, Sources] = [new Map(), new Map(), new Map()];
  for (const row of entries.toSorted((a, b) => (isLater(a, b) ? -1 : 1))) {
    if (row.stamp <= (present.get(upTo) ?? 0n)) break;
    const lacked: Sources = new Map();
    for (const [subject, amount] of sourcesOf(row)) {
      const beyond =
        addTo(erased, [[subject, amount]]).get(subject)! - (present.get(subject) ?? 0n);
      if (beyond > 0n)
        lacked.set(subject, isKind(subject, "upTo") || amount < beyond ? amount : beyond);
    }
    if (shared.size === 0 && missing.size + lacked.size <= room) addTo(missing, lacked);
    else if (lacked.size > 0) {
      const sums = parts.map(
        (part) => [sourceOf(sharedWriter, epoch, part), sumOf(lacked, part)] as const,
      );
      addTo(shared, [...sums, [upTo, row.stamp]]);
    }
  }
  return addTo(missing, shared);
}

/** Returns who has declared the loss, or undefined for an erasure that is none. */
export function lossBy({ entries: [row], stamp }: Erasure): "import" | "undo" | undefined {
  if (row?.stamp !== stamp || decodeEntry(row.encoded).epoch !== stamp) return undefined;
  return row.index === 1 ? "undo" : "import";
}

/** True if the erasure has the change of the import with this timestamp. */
export function hasImport({ entries }: Erasure, stamp: bigint): boolean {
  return entries.some(({ encoded }) =>
    lossesOf(decodeEntry(encoded)).some((loss) => loss.stamp === stamp),
  );
}

/** Writes nothing if all of it is back already. */
export function counterRestore(key: string, erasure: Erasure): DeferredWrite {
  const make: DeferredWrite["make"] = (live, at) => {
    const present: Sources = new Map();
    for (const { encoded } of live) addTo(present, restoredSourcesOf(decodeEntry(encoded)));
    const own = restoredSourcesOf(counterAdd(key, 0n).make(live, at)!);
    const missing = missingOf(erasure.entries, present, namedSourcesMax - own.size);
    if (missing.size === 0) return undefined;
    const sums = { added: sumOf(missing, "added"), taken: sumOf(missing, "taken") };
    const listed = [...addTo(own, missing)].slice(-sourcesMax);
    const entry = withRestoredSources(counterAddSums(key, sums).make(live, at)!, listed);
    if (lossBy(erasure) === undefined) return entry;
    const body = encodeCounterSums({ added: sums.taken, taken: sums.added });
    return withLoss(entry, { stamp: at.stamp, body, isByUndo: true });
  };
  return { ...counterAdd(key, 0n), make };
}
