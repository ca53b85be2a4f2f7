/** The state of a node that tells what it writes, and looks at each of its writes right after. */
import { equals } from "uint8arrays/equals";
import { bytesKey } from "../../src/core/codec.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import type { LocalBatch } from "../../src/state/author/author.ts";
import { decodeBundle, type SignedHeader } from "../../src/state/format/bundle.ts";
import {
  mergeClasses,
  decodeEntry,
  encodeEntry,
  type Entry,
} from "../../src/state/format/entry.ts";
import { originOf } from "../../src/state/format/extensions.ts";
import { isRedaction, writerOf } from "../../src/state/format/header.ts";
import { timestampAt } from "../../src/state/hybrid-clock.ts";
import type { StateDeps } from "../../src/state/state-deps.ts";
import { State } from "../../src/state/state.ts";
import type { LiveEntry } from "../../src/state/storage/live-entries.ts";
import { endBound, type KeyRef, startBound } from "../../src/state/storage/tables.ts";
import { type Move, moved, moveEntry } from "../../src/state/author/unshared-writes.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";

/** An entry as it was signed. */
export type Written = {
  readonly subject: KeyRef;
  readonly entry: Entry;
  readonly writer: Uint8Array;
  readonly stamp: bigint;
  /** Leaf hash, in hexadecimal. */
  readonly hash: string;
  /** Virtual time of the write, if its timestamp should agree with it. */
  readonly atMs?: number | undefined;
};

export type Recorder = {
  /** Virtual time. */
  nowMs(): number;
  /** Also without entries: after a power cut, the batch may have the stamp of one that is gone. */
  wrote(node: number, batch: LocalBatch, entries: readonly Written[]): void;
  /** No writer that keeps the rules may send two headers for one position. */
  received?(node: number, header: SignedHeader): void;
  /** Entries that were signed again with earlier timestamps, by what they were. */
  moved(entries: ReadonlyMap<Written, Written>): void;
  /** True for a deletion that is signed again: it replaces only the value that came back. */
  repeatsDeletion?(written: Written): boolean;
  violation(what: string): void;
};

/** The entries of a bundle, their hashes made anew from its bytes. */
export function entriesOf(bundle: Uint8Array): Written[] {
  const { header, entries, tree } = decodeBundle(bundle);
  return [...entries].map(([index, encoded]) => {
    const entry = decodeEntry(encoded);
    const { namespace, stamp } = header;
    const subject = { namespace, class: entry.class, type: entry.type, key: entry.key };
    return { subject, entry, writer: writerOf(header), stamp, hash: tree.leaf(index)!.toHex() };
  });
}

export function subjectName({ namespace, class: entryClass, type, key }: KeyRef): string {
  return `${namespace} ${entryClass} ${type} ${key}`;
}

/** What a node wrote, in all of its processes. */
export type History = {
  readonly written: Set<Written>;
  /** Entries that were signed again, by what they were, while that may not be on disk. */
  unflushed: ReadonlyMap<Written, Written> | undefined;
  /** The virtual times of the last puts in open batches, by their stamps. */
  readonly openedAtMs: Map<bigint, number>;
  /** Reads the store without injected errors. */
  readonly inspect: <T>(read: () => T) => T;
};

function isSameEntry(a: Entry, b: Entry): boolean {
  return equals(encodeEntry(a), encodeEntry(b));
}

/** An import writes the concurrent values of a key as entries with one causal context, which has neither of them. */
function isSibling(row: LiveEntry, { entry, hash }: Written): boolean {
  if (entry.type !== "multi" || entry.body === undefined || row.hash.toHex() === hash) return false;
  return isSameEntry({ ...decodeEntry(row.encoded), body: entry.body }, entry);
}

export class RecordedState extends StateWithHistory {
  readonly #node: number;
  readonly #recorder: Recorder;
  readonly #history: History;

  constructor(options: StateDeps, node: number, recorder: Recorder, history: History) {
    super(options);
    this.#node = node;
    this.#recorder = recorder;
    this.#history = history;
    this.author.onBatchClosed((batch) =>
      this.#record([batch], history.openedAtMs.get(batch.stamp)),
    );
    this.#recordWrites();
    this.#finishMove();
    const { unshared } = this.author;
    const move = unshared.move.bind(unshared);
    unshared.move = (correction) => {
      const moves = move(correction);
      const isMeasured = moves.every(({ by }) => by === timestampAt(correction.aheadMs));
      if (moves.length > 0) this.#recordMoves(moves, isMeasured, options);
      return moves;
    };
  }

  #recordMoves(moves: readonly Move[], isMeasured: boolean, { store, identity }: StateDeps): void {
    // a node that never met another one has nothing to go by if the clock was corrected while it was down
    const isGuessed = !isMeasured && moves.some(({ after }) => after === 0n);
    this.#finishMove();
    const live = this.#liveEntries();
    const earlier = (stamp: bigint): bigint => moved(stamp, moves);
    const replaced = new Map<Written, Written>();
    for (const old of this.#history.written) {
      if (old.stamp === earlier(old.stamp)) continue;
      const entry = moveEntry(old.entry, identity.publicKey, earlier);
      const now = { ...old, stamp: earlier(old.stamp), entry };
      const found = live.find((one) => one.stamp === now.stamp && isSameEntry(one.entry, entry));
      const hash = found?.hash ?? old.hash;
      replaced.set(old, isGuessed ? { ...now, hash, atMs: undefined } : { ...now, hash });
    }
    this.#history.unflushed = replaced;
    const finish = (): void => {
      if (this.#history.unflushed === replaced) this.#finishMove();
    };
    const flush = (): Promise<void> => store.flushed().then(finish, flush);
    void flush();
  }

  /** Takes over the last move, unless a power failure undid it. */
  #finishMove(): void {
    const { written, unflushed } = this.#history;
    if (unflushed === undefined) return;
    const live = new Set(this.#liveEntries().map(({ hash }) => hash));
    this.#history.unflushed = undefined;
    if ([...unflushed.keys()].some(({ hash }) => live.has(hash))) return;
    for (const [old, now] of unflushed) {
      written.delete(old);
      written.add(now);
    }
    this.#recorder.moved(unflushed);
  }

  #liveEntries(): Written[] {
    const replica = new LocalReplica(this, (error) => this.#recorder.violation(error.message));
    return this.#history.inspect(() =>
      replica.shards().flatMap((shard) => {
        return replica.stream(shard, startBound, endBound, 2 ** 30).bundles.flatMap(entriesOf);
      }),
    );
  }

  #recordWrites(): void {
    const { author } = this;
    const [write, writeUnsigned] = [author.write.bind(author), author.writeUnsigned.bind(author)];
    author.write = (...batches) => {
      const written = write(...batches);
      this.#record(written, this.#recorder.nowMs());
      return written;
    };
    author.writeUnsigned = (...put) => {
      const stamp = writeUnsigned(...put);
      if (stamp !== undefined) this.#history.openedAtMs.set(stamp, this.#recorder.nowMs());
      return stamp;
    };
  }

  override apply(...offer: Parameters<State["apply"]>): ReturnType<State["apply"]> {
    for (const bundle of offer[0]) this.#recorder.received?.(this.#node, bundle);
    return super.apply(...offer);
  }

  #record(written: readonly LocalBatch[], atMs: number | undefined): void {
    const last = new Map<string, Written>();
    for (const batch of written) {
      const all = batch.entries === 0 ? [] : entriesOf(batch.bundle);
      const isDatedBack = all.length > 0 && isRedaction(decodeBundle(batch.bundle).header);
      const entries = all.map((entry) => ({ ...entry, atMs: isDatedBack ? undefined : atMs }));
      this.#recorder.wrote(this.#node, batch, entries);
      for (const one of entries) this.#history.written.add(one);
      for (const one of entries) {
        if (one.subject.class !== mergeClasses.appendOnly) last.set(subjectName(one.subject), one);
      }
    }
    for (const one of last.values()) this.#reads(one);
  }

  /** A node reads its own writes: the entry lives, and nothing that it was to replace. */
  #reads(written: Written): void {
    if (this.#recorder.repeatsDeletion?.(written) === true) return;
    const { subject, hash, writer } = written;
    const live = [...this.live(subject)];
    const lives = live.some((row) => row.hash.toHex() === hash);
    const mayHaveOthers = subject.class === mergeClasses.perWriter;
    const others = live.filter((row) => {
      const isSameWriter = bytesKey(row.writer) === bytesKey(writer);
      return mayHaveOthers ? isSameWriter : !(isSameWriter && isSibling(row, written));
    });
    // An undo puts a value beside those that were written after its erasure.
    const isRestored = live.some(
      (row) => row.hash.toHex() === hash && originOf(decodeEntry(row.encoded)),
    );
    if (lives && (others.length === 1 || (isRestored && subject.type === "multi"))) return;
    const what = lives ? "did not replace what it had seen" : "does not live";
    this.#recorder.violation(`n${this.#node} wrote ${subjectName(subject)}, which ${what}`);
  }
}
