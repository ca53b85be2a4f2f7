/**
 * The *history* has the earlier versions of registers, as this node received them. They can have gaps, see received-batches.ts. The
 * erasures of other types are stored in the same way (erasure-rows.ts).
 *
 * A second table, the *queue*, has the versions in the order in which they were added, and the oldest go first. Its keys count bytes, so
 * the size of the history is the difference of two keys. For example, versions that take 200 and 350 bytes with their overhead get the
 * keys 0 and 200, and the next one gets 550.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter, compareBytes, decodeUtf8 } from "../core/codec.ts";
import { authorBytes, keyProblem, systemNamespaces } from "../core/ids.ts";
import { freeingSpace } from "../core/headroom.ts";
import type { Row, Store, StoreReader, StoreWriter } from "../core/ports.ts";
import type { VerifiedBundle } from "../state/format/bundle.ts";
import { type Entry, mergeClasses } from "../state/format/entry.ts";
import { lifetimeOf, withPredecessor } from "../state/format/extensions.ts";
import {
  decodeRow,
  encodeRow,
  isExpiry,
  lifetimeKey,
  type PastEntry,
  type RegisterName,
  stampPrefix,
  versionOf,
  versionsPrefix,
} from "./history-rows.ts";
import { timestampMax, timestampMs } from "../state/hybrid-clock.ts";
import { stateLimits } from "../state/limits.ts";
import { liveEntries, type LiveEntry } from "../state/storage/live-entries.ts";
import type { ApplyResult } from "../state/storage/live-entries-writer.ts";
import { historyName, isErasureName } from "./erasure-rows.ts";
import { type Hold, UnseenWork } from "./unseen-work.ts";
import { noteReceived, readReceived } from "./received-batches.ts";
import { type KeyRef, keyRefOf, keyTextOf, prefixEnd, tables } from "../state/storage/tables.ts";

export type HistoryLimits = { readonly ageMs: number; readonly bytes: number };

/** The timestamps between two others. */
export type Span = { readonly after: bigint; readonly before: bigint };

export type ReplacedVersion = {
  readonly name: RegisterName;
  readonly version: PastEntry;
  readonly replacedMs: number;
};

/** A part of the history, for another copy of the state. `next` is the position after it. */
export type HistoryPage = {
  readonly versions: readonly ReplacedVersion[];
  readonly completeSinceMs: number;
  readonly next: number;
  readonly hasMore: boolean;
};

/** What the store needs for two rows, besides their keys and values. */
const overheadBytes = 64;
/** One transaction: some milliseconds. */
const prunedMax = 256;

const sinceKey = Uint8Array.of(tables.history);
const queueEnd = Uint8Array.of(tables.historyQueue + 1);
const queueKey = (position: number): Uint8Array =>
  new BinaryWriter().u8(tables.historyQueue).u48(position).finish();
const positionOf = (key: Uint8Array): number => new BinaryReader(key.subarray(1)).u48();

export class History {
  /** @internal */
  readonly unseen: UnseenWork;
  readonly #store: Store;
  readonly #author: Uint8Array;
  #startedMs = 0;
  #limits: HistoryLimits = { ageMs: 0, bytes: 0 };
  /** Offsets in the queue. After a transaction that was aborted, `prune` finds the first one again. */
  #first = 0;
  #next = 0;

  constructor(store: Store, author: Uint8Array) {
    this.#author = author;
    this.#store = store;
    this.unseen = new UnseenWork(store);
  }

  get isOn(): boolean {
    return this.#limits.ageMs > 0 && this.#limits.bytes > 0;
  }

  /** Every version that was replaced here at or after this time is kept. Unix ms. */
  get completeSinceMs(): number {
    const row = this.#store.get(sinceKey);
    return row === undefined ? Infinity : new BinaryReader(row).u48();
  }

  /** Call it before the first write. `nowMs` must be later than every timestamp in the store. Throws errors of the store. */
  start(limits: HistoryLimits, nowMs: number): void {
    this.#limits = limits;
    this.#startedMs = nowMs;
    const queue = { from: queueKey(0), to: queueEnd, limit: 1 };
    for (const { key } of this.#store.range(queue)) this.#first = positionOf(key);
    for (const { key, value } of this.#store.range({ ...queue, reverse: true })) {
      this.#next = positionOf(key) + new BinaryReader(value).u32();
    }
    // A repair keeps the holds, but not their versions.
    for (const hold of this.unseen.list().toArray())
      if (!this.isOn || this.#heldBy(hold).next().done) this.release(hold);
    if (this.isOn === this.completeSinceMs < Infinity) return;
    this.#store.transaction(
      (tx) => (this.isOn ? putSince(tx, nowMs) : tx.remove(sinceKey)),
      freeingSpace,
    );
  }

  /** Until `start`, records without limits if the last run kept a history. */
  resume(): void {
    if (this.completeSinceMs < Infinity) this.start({ ageMs: Infinity, bytes: Infinity }, 0);
  }

  /** Adds the predecessor to a new local entry. `known` are the live entries, if the caller has read them. */
  link(tx: StoreWriter, namespace: string, entry: Entry, known?: readonly LiveEntry[]): Entry {
    const keyRef = keyRefOf(namespace, entry);
    if (!this.#covers(keyRef) || entry.epoch !== undefined) return entry;
    if (entry.extensions && lifetimeOf(entry) === undefined) return entry;
    const [live] = known ?? liveEntries(tx, keyRef);
    return withPredecessor(entry, live?.isDeletion ? versionOf(live).stamp : (live?.stamp ?? 0n));
  }

  /** Returns a timestamp such that the author of the version knew no other one between the two. */
  precededAt(namespace: string, { author, stamp, predecessor }: PastEntry): bigint {
    if (predecessor !== undefined) return predecessor;
    if (timestampMs(stamp) < this.completeSinceMs) return stamp;
    const received = readReceived(this.#store, namespace, author);
    return received?.since ?? (equals(author, this.#author) ? 0n : stamp);
  }

  /** Call it in the transaction in which an entry with this timestamp supersedes another. */
  record(tx: StoreWriter, replaced: LiveEntry, by: bigint): void {
    if (!this.#covers(replaced.keyRef)) return;
    this.add(tx, {
      name: replaced.keyRef,
      version: versionOf(replaced),
      replacedMs: timestampMs(by),
    });
  }

  /** Call it after applying a peer's bundle. Keeps the versions that were superseded before they arrived. */
  recordReceived(
    tx: StoreWriter,
    bundle: VerifiedBundle,
    result: ApplyResult,
    fetchedMs = 0,
  ): void {
    const { namespace, author, stamp } = bundle.header;
    if (!this.isOn || systemNamespaces.includes(namespace)) return;
    const promptMs = Math.max(this.#startedMs, fetchedMs - stateLimits.promptArrivalMs);
    const isEcho = result.applied === 0 && equals(author, this.#author);
    if (!isEcho) noteReceived(tx, bundle, timestampMs(stamp) < promptMs);
    if (result.known === 0) return;
    for (const { entry, hash, encoded } of bundle.entries) {
      const name = keyRefOf(namespace, entry);
      const [live] = this.#covers(name) ? liveEntries(tx, name) : [];
      if (live === undefined || equals(live.hash, hash)) continue;
      const version = versionOf({ writer: author, stamp, hash, encoded });
      this.#addIfMissing(tx, { name, version, replacedMs: timestampMs(live.stamp) });
    }
  }

  /** Follows a correction of this node's timestamps, see unshared-writes.ts. */
  move(tx: StoreWriter, keyRef: KeyRef, after: bigint, move: (stamp: bigint) => bigint): void {
    if (!this.isOn) return;
    const name = historyName(keyRef);
    const from = stampPrefix(name, after + 1n).finish();
    const rows = tx.range({ from, to: prefixEnd(versionsPrefix(name).finish()) });
    for (const row of Array.from(rows)) {
      const old = readVersion(tx, row);
      if (!equals(old.author, this.#author)) continue;
      const [stamp, predecessor] = [move(old.stamp), old.predecessor && move(old.predecessor)];
      removeVersion(tx, row.key);
      this.add(tx, {
        name,
        version: { ...old, stamp, predecessor },
        replacedMs: timestampMs(stamp),
      });
    }
  }

  /** The latest first. It skips to the timestamp `upTo`, except among the rows of release 0.2.0. */
  *versionsOf(name: RegisterName, upTo = timestampMax): Generator<PastEntry> {
    if (!this.isOn) return;
    const [from, to] = [versionsPrefix(name).finish(), prefixEnd(stampPrefix(name, upTo).finish())];
    for (const row of this.#store.range({ from, to, reverse: true }))
      yield readVersion(this.#store, row);
  }

  /** @internal Yields the names that have versions and begin like `prefix`, in order, from the key `from`. */
  *namesFrom({ namespace, key: prefix }: RegisterName, from: string): Generator<RegisterName> {
    const start = (key: string): Uint8Array =>
      versionsPrefix({ namespace, key }).finish().subarray(0, -1);
    const to = prefixEnd(start(prefix));
    let next = compareBytes(start(from), start(prefix)) > 0 ? start(from) : start(prefix);
    for (;;) {
      const [row] = this.#store.range({ from: next, to, limit: 1 });
      if (row === undefined) return;
      const { name } = decodeRow(row);
      yield name;
      next = prefixEnd(versionsPrefix(name).finish());
    }
  }

  /** The live entry counts too. */
  hasVersionIn(name: KeyRef, { after, before }: Span): boolean {
    if (before <= after) return false;
    const live = liveEntries(this.#store, name).map(versionOf);
    const past = this.versionsOf(name, before - 1n).take(1);
    return [...live, ...past].some(({ stamp }) => after < stamp && stamp < before);
  }

  /** The versions from a position in the queue. */
  page(
    from: number,
    size: { readonly versionsMax: number; readonly bytesMax: number },
  ): HistoryPage {
    const versions: ReplacedVersion[] = [];
    let [next, bytes, rows] = [from, 0, 0];
    const isFull = (): boolean => rows >= size.versionsMax || bytes >= size.bytesMax;
    for (const queued of this.#store.range({ from: queueKey(from), to: queueEnd })) {
      if (isFull()) break;
      const row = new BinaryReader(queued.value);
      const [length, replacedMs, key] = [row.u32(), row.u48(), row.bytes(row.remaining)];
      [next, bytes, rows] = [positionOf(queued.key) + length, bytes + length, rows + 1];
      const value = this.#store.get(key);
      if (value === undefined) continue; // see `move`
      const { name, version } = decodeRow({ key, value });
      if (keyProblem(name.key) !== undefined) continue; // The name of an erasure can be too long to send.
      const predecessor = this.precededAt(name.namespace, version);
      versions.push({ name, version: { ...version, predecessor }, replacedMs });
    }
    const completeSinceMs = Math.min(this.completeSinceMs, timestampMs(timestampMax));
    return { versions, completeSinceMs, next, hasMore: isFull() };
  }

  /** @internal False for an erasure that would push out its own beginning. */
  canKeep(bytes: number): boolean {
    return this.isOn && bytes <= 0.9 * this.#limits.bytes;
  }

  /**
   * @internal Stores versions without queueing them, so that they do not expire. All holds together may take as much again as the
   * history. Returns false if there is no room, as for an erasure that is too large to have versions. `waitingBytes` is the size
   * of further versions from `putUnqueued`, which are queued if there is no room.
   */
  hold(
    tx: StoreWriter,
    hold: Omit<Hold, "bytes">,
    versions: readonly PastEntry[],
    waitingBytes = 0,
  ): boolean {
    const { name } = hold;
    const bytes = versions.reduce(
      (sum, each) => sum + sizeOf(encodeRow(name, each).key, each),
      waitingBytes,
    );
    if (!this.unseen.add(tx, { ...hold, bytes: bytes || Infinity }, this.#limits.bytes)) {
      if (waitingBytes > 0) this.#enqueueHeld(tx, hold, timestampMs(hold.stamp));
      return false;
    }
    for (const version of versions) this.putUnqueued(tx, name, version);
    return true;
  }

  /** @internal Stores a version for a later `hold`, and returns its size. */
  putUnqueued(tx: StoreWriter, name: RegisterName, version: PastEntry): number {
    const { key, value } = encodeRow(name, version);
    tx.put(key, value);
    return sizeOf(key, version);
  }

  /** @internal Queues held versions, so that they expire. Throws errors of the store. */
  release(hold: Hold, replacedMs = timestampMs(hold.stamp)): void {
    this.#store.transaction((tx) => {
      if (this.unseen.remove(tx, hold)) this.#enqueueHeld(tx, hold, replacedMs);
    }, freeingSpace);
  }

  #enqueueHeld(tx: StoreWriter, hold: Pick<Hold, "name" | "stamp">, replacedMs: number): void {
    for (const row of this.#heldBy(hold))
      this.#enqueue(tx, row.key, sizeOf(row.key, decodeRow(row).version), replacedMs);
  }

  *#heldBy({ name, stamp }: Pick<Hold, "name" | "stamp">): Generator<Row> {
    const from = stampPrefix(name, stamp).finish();
    yield* this.#store.range({ from, to: prefixEnd(from) });
  }

  /** @internal The size that counts for the limit. */
  get bytes(): number {
    return this.#next - this.#first;
  }

  /** @internal Yields what each version in a namespace adds to `bytes`. */
  *sizesIn(namespace: string): Generator<number> {
    const from = new BinaryWriter().u8(tables.history).text(namespace).u8(0).finish();
    for (const row of this.#store.range({ from, to: prefixEnd(from) }))
      yield sizeOf(row.key, decodeRow(row).version);
  }

  /** @internal Returns the namespace of the version that has this one of the `bytes`. */
  namespaceAt(offset: number): string | undefined {
    const range = { from: queueKey(0), to: queueKey(this.#first + offset + 1) };
    const [queued] = this.#store.range({ ...range, reverse: true, limit: 1 });
    // The version's key follows its size and time, and begins with its table.
    return queued && decodeUtf8(keyTextOf(queued.value, 4 + 6 + 1));
  }

  /** Adds a page of another copy's history. Throws errors of the store. */
  absorb({ versions, completeSinceMs }: HistoryPage, isFirst: boolean, nowMs: number): void {
    this.#store.transaction((tx) => {
      // only once, since the limits may move it forward again
      if (isFirst && completeSinceMs < this.completeSinceMs) putSince(tx, completeSinceMs);
      for (const each of versions) {
        this.#addIfMissing(tx, {
          ...each,
          replacedMs: Math.min(each.replacedMs, Math.floor(nowMs)),
        });
      }
    });
  }

  /** Removes some of what is over the limits. Returns true if more may be. Throws errors of the store. */
  prune(nowMs: number): boolean {
    const [oldest] = this.#store.range({ from: queueKey(0), to: queueEnd, limit: 1 });
    if (oldest === undefined) return false;
    this.#first = positionOf(oldest.key);
    const { ageMs, bytes } = this.#limits;
    return this.#store.transaction(
      (tx) => this.#drop(tx, this.isOn ? bytes : 0, nowMs - ageMs),
      freeingSpace,
    );
  }

  #covers({ namespace, class: entryClass, type }: KeyRef): boolean {
    const isRegister = entryClass === mergeClasses.lastWriterWins && type === "register";
    return isRegister && this.isOn && !systemNamespaces.includes(namespace);
  }

  /** Nothing can be put between the rows of release 0.2.0. */
  #addIfMissing(tx: StoreWriter, replaced: ReplacedVersion): void {
    const { stamp, author, rank } = replaced.version;
    for (const known of this.versionsOf(replaced.name, stamp)) {
      if (known.stamp < stamp) break;
      const isOtherPart = isErasureName(replaced.name) && known.rank !== rank;
      if (known.stamp > stamp || (equals(known.author, author) && !isOtherPart)) return;
    }
    this.add(tx, replaced);
  }

  /** @internal */
  add(tx: StoreWriter, { name, version, replacedMs }: ReplacedVersion): void {
    if (isExpiry(version)) return; // The lifetime of its value tells the same.
    const { key, value } = encodeRow(name, version);
    tx.put(key, value);
    if (version.lifetimeMs !== undefined)
      tx.put(lifetimeKey(key), new BinaryWriter().u48(version.lifetimeMs).finish());
    this.#enqueue(tx, key, sizeOf(key, version), replacedMs);
  }

  #enqueue(tx: StoreWriter, key: Uint8Array, bytes: number, replacedMs: number): void {
    tx.put(queueKey(this.#next), new BinaryWriter().u32(bytes).u48(replacedMs).bytes(key).finish());
    this.#next += bytes;
    // a little more than needed, so that few writes pay for it
    if (this.#next - this.#first > this.#limits.bytes) this.#drop(tx, 0.99 * this.#limits.bytes, 0);
  }

  #drop(tx: StoreWriter, bytesMax: number, beforeMs: number): boolean {
    let [dropped, sinceMs] = [0, 0];
    for (const { key, value } of tx.range({ from: queueKey(this.#first), to: queueEnd })) {
      const row = new BinaryReader(value);
      const [position, bytes, replacedMs] = [positionOf(key), row.u32(), row.u48()];
      const isWithin = this.#next - position <= bytesMax && replacedMs >= beforeMs;
      if (isWithin || dropped === prunedMax) break;
      removeVersion(tx, row.bytes(row.remaining));
      tx.remove(key);
      this.#first = position + bytes;
      sinceMs = Math.max(sinceMs, replacedMs + 1);
      dropped++;
    }
    if (sinceMs > this.completeSinceMs) putSince(tx, sinceMs);
    return dropped === prunedMax;
  }
}

function sizeOf(key: Uint8Array, { body }: PastEntry): number {
  return 2 * key.length + authorBytes + (body?.length ?? 0) + overheadBytes;
}

function readVersion(store: StoreReader, row: Row): PastEntry {
  const { version } = decodeRow(row);
  const lifetime = store.get(lifetimeKey(row.key));
  return lifetime ? { ...version, lifetimeMs: new BinaryReader(lifetime).u48() } : version;
}

function removeVersion(tx: StoreWriter, key: Uint8Array): void {
  if (tx.get(lifetimeKey(key)) !== undefined) tx.remove(lifetimeKey(key));
  tx.remove(key);
}

function putSince(tx: StoreWriter, ms: number): void {
  tx.put(sinceKey, new BinaryWriter().u48(Math.floor(ms)).finish());
}
