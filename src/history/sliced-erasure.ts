/**
 * Keeps what a new epoch takes from a log or document, a slice at a time, by the rules of erasures.ts. The first part has the number of
 * entries and is written last, so the history shows all of them or none. Of a log, only the unseen items are held, and the others are an
 * erasure of their own with the same timestamp. A document's unseen edits mean nothing without the rest, so it is held whole.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { authorBytes } from "../core/ids.ts";
import type { Store, StoreWriter } from "../core/ports.ts";
import { freeingSpace } from "../core/headroom.ts";
import { decodeEntry, mergeClasses } from "../state/format/entry.ts";
import { marksOf } from "../state/format/extensions.ts";
import type { SweepKeeper } from "../state/history-port.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import { stateLimits } from "../state/limits.ts";
import { liveEntries, type LiveEntry } from "../state/storage/live-entries.ts";
import type { Arrival } from "../state/storage/live-entries-writer.ts";
import { progressKey, type Sweep } from "../state/storage/sweep-rows.ts";
import { epochOf, hasBody } from "../state/write.ts";
import { isRestored } from "./erased-work.ts";
import { EpochSurvey } from "./epoch-survey.ts";
import { encodeErasedEntries, erasureIdsOf, erasureParts, historyName } from "./erasure-rows.ts";
import type { Erasures } from "./erasures.ts";
import { subjectOf } from "./marks.ts";

/** What is stored of one erasure so far. */
type Count = { entries: number; parts: number };

const extents = ["none", "unseen", "all"] as const;

type Progress = {
  /** What the disk has room for. */
  extent: (typeof extents)[number];
  readonly main: Count;
  /** The size of the parts that wait for their hold, outside the history's queues. */
  waitingBytes: number;
  /** The state of this node's work, unless the eraser had seen it. */
  readonly unseen: bigint | undefined;
  readonly bytes: number;
  readonly unseenBytes: number;
  /** This node's entries up to this timestamp were seen. */
  readonly seenTo: bigint;
  readonly seen: Count;
};

/** This many entries of the new epoch are searched for a mark that arrived during the sweep. */
const witnessesMax = 256;

/** Call it for each entry that becomes live. An epoch that supersedes entries itself has too few of them for a sweep. */
export function keepAtOnce(
  tx: StoreWriter,
  store: Store,
  erasures: Erasures,
  arrival: Arrival,
): void {
  const { keyRef, entry, superseded } = arrival;
  if (keyRef.class !== mergeClasses.appendOnly || superseded.length === 0) return;
  if (!erasures.covers(keyRef) || epochOf(superseded) === (entry.epoch ?? 0n)) return;
  const erasure = new SlicedErasure(store, erasures, arrival);
  const survey = new EpochSurvey(erasures.author);
  survey.add(superseded);
  const progress = erasure.plan(survey);
  erasure.keep(tx, progress, superseded);
  erasure.complete(tx, progress);
}

/** The progress is in the store, since removed entries cannot be surveyed again after a crash. */
export function keepSwept(store: Store, erasures: Erasures, sweep: Sweep): SweepKeeper {
  const { keyRef, keepsHistory } = sweep;
  const erasure = new SlicedErasure(store, erasures, sweep);
  const key = progressKey(keyRef);
  return {
    *plan(slices) {
      if (!keepsHistory || !erasures.covers(keyRef) || store.get(key) !== undefined) return;
      const survey = new EpochSurvey(erasures.author);
      for (const slice of slices) yield survey.add(slice);
      store.transaction((tx) => tx.put(key, encodeProgress(erasure.plan(survey))), freeingSpace);
    },
    keep(tx, removed) {
      const progress = decodeProgress(tx.get(key));
      if (progress === undefined) return;
      erasure.keep(tx, progress, removed);
      tx.put(key, encodeProgress(progress));
    },
    complete(tx) {
      const progress = decodeProgress(tx.get(key));
      if (progress === undefined) return;
      erasure.complete(tx, progress);
      for (const { encoded, writer, stamp } of liveEntries(tx, keyRef).take(witnessesMax))
        erasures.prove(tx, { keyRef, entry: decodeEntry(encoded), writer, stamp });
    },
  };
}

/** The first entry of the new epoch that has arrived. */
type Opening = Omit<Sweep, "keepsHistory">;

class SlicedErasure {
  readonly #store: Store;
  readonly #erasures: Erasures;
  readonly #opening: Opening;
  /** Any entry of a new epoch can be the first to arrive, so the author may be unknown. */
  readonly #eraser: { readonly stamp: bigint; readonly author: Uint8Array | undefined };

  constructor(store: Store, erasures: Erasures, opening: Opening) {
    const { entry, writer, stamp } = opening;
    this.#store = store;
    this.#erasures = erasures;
    this.#opening = opening;
    const author = stamp === entry.epoch ? writer.subarray(0, authorBytes) : undefined;
    this.#eraser = { stamp: entry.epoch!, author };
  }

  plan(survey: EpochSurvey): Progress {
    const { own, bytes } = survey;
    const { entry } = this.#opening;
    const erased = { kind: "epoch", ...this.#eraser } as const;
    const unseen = own && this.#erasures.isUnseen(own, erased, entry) ? own : undefined;
    const later = survey.ownAfter(unseen && marksOf(entry).get(unseen.subject));
    return {
      extent: this.#erasures.history.canKeep(bytes)
        ? "all"
        : this.#leastExtent(unseen?.state, later.bytes),
      main: { entries: 0, parts: 0 },
      waitingBytes: 0,
      unseen: unseen?.state,
      bytes,
      unseenBytes: later.bytes,
      seenTo: later.after,
      seen: { entries: 0, parts: 0 },
    };
  }

  /** Call it in the transaction that removes the entries. */
  keep(tx: StoreWriter, progress: Progress, removed: readonly LiveEntry[]): void {
    // Freeing space must never need more than the headroom, so the copy gives way to a disk that fills up meanwhile.
    if (progress.extent !== "none" && this.#store.spaceProblem?.() !== undefined)
      progress.extent = this.#leastExtent(progress.unseen, progress.unseenBytes);
    const isSeen = (row: LiveEntry): boolean =>
      row.stamp <= progress.seenTo ||
      !equals(row.writer.subarray(0, authorBytes), this.#erasures.author) ||
      isRestored(row);
    const isSplit = progress.unseen !== undefined && this.#opening.keyRef.type === "log";
    const groups = Map.groupBy(removed.filter(hasBody), (row) =>
      isSplit && isSeen(row) ? "seen" : "main",
    );
    for (const [which, entries] of groups) {
      if (!keeps(progress, which)) continue;
      const count = progress[which];
      count.entries += entries.length;
      count.parts += this.#put(tx, progress, which, encodeErasedEntries(entries), 1 + count.parts);
    }
  }

  complete(tx: StoreWriter, progress: Progress): void {
    const { keyRef } = this.#opening;
    const { stamp } = this.#eraser;
    const { unseen: state, unseenBytes } = progress;
    for (const which of ["seen", "main"] as const) {
      const { entries } = progress[which];
      if (keeps(progress, which) && entries > 0)
        this.#put(tx, progress, which, new BinaryWriter().u32(entries).finish(), 0);
    }
    if (state === undefined) return;
    const unseen = [{ subject: subjectOf(this.#erasures.author), state }];
    // Without their first part, the parts that were stored are useless, and only wait for their expiry.
    const waitingBytes = keeps(progress, "main") ? progress.waitingBytes : 0;
    this.#erasures.add(tx, keyRef, {
      stamp,
      erasedAt: stamp,
      versions: [],
      unseen,
      unseenBytes,
      waitingBytes,
    });
  }

  /** Without room for a whole log, its unseen items may still fit. */
  #leastExtent(unseen: bigint | undefined, bytes: number): "unseen" | "none" {
    const fits = bytes <= stateLimits.sweepSlice.bytes || this.#erasures.history.canKeep(bytes);
    return unseen !== undefined && this.#opening.keyRef.type === "log" && fits ? "unseen" : "none";
  }

  /** Returns the number of parts. */
  #put(
    tx: StoreWriter,
    progress: Progress,
    which: "main" | "seen",
    bytes: Uint8Array,
    firstPart: number,
  ): number {
    const { author, history } = this.#erasures;
    const [name, replacedMs] = [historyName(this.#opening.keyRef), timestampMs(this.#eraser.stamp)];
    const versions = erasureParts(this.#eraser, bytes, erasureIdsOf(author)[which], firstPart);
    for (const version of versions) {
      if (which === "main" && progress.unseen !== undefined)
        progress.waitingBytes += history.putUnqueued(tx, name, version);
      else history.add(tx, { name, version, replacedMs }, progress.bytes);
    }
    return versions.length;
  }
}

const keeps = ({ extent }: Progress, which: "main" | "seen"): boolean =>
  extent === "all" || (extent === "unseen" && which === "main");

function encodeProgress(progress: Progress): Uint8Array {
  const { extent, main, waitingBytes, unseen, bytes, unseenBytes, seenTo, seen } = progress;
  const row = new BinaryWriter()
    .u8(extents.indexOf(extent))
    .u32(main.entries)
    .u32(main.parts)
    .u48(waitingBytes);
  row
    .u64(unseen ?? 0n)
    .u48(bytes)
    .u48(unseenBytes)
    .u64(seenTo)
    .u32(seen.entries)
    .u32(seen.parts);
  return row.finish();
}

function decodeProgress(row: Uint8Array | undefined): Progress | undefined {
  if (row === undefined) return undefined;
  // A row of 0.9.0 ends earlier, and zeros mean the same as its missing fields.
  const reader = new BinaryReader(new BinaryWriter().bytes(row).bytes(new Uint8Array(36)).finish());
  return {
    extent: extents[reader.u8()]!,
    main: { entries: reader.u32(), parts: reader.u32() },
    waitingBytes: reader.u48(),
    unseen: reader.u64() || undefined,
    bytes: reader.u48(),
    unseenBytes: reader.u48(),
    seenTo: reader.u64(),
    seen: { entries: reader.u32(), parts: reader.u32() },
  };
}
