/**
 * An *erasure* is what one write takes from a key, such as the items of a deleted log or the old value of a record's field. This class
 * keeps the erasures of every type in the history, where they expire. If an erasure has work of this node, and nothing proves that the
 * eraser had seen that work, it is *held* instead (unseen-work.ts).
 *
 *     Bob appends to a log while he is offline, and Ann deletes the log
 *     Ann's node keeps the items that it had, until they expire
 *     Bob's node gets the deletion, finds no mark of his item in it (marks.ts), and holds the erasure until he restores or dismisses it
 *
 * Design: docs/internals/history.md, "Erasures".
 */
import { equals } from "uint8arrays/equals";
import { authorBytes, isBookkeeping, peerIdOf, systemNamespaces } from "../core/ids.ts";
import type { Store, StoreWriter } from "../core/ports.ts";
import { readConfirmation } from "../state/deletions/confirmations.ts";
import {
  decodeEntry,
  encodeEntry,
  type Entry,
  mergeClasses,
  recordType,
} from "../state/format/entry.ts";
import {
  hasAllMarks,
  hasMarks,
  lifetimeOf,
  type Marks,
  marksOf,
  predecessorOf,
  withMarks,
} from "../state/format/extensions.ts";
import { fieldsOf, type WrittenField } from "../state/format/record-fields.ts";
import { timestampAt, timestampMs } from "../state/hybrid-clock.ts";
import { stateLimits } from "../state/limits.ts";
import { liveEntries, type LiveEntry } from "../state/storage/live-entries.ts";
import type { Arrival } from "../state/storage/live-entries-writer.ts";
import { type KeyRef, keyRefOf } from "../state/storage/tables.ts";
import type { WriterStamp } from "../state/write.ts";
import { newLosses } from "./declared-losses.ts";
import {
  type Erased,
  erasedBy,
  type FieldHistory,
  type NewEntry,
  type Work,
} from "./erased-work.ts";
import {
  bodyBytesOf,
  decodeErasedEntries,
  encodeErasure,
  erasableClasses,
  erasedBytes,
  type ErasedEntry,
  eraserOf,
  type Erasure,
  historyName,
  isErasureName,
  type TypedKey,
} from "./erasure-rows.ts";
import type { History } from "./history.ts";
import { type PastEntry, type RegisterName, versionOf } from "./history-rows.ts";
import { subjectOf } from "./marks.ts";
import { firstStampIn, type Rewrite, rewriteOf } from "./overruled-writes.ts";
import { isSameField, redactedEarly } from "./redacted-fields.ts";
import { slicesOf } from "../state/storage/slices.ts";
import { EpochSurvey } from "./epoch-survey.ts";

const isCovered = ({ namespace, type }: KeyRef): boolean =>
  erasableClasses.has(type) && !systemNamespaces.includes(namespace);

const redactedKey = (key: TypedKey): TypedKey => ({ ...key, type: "redacted" });

const requestId = ({ type, key }: TypedKey, stamp: bigint): string => `${stamp} ${type} ${key}`;

/** `stamp` is that of the versions, which for a register is when its value was written. */
type Kept = {
  readonly stamp: bigint;
  readonly erasedAt: bigint;
  readonly versions: readonly PastEntry[];
  readonly unseen: readonly Pick<Work, "subject" | "state">[];
  /** The size of the unseen work, if it is only a part of the versions. */
  readonly unseenBytes?: number;
  /** The size of further versions from `History.putUnqueued`. */
  readonly waitingBytes?: number;
};

type KeyedEntry = NewEntry & { readonly keyRef: KeyRef };

export class Erasures {
  readonly #store: Store;
  readonly history: History;
  readonly author: Uint8Array;
  /** @internal Set while the state takes local writes. */
  rewrite: Rewrite | undefined;
  /** See `holdReplaced`. */
  readonly #requests = new Set<string>();
  /** The timestamp of the latest local write, which tells it from one that returns after a rollback. */
  #writtenStamp = 0n;

  constructor(store: Store, history: History, author: Uint8Array) {
    this.#store = store;
    this.history = history;
    this.author = author;
  }

  /** Yields one erasure for each timestamp, the latest first. It holds no iterator of the store in between. */
  *of(key: TypedKey): Generator<Erasure> {
    const name = historyName(key);
    for (let [last] = this.history.versionsOf(name); last !== undefined;) {
      const { stamp } = last;
      const entries = () => decodeErasedEntries(this.history.versionsAt(name, stamp));
      if (entries().take(1).toArray().length > 0) yield { ...eraserOf(last), entries };
      [last] = stamp > 0n ? this.history.versionsOf(name, stamp - 1n) : [];
    }
  }

  /** Keeps what a write is about to replace although it looks like any other change. Throws errors of the store. */
  keep(key: TypedKey, stamp: bigint, entries: readonly ErasedEntry[]): void {
    if (!this.history.isOn) return;
    this.#store.transaction((tx) => this.#keep(tx, key, { stamp, author: this.author }, entries));
  }

  #keep(
    tx: StoreWriter,
    key: TypedKey,
    eraser: Omit<Erasure, "entries">,
    entries: readonly ErasedEntry[],
  ): void {
    const { stamp } = eraser;
    this.add(tx, key, {
      stamp,
      erasedAt: stamp,
      versions: encodeErasure(eraser, entries),
      unseen: [],
    });
  }

  /** Asks to hold what the local write with this timestamp replaces, as if it were unseen work. */
  holdReplaced(key: TypedKey, stamp: bigint): void {
    if (this.history.isOn) this.#requests.add(requestId(key, stamp));
  }

  /** Adds its predecessor and its marks to a new local entry. A counter's own writes carry its marks on. */
  link(
    tx: StoreWriter,
    namespace: string,
    entry: Entry,
    at: WriterStamp,
    known?: readonly LiveEntry[],
  ): Entry {
    this.#writtenStamp = at.stamp;
    // A repeated write keeps the predecessor and marks of the first, since its user has seen nothing more.
    if (firstStampIn(entry) !== undefined) return entry;
    const keyRef = keyRefOf(namespace, entry);
    const isRegister = entry.class === mergeClasses.lastWriterWins;
    // A register's deletion has an epoch if it is only signed again.
    const canErase = isRegister
      ? entry.epoch === undefined && lifetimeOf(entry) === undefined
      : entry.epoch === at.stamp || entry.type === recordType;
    if (!canErase || !isCovered(keyRef) || isBookkeeping(namespace))
      return this.history.link(tx, namespace, entry, known);
    if (entry.class === mergeClasses.appendOnly)
      return hasMarks(entry) ? entry : this.#mark(tx, keyRef, entry);
    const live = known ?? [...liveEntries(tx, keyRef)];
    const linked = this.history.link(tx, namespace, entry, live);
    // The predecessor of a key's first value says that it replaces nothing.
    if (isRegister && live.length === 0) return linked;
    const marks = this.#marksFor({ entry: linked, writer: at.writer, stamp: at.stamp }, live);
    return this.#withNeeded(linked, marks);
  }

  /** Marks the deletion of a log or document whose writer has not surveyed it beforehand. */
  #mark(tx: StoreWriter, keyRef: KeyRef, deletion: Entry): Entry {
    const survey = new EpochSurvey(this.author);
    for (const slice of slicesOf(liveEntries(tx, keyRef), stateLimits.sweepSlice))
      survey.add(slice);
    return this.#withNeeded(deletion, survey.marks);
  }

  #withNeeded(entry: Entry, marks: readonly Marks[]): Entry {
    const isNeeded = this.history.isOn || marks.some(({ size }) => size > 0);
    return isNeeded ? withMarks(entry, marks) : entry;
  }

  /** Returns the marks of the entries that a write supersedes, and then its own. */
  #marksFor(next: NewEntry, live: readonly LiveEntry[]): Marks[] {
    const { entry, writer, stamp } = next;
    const isFieldWrite = entry.type === recordType && entry.epoch !== stamp;
    const superseded = isFieldWrite ? live.filter((row) => equals(row.writer, writer)) : live;
    const carried = superseded.map(({ encoded }) => marksOf(decodeEntry(encoded)));
    if (live.every((row) => this.#isOwn(row.writer))) return carried;
    const work = erasedBy(next, superseded, () => live)?.work ?? [];
    const others = work.filter(({ author }) => !this.#isOwn(author));
    return [...carried, new Map(others.map(({ subject, state }) => [subject, state]))];
  }

  covers(keyRef: KeyRef): boolean {
    return this.history.isOn && isCovered(keyRef);
  }

  /** Call it in the transaction that applies an entry, while those that it supersedes can still be read. */
  record(tx: StoreWriter, arrival: Arrival): void {
    const { keyRef, superseded, live } = arrival;
    if (!this.covers(keyRef)) return;
    this.prove(tx, arrival, superseded);
    if (keyRef.class === mergeClasses.lastWriterWins) return this.#recordRegister(tx, arrival);
    if (keyRef.class === mergeClasses.appendOnly) return; // See sliced-erasure.ts.
    const author = arrival.writer.subarray(0, authorBytes);
    for (const loss of keyRef.type === "counter" ? newLosses(arrival) : [])
      this.#keep(tx, keyRef, { stamp: loss.stamp, author }, [loss]);
    if (keyRef.type === recordType) this.#keepRedacted(tx, arrival);
    const erased = erasedBy(arrival, superseded, live, this.#fieldHistory(keyRef));
    if (erased === undefined) return;
    if (erased.kind !== "epoch" && isBookkeeping(keyRef.namespace)) return;
    const { stamp, entries } = erased;
    const unseen = this.#unseenIn(erased, arrival);
    const unseenBytes = erasedBytes([...new Set(unseen.flatMap(({ rows }) => rows))]);
    const versions = encodeErasure(erased, entries);
    this.add(tx, keyRef, { stamp, erasedAt: stamp, versions, unseen, unseenBytes });
  }

  /** Keeps values under a name that no command lists, until the write that replaced them makes them an erasure. */
  #keepRedacted(tx: StoreWriter, arrival: Arrival): void {
    const early = redactedEarly(arrival);
    if (early === undefined) return;
    const { stamp } = early;
    const versions = encodeErasure({ stamp, author: undefined }, [early]);
    // A redaction is dated back, so its timestamp does not tell when the values were erased.
    const erasedAt = timestampAt(Math.max(timestampMs(arrival.stamp), this.history.accessSinceMs));
    this.add(tx, redactedKey(arrival.keyRef), { stamp, erasedAt, versions, unseen: [] });
  }

  #fieldHistory(keyRef: KeyRef): FieldHistory {
    let redacted: WrittenField[] | undefined;
    return {
      recall: (field) => {
        redacted ??= this.of(redactedKey(keyRef))
          .flatMap((each) => each.entries())
          .flatMap(fieldsOf)
          .toArray();
        return redacted.find((each) => isSameField(each, field))?.value;
      },
      // An entry also brings its writer's earlier changes. Only an undo dates a field back.
      keeps: (old, by) =>
        this.#isOwn(old.writer) ||
        by.isRestored === true ||
        !this.history.isBeforeAccess(timestampMs(by.stamp)),
    };
  }

  #recordRegister(tx: StoreWriter, arrival: Arrival): void {
    const { keyRef, superseded, live, writer, stamp } = arrival;
    const [row] = superseded;
    if (row === undefined) return;
    const isLocal = this.#isOwn(writer) && stamp === this.#writtenStamp;
    const mayBeUnseen = this.#isOwn(row.writer) && !isLocal && !isBookkeeping(keyRef.namespace);
    if (!mayBeUnseen && this.#requests.size === 0) return this.history.record(tx, row, stamp);
    const rewrite = mayBeUnseen ? rewriteOf(row, arrival) : undefined;
    if (rewrite) this.rewrite?.(keyRef.namespace, rewrite);
    const erased = mayBeUnseen ? erasedBy(arrival, superseded, live) : undefined;
    const unseen = erased ? this.#unseenIn(erased, arrival) : [];
    this.add(tx, keyRef, {
      stamp: row.stamp,
      erasedAt: stamp,
      versions: [versionOf(row)],
      unseen,
    });
  }

  /** Holds the versions if they have unseen work, and otherwise lets them expire. */
  add(tx: StoreWriter, key: TypedKey, kept: Kept): void {
    const { stamp, erasedAt, versions, unseen, unseenBytes, waitingBytes = 0 } = kept;
    const [name, replacedMs] = [historyName(key), timestampMs(erasedAt)];
    const isRequested = this.#requests.size > 0 && this.#requests.delete(requestId(key, erasedAt));
    if (unseen.length === 0 && !isRequested) {
      const erasureBytes = isErasureName(name) ? bodyBytesOf(versions) : 0;
      for (const version of versions)
        this.history.add(tx, { name, version, replacedMs }, erasureBytes);
      return;
    }
    // No mark ends a requested hold, but the next local write of its register does.
    const marks = isRequested ? [{ subject: subjectOf(this.author), state: 0n }] : unseen;
    const unproven = new Map(marks.map(({ subject, state }) => [subject, state]));
    const noticeMs = this.#noticeMs(name, replacedMs);
    let storedBytes = waitingBytes;
    for (const version of versions) storedBytes += this.history.putUnqueued(tx, name, version);
    // Work of which nothing is stored counts as having found no room.
    const bytes = Math.min(storedBytes, unseenBytes || Infinity) || Infinity;
    this.history.hold(tx, { name, stamp, isRequested, noticeMs, unproven, bytes }, replacedMs);
  }

  #unseenIn(erased: Erased, arrival: Arrival): Work[] {
    return erased.work.filter((work) => this.isUnseen(work, erased, arrival.entry));
  }

  #isOwn(writer: Uint8Array): boolean {
    return equals(writer.subarray(0, authorBytes), this.author);
  }

  /** True for work of this node, unless something proves that the eraser had seen it. */
  isUnseen(work: Work, erased: Pick<Erased, "kind" | "stamp" | "author">, entry: Entry): boolean {
    const { author, subject, state, rows, isRepeated } = work;
    if (!this.#isOwn(author) || isRepeated) return false;
    if (erased.kind === "value") {
      // A causal context names what it replaces, and a value with a lifetime was not meant to stay.
      if (entry.class !== mergeClasses.lastWriterWins) return false;
      if (lifetimeOf(decodeEntry(rows[0]!.encoded)) !== undefined) return false;
      // A deletion is signed again only for a value that it had replaced before.
      if (predecessorOf(entry) === rows[0]!.stamp || entry.epoch !== undefined) return false;
    }
    // After a rollback, a write that this node has forgotten can erase what it wrote since, or had forgotten then.
    if (erased.author !== undefined && this.#isOwn(erased.author))
      return rows.some((row) => row.stamp > (predecessorOf(entry) ?? erased.stamp));
    if (marksOf(entry).get(subject) === state) return false;
    if (erased.author === undefined || hasAllMarks(entry)) return true;
    if ((predecessorOf(entry) ?? Infinity) < rows[0]!.stamp) return true;
    // A confirmation is the weaker proof, since the eraser may have been rolled back after it.
    const confirmed = readConfirmation(this.#store, peerIdOf(erased.author));
    return rows.some(
      (row) => row.batchNumber > confirmed.batchNumber || row.stamp > confirmed.stamp,
    );
  }

  /**
   * Ends the holds for which an entry brings the proof, or that the user has made moot by writing the same register or fields. The marks
   * of the entries that it has `superseded` were tried when those arrived.
   */
  prove(tx: StoreWriter, arrival: KeyedEntry, superseded: readonly LiveEntry[] = []): void {
    if (!this.history.unseen.mayHaveAny) return;
    const marks = new Map(marksOf(arrival.entry));
    for (const { encoded } of marks.size > 0 ? superseded : []) {
      for (const [subject, state] of marksOf(decodeEntry(encoded)))
        if (marks.get(subject) === state) marks.delete(subject);
    }
    const rewritten = this.#isOwn(arrival.writer) ? this.#subjectsWritten(arrival) : [];
    if (marks.size + rewritten.length === 0) return;
    for (const hold of this.history.unseen.list(historyName(arrival.keyRef)).toArray()) {
      if (hold.isRequested && arrival.stamp !== this.#writtenStamp) continue;
      const left = [...hold.unproven].filter(([subject, state]) => {
        // A write that this node had forgotten can be older than the work. The state of a field is its timestamp.
        const writtenAt = arrival.keyRef.type === recordType ? state : hold.stamp;
        const isMoot = rewritten.includes(subject) && arrival.stamp > writtenAt;
        return marks.get(subject) !== state && !isMoot;
      });
      if (left.length === 0) this.history.release(hold, timestampMs(arrival.stamp));
      else if (left.length < hold.unproven.size)
        this.history.unseen.update(tx, { ...hold, unproven: new Map(left) });
    }
  }

  #subjectsWritten({ keyRef, entry, writer, stamp }: KeyedEntry): number[] {
    if (keyRef.class === mergeClasses.lastWriterWins) return [subjectOf(this.author)];
    if (keyRef.type !== recordType) return [];
    return fieldsOf({ writer, stamp, encoded: encodeEntry(entry) })
      .filter((field) => field.stamp === stamp)
      .map(({ name }) => subjectOf(this.author, name));
  }

  /** A program that overwrites a key all day loses races, and its next write makes them moot. So its notice waits. */
  #noticeMs(name: RegisterName, nowMs: number): number {
    const { withinMs, versionsRead, ownVersionsMin } = stateLimits.busyKey;
    const own = this.history
      .versionsOf(name)
      .take(versionsRead)
      .filter(({ author, stamp }) => this.#isOwn(author) && timestampMs(stamp) > nowMs - withinMs);
    return own.toArray().length >= ownVersionsMin ? nowMs + withinMs : 0;
  }
}
