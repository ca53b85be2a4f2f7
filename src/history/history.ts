/**
 * The *history* has the earlier versions of registers, as this node received them. They can have gaps, see received-batches.ts. The
 * erasures of other types are stored in the same way (erasure-rows.ts). history-room.ts decides which versions leave.
 */
import { equals } from "uint8arrays/equals";
import { BinaryWriter, compareBytes, decodeUtf8 } from "../core/codec.ts";
import { isBookkeeping, keyProblem, systemNamespaces } from "../core/ids.ts";
import { freeingSpace } from "../core/headroom.ts";
import type { Clock, Store, StoreWriter } from "../core/ports.ts";
import type { VerifiedBundle } from "../state/format/bundle.ts";
import { encodeEntry, type Entry, mergeClasses } from "../state/format/entry.ts";
import { predecessorOf, withPredecessor } from "../state/format/extensions.ts";
import {
  decodeRow,
  encodeRow,
  isExpiry,
  lifetimeKey,
  nameOfRow,
  type PastEntry,
  readVersion,
  type RegisterName,
  removeVersion,
  sizeOf,
  stampPrefix,
  versionOf,
  versionsPrefix,
} from "./history-rows.ts";
import { timestampMax, timestampMs } from "../state/hybrid-clock.ts";
import { stateLimits } from "../state/limits.ts";
import type { VersionedEntry } from "../state/merge.ts";
import { liveEntries, type LiveEntry } from "../state/storage/live-entries.ts";
import type { ApplyResult } from "../state/storage/live-entries-writer.ts";
import { anyBody } from "../state/write.ts";
import {
  bodyBytesOf,
  erasableClasses,
  erasureIdOf,
  erasureIdsOf,
  historyName,
  isErasureName,
  typedKeyOf,
  withMovedEntries,
} from "./erasure-rows.ts";
import { type HistoryDeps, type HistoryLimits, HistoryRoom } from "./history-room.ts";
import { restoredStampIn } from "./overruled-writes.ts";
import { type Hold, UnseenWork } from "./unseen-work.ts";
import { noteReceived, readReceived } from "./received-batches.ts";
import { type KeyRef, keyRefOf, keyTextOf, prefixEnd, tables } from "../state/storage/tables.ts";

export type { HistoryLimits };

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

/** The journals and the checkpoint of a long sweep take this much at a time. */
const copyingBytesMax = 48 * 1024 * 1024;

export class History {
  /** @internal */
  readonly unseen: UnseenWork;
  readonly #store: Store;
  readonly #author: Uint8Array;
  #startedMs = 0;
  readonly #room: HistoryRoom;

  readonly #grantedMs: () => number;

  /** `grantedMs` returns when this node's access began. */
  constructor(deps: HistoryDeps, author: Uint8Array, grantedMs: () => number = () => 0) {
    this.#grantedMs = grantedMs;
    this.#author = author;
    this.#store = deps.store;
    this.unseen = new UnseenWork(deps.store);
    this.#room = new HistoryRoom({ ...deps, isLastCopy: (key) => this.#isLastCopy(key) });
  }

  get isOn(): boolean {
    return this.#room.isOn;
  }

  /** Every version that was replaced here at or after this time is kept. Unix ms. */
  get completeSinceMs(): number {
    return this.#room.completeSinceMs;
  }

  /**
   * @internal This node keeps and shows nothing of others that was erased before this time, in Unix ms. Another member's clock has dated
   * the access, so what is erased while this node runs always counts as later.
   */
  get accessSinceMs(): number {
    return Math.min(this.#startedMs, this.#grantedMs());
  }

  /** @internal */
  isBeforeAccess(erasedMs: number): boolean {
    return erasedMs < this.#startedMs && erasedMs < this.accessSinceMs;
  }

  /** Call it before the first write. `nowMs` must be later than every timestamp in the store. Throws errors of the store. */
  start(limits: HistoryLimits, nowMs: number, clock?: Pick<Clock, "wallMs">): void {
    this.#room.clock = clock;
    this.#room.start(limits);
    this.#startedMs = nowMs;
    // A repair keeps the holds, but not their versions.
    for (const hold of this.unseen.list().toArray())
      if (!this.isOn || this.#heldBy(hold).next().done) this.release(hold);
    if (this.isOn === this.completeSinceMs < Infinity) return;
    this.#store.transaction(
      (tx) => this.#room.setCompleteSince(tx, this.isOn ? nowMs : Infinity),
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
    if (predecessorOf(entry) !== undefined) return entry;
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

  /** @internal Keeps a collected deletion while the value that it erased is here, since a clock that is ahead collects too early. */
  recordCollected(tx: StoreWriter, deletion: VersionedEntry & { readonly keyRef: KeyRef }): void {
    const { keyRef: name, entry } = deletion;
    // A row of the history does not say that an undo wrote it, so the next undo would revert that one.
    if (!this.#covers(name) || restoredStampIn(entry) !== undefined) return;
    if (this.versionsOf(name).take(1).toArray().length === 0) return;
    const version = versionOf({ ...deletion, encoded: encodeEntry(entry) });
    this.#addIfMissing(tx, { name, version, replacedMs: timestampMs(version.stamp) });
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
    const own = Array.from(rows, (row) => ({ key: row.key, old: readVersion(tx, row) })).filter(
      ({ old }) => equals(old.author, this.#author),
    );
    for (const { key } of own) removeVersion(tx, key);
    for (const versions of Map.groupBy(
      own.map(({ old }) => old),
      ({ stamp }) => stamp,
    ).values()) {
      // An undo gives the items of a log their timestamps again, which must not be in the future.
      const parts = keyRef.type === "log" ? withMovedEntries(versions, move) : versions;
      const erasureBytes = isErasureName(name) ? bodyBytesOf(parts) : 0;
      for (const old of parts) {
        const [stamp, predecessor] = [move(old.stamp), old.predecessor && move(old.predecessor)];
        const version = { ...old, stamp, predecessor };
        this.add(tx, { name, version, replacedMs: timestampMs(stamp) }, erasureBytes);
      }
    }
  }

  /** The latest first. It skips to the timestamp `upTo`, except among the rows of release 0.2.0. */
  *versionsOf(name: RegisterName, upTo = timestampMax): Generator<PastEntry> {
    if (!this.isOn) return;
    const [from, to] = [versionsPrefix(name).finish(), prefixEnd(stampPrefix(name, upTo).finish())];
    for (const row of this.#store.range({ from, to, reverse: true }))
      yield readVersion(this.#store, row);
  }

  /** @internal Yields the versions of a name that have one timestamp, by their ranks. */
  *versionsAt(name: RegisterName, stamp: bigint): Generator<PastEntry> {
    const from = stampPrefix(name, stamp).finish();
    for (const row of this.#store.range({ from, to: prefixEnd(from) }))
      yield decodeRow(row).version;
  }

  /** @internal Yields the versions of all names that begin like `prefix`, by their names. */
  *versionsUnder(prefix: RegisterName): Generator<{ name: RegisterName; version: PastEntry }> {
    const from = versionsPrefix(prefix).finish().subarray(0, -1);
    for (const row of this.#store.range({ from, to: prefixEnd(from) })) yield decodeRow(row);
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

  /** The versions from a position in the queues, without those that were erased before `sinceMs`. */
  page(
    from: number,
    size: { readonly versionsMax: number; readonly bytesMax: number },
    sinceMs = 0,
  ): HistoryPage {
    const versions: ReplacedVersion[] = [];
    let [next, bytes, rows] = [from, 0, 0];
    const isFull = (): boolean => rows >= size.versionsMax || bytes >= size.bytesMax;
    for (const { key, position, bytes: length, replacedMs } of this.#room.rows(from)) {
      if (isFull()) break;
      [next, bytes, rows] = [position + length, bytes + length, rows + 1];
      const value = this.#store.get(key);
      if (value === undefined) continue; // see `move`
      const { name, version } = decodeRow({ key, value });
      if (keyProblem(name.key) !== undefined) continue; // The name of an erasure can be too long to send.
      // A hold is queued when it is released, long after its erasure.
      const erasedMs = isErasureName(name)
        ? timestampMs(version.stamp)
        : this.#nextMs(name, version, replacedMs);
      if (erasedMs < sinceMs) continue;
      const predecessor = this.precededAt(name.namespace, version);
      versions.push({ name, version: { ...version, predecessor }, replacedMs });
    }
    const completeSinceMs = Math.min(
      Math.max(this.completeSinceMs, sinceMs),
      timestampMs(timestampMax),
    );
    return { versions, completeSinceMs, next, hasMore: isFull() };
  }

  /** Returns when the version after this one was written, unless `replacedMs` is earlier. */
  #nextMs(name: RegisterName, { stamp }: PastEntry, replacedMs: number): number {
    const from = stampPrefix(name, stamp + 1n).finish();
    const to = prefixEnd(versionsPrefix(name).finish());
    const [row] = this.#store.range({ from, to, limit: 1 });
    return row ? Math.min(replacedMs, timestampMs(decodeRow(row).version.stamp)) : replacedMs;
  }

  /** @internal False if the disk lacks the room to copy an erasure. The originals are freed as the copy proceeds. */
  canKeep(bytes: number): boolean {
    const neededBytes = Math.min(2 * bytes, copyingBytesMax);
    return this.isOn && neededBytes <= (this.#store.spareBytes?.() ?? Infinity);
  }

  /**
   * @internal Keeps the versions from `putUnqueued` from expiring. The unseen work of all holds together may take as much again as the
   * history. Without room, the versions are queued instead.
   */
  hold(tx: StoreWriter, hold: Hold, replacedMs: number): void {
    if (!this.unseen.add(tx, hold, this.#room.limits.bytes))
      this.#enqueueHeld(tx, hold, replacedMs);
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
    const all = Array.from(this.#heldBy(hold), ({ key, version }) => {
      return { key, bytes: sizeOf(key, version), replacedMs };
    });
    const erasureBytes = all.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const queued of all)
      this.#room.add(tx, queued, isErasureName(hold.name) ? erasureBytes : 0);
  }

  *#heldBy(hold: Pick<Hold, "name" | "stamp">): Generator<{ key: Uint8Array; version: PastEntry }> {
    const from = stampPrefix(hold.name, hold.stamp).finish();
    const seenId =
      typedKeyOf(hold.name).type === "log" ? erasureIdsOf(this.#author).seen : undefined;
    for (const row of this.#store.range({ from, to: prefixEnd(from) })) {
      const { version } = decodeRow(row);
      if (erasureIdOf(version) !== seenId) yield { key: row.key, version };
    }
  }

  /** @internal The size of the versions that expire. */
  get bytes(): number {
    return this.#room.bytes;
  }

  /** @internal Yields what each version in a namespace adds to `bytes`. */
  *sizesIn(namespace: string): Generator<number> {
    const from = new BinaryWriter().u8(tables.history).text(namespace).u8(0).finish();
    for (const row of this.#store.range({ from, to: prefixEnd(from) }))
      yield sizeOf(row.key, decodeRow(row).version);
  }

  /** @internal Returns the namespace of the version that has this one of the `bytes`. */
  namespaceAt(offset: number): string | undefined {
    const row = this.#room.rowAt(offset);
    return row && decodeUtf8(keyTextOf(row.key, 1));
  }

  /** Adds a page of another copy's history. Throws errors of the store. */
  absorb({ versions, completeSinceMs }: HistoryPage, isFirst: boolean, nowMs: number): void {
    this.#store.transaction((tx) => {
      // only once, since the limits may move it forward again
      const sinceMs = Math.max(completeSinceMs, this.accessSinceMs);
      if (isFirst && sinceMs < this.completeSinceMs) this.#room.setCompleteSince(tx, sinceMs);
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
    return this.#room.prune(nowMs);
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

  /** @internal `erasureBytes` is the size of the whole erasure that the version is a part of. */
  add(tx: StoreWriter, { name, version, replacedMs }: ReplacedVersion, erasureBytes = 0): void {
    if (isExpiry(version)) return; // The lifetime of its value tells the same.
    if (this.isBeforeAccess(replacedMs) && !equals(version.author, this.#author)) return;
    const { key, value } = encodeRow(name, version);
    tx.put(key, value);
    if (version.lifetimeMs !== undefined)
      tx.put(lifetimeKey(key), new BinaryWriter().u48(version.lifetimeMs).finish());
    this.#room.add(tx, { key, bytes: sizeOf(key, version), replacedMs }, erasureBytes);
  }

  /** True for the last value of a deleted key. Nothing that is written later contains an erased log, document or count. */
  #isLastCopy(key: Uint8Array): boolean {
    const name = nameOfRow(key);
    const typed = typedKeyOf(name);
    const entryClass = erasableClasses.get(typed.type);
    if (entryClass === undefined || isBookkeeping(name.namespace)) return false;
    if (entryClass === mergeClasses.appendOnly || typed.type === "counter") return true;
    if (anyBody(liveEntries(this.#store, { ...typed, class: entryClass }))) return false;
    const last = this.versionsOf(name).find(({ body }) => body !== undefined);
    if (last === undefined || last.lifetimeMs !== undefined) return false;
    const prefix = stampPrefix(name, last.stamp).finish();
    return equals(key.subarray(0, prefix.length), prefix);
  }
}
