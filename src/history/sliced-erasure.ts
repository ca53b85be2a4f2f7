/**
 * A *sliced erasure* keeps the entries that a sweep removes, one slice at a time, by the rules of erasures.ts. Its first part has the number
 * of entries and is written last, so the history shows all of them or none. The progress is in the store, since removed entries cannot be
 * surveyed again after a crash.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { authorBytes } from "../core/ids.ts";
import type { Store, StoreWriter } from "../core/ports.ts";
import { freeingSpace } from "../core/headroom.ts";
import { decodeEntry } from "../state/format/entry.ts";
import type { SweepKeeper } from "../state/history-port.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import { liveEntries, type LiveEntry } from "../state/storage/live-entries.ts";
import { progressKey, type Sweep } from "../state/storage/sweep-rows.ts";
import { hasBody } from "../state/write.ts";
import { EpochSurvey } from "./epoch-survey.ts";
import { encodeErasedEntries, erasureParts, historyName } from "./erasure-rows.ts";
import type { Erasures } from "./erasures.ts";
import type { PastEntry } from "./history-rows.ts";
import { subjectOf } from "./marks.ts";

const extents = ["none", "own", "all"] as const;

type Progress = {
  /** Whose entries are kept. */
  readonly extent: (typeof extents)[number];
  /** The state of this node's work, unless the eraser had seen it. The parts then wait for their hold, outside the history's queue. */
  readonly unseen: bigint | undefined;
  readonly entries: number;
  readonly parts: number;
  readonly waitingBytes: number;
};

/** This many entries of the new epoch are searched for a mark that arrived during the sweep. */
const witnessesMax = 256;

export class SlicedErasure implements SweepKeeper {
  readonly #store: Store;
  readonly #erasures: Erasures;
  readonly #sweep: Sweep;
  readonly #stamp: bigint;
  /** Any entry of a new epoch can be the first to arrive, so it may be unknown. */
  readonly #eraser: Uint8Array | undefined;

  constructor(store: Store, erasures: Erasures, sweep: Sweep) {
    this.#store = store;
    this.#erasures = erasures;
    this.#sweep = sweep;
    this.#stamp = sweep.entry.epoch!;
    this.#eraser = sweep.stamp === this.#stamp ? sweep.writer.subarray(0, authorBytes) : undefined;
  }

  /** Decides what to keep, unless that is decided. It yields after each slice. */
  *plan(slices: Iterable<readonly LiveEntry[]>): Generator<void> {
    const { keyRef, entry, keepsHistory } = this.#sweep;
    const { author, history } = this.#erasures;
    if (!keepsHistory || !this.#erasures.covers(keyRef) || this.#read() !== undefined) return;
    const survey = new EpochSurvey(author);
    for (const slice of slices) yield survey.add(slice);
    const { own, bytes } = survey;
    const erased = { kind: "epoch", stamp: this.#stamp, author: this.#eraser } as const;
    const unseen = own && this.#erasures.isUnseen(own, erased, entry) ? own.state : undefined;
    const keepsOwn = keyRef.type === "log" && unseen !== undefined && history.canKeep(bytes.own);
    const extent = history.canKeep(bytes.all) ? "all" : keepsOwn ? "own" : "none";
    const progress = { extent, unseen, entries: 0, parts: 0, waitingBytes: 0 } as const;
    this.#store.transaction((tx) => this.#save(tx, progress), freeingSpace);
  }

  /** Call it in the transaction that removes the entries. */
  keep(tx: StoreWriter, removed: readonly LiveEntry[]): void {
    const progress = this.#read();
    if (progress === undefined || progress.extent === "none") return;
    const { author, history } = this.#erasures;
    const isKept = ({ writer }: LiveEntry): boolean =>
      progress.extent === "all" || equals(writer.subarray(0, authorBytes), author);
    const entries = removed.filter(hasBody).filter(isKept);
    const versions = this.#partsOf(encodeErasedEntries(entries), 1 + progress.parts);
    const [name, replacedMs] = [historyName(this.#sweep.keyRef), timestampMs(this.#stamp)];
    let { waitingBytes } = progress;
    for (const version of versions) {
      if (progress.unseen === undefined) history.add(tx, { name, version, replacedMs });
      else waitingBytes += history.putUnqueued(tx, name, version);
    }
    const [parts, count] = [progress.parts + versions.length, progress.entries + entries.length];
    this.#save(tx, { ...progress, entries: count, parts, waitingBytes });
  }

  complete(tx: StoreWriter): void {
    const progress = this.#read();
    if (progress === undefined) return;
    const { keyRef } = this.#sweep;
    const { entries, unseen: state, waitingBytes } = progress;
    this.#erasures.add(tx, keyRef, {
      stamp: this.#stamp,
      erasedAt: this.#stamp,
      versions: entries > 0 ? this.#partsOf(new BinaryWriter().u32(entries).finish(), 0) : [],
      unseen: state === undefined ? [] : [{ subject: subjectOf(this.#erasures.author), state }],
      waitingBytes,
    });
    for (const { encoded, writer, stamp } of liveEntries(tx, keyRef).take(witnessesMax))
      this.#erasures.prove(tx, { keyRef, entry: decodeEntry(encoded), writer, stamp });
  }

  /** Each node cuts its parts elsewhere. Their ranks derive from its key, so that those of two nodes never mix in a copy of a history. */
  #partsOf(bytes: Uint8Array, firstPart: number): PastEntry[] {
    const id = new BinaryReader(this.#erasures.author).u16();
    return erasureParts({ stamp: this.#stamp, author: this.#eraser }, bytes, id, firstPart);
  }

  #read(): Progress | undefined {
    const row = this.#store.get(progressKey(this.#sweep.keyRef));
    if (row === undefined) return undefined;
    const reader = new BinaryReader(row);
    return {
      extent: extents[reader.u8()]!,
      entries: reader.u32(),
      parts: reader.u32(),
      waitingBytes: reader.u48(),
      unseen: reader.remaining > 0 ? reader.u64() : undefined,
    };
  }

  #save(tx: StoreWriter, { extent, entries, parts, waitingBytes, unseen }: Progress): void {
    const row = new BinaryWriter()
      .u8(extents.indexOf(extent))
      .u32(entries)
      .u32(parts)
      .u48(waitingBytes);
    tx.put(
      progressKey(this.#sweep.keyRef),
      (unseen === undefined ? row : row.u64(unseen)).finish(),
    );
  }
}
