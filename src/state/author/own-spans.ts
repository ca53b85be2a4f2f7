/**
 * A *span* is a time for which this store vouches that it has seen all writes of its writer id. Spans go into the version vector
 * (deletions/version-vector.ts), by which another member concludes that a value that this store lacks was deleted.
 *
 * A store cannot tell whether it was rolled back while it did not run. Suppose that a snapshot is from Monday, the node writes a key on
 * Tuesday, and the snapshot starts on Wednesday. A span from Monday to Wednesday would erase Tuesday's key on the other members. So a span
 * covers only a time through which one process has kept running. It ends with the process, and when the clock jumps, as after sleep or
 * when a snapshot of a running machine is resumed.
 *
 * The spans of unshared writes wait outside the vector until their timestamps are final (unshared-writes.ts).
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter, concatBytes } from "../../core/codec.ts";
import { writerBytes } from "../../core/ids.ts";
import type { Row, StoreReader, StoreWriter } from "../../core/ports.ts";
import type { VerifiedBundle } from "../format/bundle.ts";
import { timestampMs } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";
import { readStoreId, storeIdBytes } from "../storage/metadata.ts";
import { isRecoverable } from "../deletions/recoverable.ts";
import { metaKey, prefixEnd } from "../storage/tables.ts";
import { addSpans, encodeVersion, laterSpanName, spansUpTo } from "../deletions/version-vector.ts";
import type { WriterStamp } from "../write.ts";

const waitingPrefix = metaKey("spans/1/waiting/");

type Span = {
  readonly writer: Uint8Array;
  readonly name: Uint8Array;
  /** The timestamps of its first and its latest write. */
  readonly first: bigint;
  readonly last: bigint;
};

type OwnSpansOptions = {
  /** A writer that this process has not created may have written anything before. */
  readonly inheritedWriter: Uint8Array | undefined;
  /** Of an open batch that an earlier process left. If the store is a snapshot, that process went on to add puts. */
  readonly inheritedStamp: bigint | undefined;
};

export class OwnSpans {
  readonly #options: OwnSpansOptions;
  #span: Span | undefined;
  /** The writer that can no longer begin a first span. */
  #usedWriter: Uint8Array | undefined;
  /** For how long the process is known to have run since the span's latest write. */
  #ranMs = 0;

  constructor(options: OwnSpansOptions) {
    this.#options = options;
    this.#usedWriter = options.inheritedWriter;
  }

  /** Call this every minute or so, with the time since the last call that was certainly not spent asleep. */
  onRan(forMs: number): void {
    this.#ranMs += forMs;
  }

  /** Call this in the transaction that signs a batch. Batches that no verdict could depend on add no span. */
  record(tx: StoreWriter, { header, writer, entries }: VerifiedBundle, isFinal: boolean): void {
    const { namespace, stamp } = header;
    if (stamp === this.#options.inheritedStamp) return;
    if (!entries.some(({ entry }) => isRecoverable({ namespace, entry }))) return;
    // A first span reaches back for ever, and another copy of this store may move unshared writes there.
    if (!isFinal) this.#usedWriter = writer;
    const { name, first } = this.#extend({ writer, stamp });
    if (isFinal) return addSpans(tx, [{ writer: name, stamp }]);
    const row = new BinaryWriter().bytes(readStoreId(tx)).bytes(name).u64(stamp).finish();
    tx.put(concatBytes(waitingPrefix, encodeVersion(first)), row);
    if (stamp !== first) return;
    for (const { key } of waitingRows(tx).slice(0, -stateLimits.spansPerWriterMax)) tx.remove(key);
  }

  /** Call this in the transaction that makes the timestamps up to `last` final. */
  onShared(tx: StoreWriter, last: bigint): void {
    const spans: WriterStamp[] = [];
    for (const { key, value } of waitingRows(tx)) {
      const reader = new BinaryReader(value.slice());
      // A repair keeps these rows, but may have lost the writes. It gives the store a new id.
      if (equals(reader.bytes(storeIdBytes), readStoreId(tx)))
        spans.push({ writer: reader.bytes(writerBytes), stamp: reader.u64() });
      tx.remove(key);
    }
    addSpans(tx, spansUpTo(spans, last));
  }

  /** Call this in the transaction that moves timestamps. Those are estimates, and may fall in a time when the store did not run. */
  onMoved(tx: StoreWriter): void {
    for (const { key } of waitingRows(tx)) tx.remove(key);
    this.#span = undefined;
  }

  #extend(write: WriterStamp): Span {
    const { writer, stamp } = write;
    const span = this.#span && this.#continues(this.#span, write) ? this.#span : this.#begin(write);
    this.#span = { ...span, last: stamp };
    this.#usedWriter = writer;
    this.#ranMs = 0;
    return this.#span;
  }

  #continues(span: Span, { writer, stamp }: WriterStamp): boolean {
    const gapMs = timestampMs(stamp) - timestampMs(span.last) - this.#ranMs;
    return equals(writer, span.writer) && stamp > span.last && gapMs <= stateLimits.spanGapMsMax;
  }

  #begin(write: WriterStamp): Span {
    const { writer, stamp } = write;
    const isUsed = this.#usedWriter !== undefined && equals(writer, this.#usedWriter);
    return { writer, name: isUsed ? laterSpanName(write) : writer, first: stamp, last: stamp };
  }
}

function waitingRows(store: StoreReader): Row[] {
  return [...store.range({ from: waitingPrefix, to: prefixEnd(waitingPrefix) })];
}
