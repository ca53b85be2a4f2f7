/**
 * A *hold* keeps versions in the history that have work of this node which its eraser may never have seen. They do not expire until the
 * user restores or dismisses them, writes the same register or field again, or a mark (marks.ts) proves that they were seen.
 */
import { BinaryReader, BinaryWriter, concatBytes, decodeUtf8 } from "../core/codec.ts";
import type { Row, Store, StoreWriter } from "../core/ports.ts";
import { decodeMarks, encodeMarks, type Marks } from "../state/format/extensions.ts";
import { keyTextOf, metaKey, prefixEnd } from "../state/storage/tables.ts";
import { type RegisterName, stampPrefix, versionsPrefix } from "./history-rows.ts";

export type Hold = {
  readonly name: RegisterName;
  /** The timestamp of the versions. */
  readonly stamp: bigint;
  /** True if a local write has asked for the hold (`Erasures.holdReplaced`). Otherwise a member has erased the work. */
  readonly isRequested: boolean;
  /** The size of the unseen work, without what was seen of its erasure. */
  readonly bytes: number;
  /** When to tell the user, in Unix ms. */
  readonly noticeMs: number;
  /** The marks that would prove the work seen. */
  readonly unproven: Marks;
};

/** `refused` counts the work that found no room since the user last dismissed that. */
type Totals = { readonly holds: number; readonly bytes: number; readonly refused: number };

const sliceHolds = 256;
const totalsKey = metaKey("unseen/1");
const holdPrefix = metaKey("unseen/1/");
const holdKey = (versions: Uint8Array): Uint8Array => concatBytes(holdPrefix, versions);

export class UnseenWork {
  readonly #store: Store;
  /** False only if there is certainly no hold, which spares ordinary writes a lookup. */
  mayHaveAny: boolean;
  /** No notice is due before this time. */
  #nextNoticeMs = 0;

  constructor(store: Store) {
    this.#store = store;
    this.mayHaveAny = this.totals().holds > 0;
  }

  totals(): Totals {
    const row = this.#store.get(totalsKey);
    if (row === undefined) return { holds: 0, bytes: 0, refused: 0 };
    const reader = new BinaryReader(row);
    return { holds: reader.u48(), bytes: reader.u48(), refused: reader.u48() };
  }

  /** The holds of one name, or all. */
  *list(name?: RegisterName): Generator<Hold> {
    const from = name === undefined ? holdPrefix : holdKey(versionsPrefix(name).finish());
    for (const row of this.#store.range({ from, to: prefixEnd(from) })) yield decodeHold(row);
  }

  get(name: RegisterName, stamp: bigint): Hold | undefined {
    const key = keyOf({ name, stamp });
    const value = this.#store.get(key);
    return value && decodeHold({ key, value });
  }

  /** Yields the holds whose notice is due. `status` is polled, so while none is, it reads them only once. */
  *due(nowMs: number): Generator<Hold> {
    if (nowMs < this.#nextNoticeMs) return;
    let nextMs = Infinity;
    for (const hold of this.list()) {
      nextMs = Math.min(nextMs, hold.noticeMs);
      if (hold.noticeMs <= nowMs) yield hold;
    }
    this.#nextNoticeMs = nextMs;
  }

  /** All holds, a slice at a time, for a reader that gives way to other work in between. Of one name, the latest comes first. */
  *slices(): Generator<Hold[]> {
    for (let to = prefixEnd(holdPrefix); ;) {
      const range = { from: holdPrefix, to, limit: sliceHolds, reverse: true };
      const slice = Array.from(this.#store.range(range), decodeHold);
      if (slice.length === 0) return;
      to = keyOf(slice.at(-1)!);
      yield slice;
    }
  }

  /** Returns false if there is no room. No hold makes room for another, since each may be the only copy of its work. */
  add(tx: StoreWriter, hold: Hold, bytesMax: number): boolean {
    const totals = this.totals();
    if (totals.bytes + hold.bytes > bytesMax) {
      putTotals(tx, { ...totals, refused: totals.refused + 1 });
      return false;
    }
    const same = this.get(hold.name, hold.stamp);
    const unproven = new Map([...(same?.unproven ?? []), ...hold.unproven]);
    this.update(tx, { ...hold, unproven, bytes: hold.bytes + (same?.bytes ?? 0) });
    this.mayHaveAny = true;
    this.#nextNoticeMs = Math.min(this.#nextNoticeMs, hold.noticeMs);
    const holds = totals.holds + (same ? 0 : 1);
    putTotals(tx, { ...totals, holds, bytes: totals.bytes + hold.bytes });
    return true;
  }

  update(tx: StoreWriter, hold: Hold): void {
    const row = new BinaryWriter()
      .u48(hold.bytes)
      .u48(Math.floor(hold.noticeMs))
      .u8(Number(hold.isRequested));
    tx.put(keyOf(hold), row.bytes(encodeMarks(hold.unproven)).finish());
  }

  /** Returns false if it was removed already. */
  remove(tx: StoreWriter, hold: Hold): boolean {
    const stored = this.get(hold.name, hold.stamp); // It may have grown since the caller read it.
    if (stored === undefined) return false;
    const totals = this.totals();
    tx.remove(keyOf(hold));
    putTotals(tx, { ...totals, holds: totals.holds - 1, bytes: totals.bytes - stored.bytes });
    return true;
  }

  forgetRefused(): void {
    this.#store.transaction((tx) => putTotals(tx, { ...this.totals(), refused: 0 }));
  }
}

const keyOf = ({ name, stamp }: Pick<Hold, "name" | "stamp">): Uint8Array =>
  holdKey(stampPrefix(name, stamp).finish());

function putTotals(tx: StoreWriter, { holds, bytes, refused }: Totals): void {
  tx.put(totalsKey, new BinaryWriter().u48(holds).u48(bytes).u48(refused).finish());
}

function decodeHold({ key, value }: Row): Hold {
  const namespace = keyTextOf(key, holdPrefix.length + 1);
  const text = keyTextOf(key, holdPrefix.length + namespace.length + 2);
  const reader = new BinaryReader(value);
  return {
    name: { namespace: decodeUtf8(namespace), key: decodeUtf8(text) },
    stamp: new BinaryReader(key.subarray(-8)).u64(),
    bytes: reader.u48(),
    noticeMs: reader.u48(),
    isRequested: reader.u8() === 1,
    unproven: decodeMarks(reader.bytes(reader.remaining)),
  };
}
