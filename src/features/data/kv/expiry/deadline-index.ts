/**
 * Lists the keys with a lifetime by their deadlines. It follows the change feed, so it also finds
 * those that an earlier release, a restore or a repair has stored. A row is only a reminder: the
 * key may have changed since. Layout: docs/reference/formats/storage.md, "Storage".
 */
import { equals } from "uint8arrays/equals";
import {
  BinaryReader,
  BinaryWriter,
  compareBytes,
  concatBytes,
  decodeUtf8,
} from "../../../../core/codec.ts";
import { authorBytes } from "../../../../core/ids.ts";
import type { Store, StoreWriter } from "../../../../core/ports.ts";
import { bundlesAfter, type Change, feedPage } from "../../../../state/change-feed.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import type { RegisterName } from "../../../../history/history-rows.ts";
import { mayHaveLifetime } from "../../../../state/format/extensions.ts";
import { deadlineOf } from "../../../../state/lifetimes.ts";
import { readStoreId, storeIdBytes } from "../../../../state/storage/metadata.ts";
import { metaKey, prefixEnd } from "../../../../state/storage/tables.ts";

/** This node's values have a queue of their own, so that they never wait behind those of others. */
export type Queue = "own" | "others";
export type Reminder = RegisterName & { readonly deadlineMs: number; readonly row: Uint8Array };

const pageChanges = 512;
/** A start after a crash reads about this much of the feed again. */
const unsavedBytesMax = 512 * 1024;
const cursorKey = metaKey("lifetimes/1/cursor");
const queuePrefix = (queue: Queue): Uint8Array => metaKey(`lifetimes/1/${queue}/`);
const nameKey = ({ namespace, key }: RegisterName): Uint8Array =>
  metaKey(`lifetimes/1/key/${namespace}\0${key}`);

export class DeadlineIndex {
  readonly #store: Store;
  readonly #author: Uint8Array;
  /** No reminder precedes these keys. A read from further back would step over each removed row. */
  readonly #starts = { own: queuePrefix("own"), others: queuePrefix("others") };
  #revision = 0n;
  #unsavedBytes = 0;

  constructor(store: Store, author: Uint8Array) {
    this.#store = store;
    this.#author = author;
    const cursor = store.get(cursorKey);
    if (cursor === undefined) return;
    const reader = new BinaryReader(cursor);
    if (equals(reader.bytes(storeIdBytes), readStoreId(store))) this.#revision = reader.u64();
  }

  /** Reads a page of the change feed, and returns true if more may follow. The last saves the cursor. */
  follow({ isLast = false } = {}): boolean {
    this.#skipBatchesWithoutLifetimes();
    const page = feedPage(this.#store, this.#revision, { limit: pageChanges });
    const { changes, through: revision } = page;
    const expiring = changes.flatMap((change) => {
      const { keyRef, encoded, stamp, decoded = decodeEntry(encoded) } = change;
      const deadlineMs = deadlineOf(keyRef.namespace, decoded, stamp);
      return deadlineMs === undefined ? [] : { change, deadlineMs };
    });
    for (const { encoded } of changes) this.#unsavedBytes += encoded.length;
    if (expiring.length > 0 || this.#unsavedBytes > (isLast ? 0 : unsavedBytesMax)) {
      this.#store.transaction((tx) => {
        for (const { change, deadlineMs } of expiring) this.#add(tx, change, deadlineMs);
        tx.put(cursorKey, new BinaryWriter().bytes(readStoreId(tx)).u64(revision).finish());
      });
      this.#unsavedBytes = 0;
    }
    this.#revision = revision;
    return !page.isLast;
  }

  /** False only if the live entry certainly has no lifetime, or if its reminder was removed. */
  mayHaveLifetime({ keyRef, revision }: Pick<Change, "keyRef" | "revision">): boolean {
    return revision > this.#revision || this.#store.get(nameKey(keyRef)) !== undefined;
  }

  /** Yields the earliest first. Read it in one turn of the event loop. */
  *reminders(queue: Queue, limit: number): Generator<Reminder> {
    const prefix = queuePrefix(queue);
    const from = this.#starts[queue];
    for (const row of this.#store.range({ from, to: prefixEnd(prefix), limit })) {
      const reader = new BinaryReader(row.key.subarray(prefix.length));
      const deadlineMs = reader.u48();
      const [namespace = "", key = ""] = decodeUtf8(reader.bytes(reader.remaining)).split("\0");
      yield { namespace, key, deadlineMs, row: new Uint8Array(row.key) };
    }
  }

  /** The reminders must be the first of their queue. */
  remove(queue: Queue, reminders: readonly Reminder[]): void {
    const last = reminders.at(-1);
    if (last === undefined) return;
    this.#store.transaction((tx) => {
      for (const reminder of reminders) {
        tx.remove(reminder.row);
        tx.remove(nameKey(reminder));
      }
    });
    this.#starts[queue] = last.row;
  }

  /** Stops when the cursor is due to be saved, so that a long feed does not block the event loop. */
  #skipBatchesWithoutLifetimes(): void {
    for (const { bundle, end } of bundlesAfter(this.#store, this.#revision)) {
      if (this.#unsavedBytes > unsavedBytesMax || mayHaveLifetime(bundle)) return;
      this.#revision = end;
      this.#unsavedBytes += bundle.length;
    }
  }

  /** Replaces the key's reminder, so that frequent refreshes leave no rows behind. */
  #add(tx: StoreWriter, { keyRef, writer }: Change, deadlineMs: number): void {
    const queue = equals(writer.subarray(0, authorBytes), this.#author) ? "own" : "others";
    const place = new BinaryWriter().bytes(queuePrefix(queue)).u48(deadlineMs).finish();
    const name = new BinaryWriter().text(`${keyRef.namespace}\0${keyRef.key}`).finish();
    const previous = tx.get(nameKey(keyRef));
    if (previous !== undefined) tx.remove(concatBytes(previous, name));
    tx.put(concatBytes(place, name), Uint8Array.of(1));
    tx.put(nameKey(keyRef), place);
    if (compareBytes(place, this.#starts[queue]) < 0) this.#starts[queue] = place;
  }
}
