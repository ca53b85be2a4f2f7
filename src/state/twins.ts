/**
 * A put that was deposited is signed twice: in its batch, and in its deposit (durability/deposits.ts). These *twins* have one timestamp and
 * one value, so either may win the merge. This file makes them count as one write.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, concatBytes } from "../core/codec.ts";
import { authorBytes, nonceBytes } from "../core/ids.ts";
import type { StoreReader } from "../core/ports.ts";
import { type Change, changesAfter } from "./change-feed.ts";
import { decodeEntry, type Entry, mergeClasses } from "./entry.ts";
import { lifetimeOf } from "./lifetimes.ts";
import { stateLimits } from "./limits.ts";
import type { LiveEntry } from "./live-entries.ts";
import type { WriterStamp } from "./write.ts";

export type SignedEntry = WriterStamp & { readonly entry: Entry };

/** In a deposit, this field has the nonce of the batch's writer. Earlier releases forward it as unknown. */
const field = 10;
const noFields = new Uint8Array(0);

export function asDeposited(entry: Entry, nonce: Uint8Array): Entry {
  const fields = entry.unknownFields ?? noFields;
  return { ...entry, unknownFields: concatBytes(fields, Uint8Array.of(field, nonceBytes), nonce) };
}

/** Returns the entry's writer and timestamp, or those of its twin if it is from a deposit. Only the twin's writer has spans. */
export function originalOf({ entry, writer, stamp }: SignedEntry): WriterStamp {
  const fields = new BinaryReader(entry.unknownFields ?? noFields);
  while (entry.class === mergeClasses.lastWriterWins && fields.remaining > 0) {
    const number = fields.varint();
    const content = fields.prefixed(fields.remaining);
    if (number === field && content.length === nonceBytes)
      return { writer: concatBytes(writer.subarray(0, authorBytes), content), stamp };
  }
  return { writer, stamp };
}

/** For two entries of one key. The values are compared, so that a hostile author cannot hide a change. */
export function areTwins(live: LiveEntry, other: SignedEntry): boolean {
  if (live.stamp !== other.stamp || equals(live.writer, other.writer)) return false;
  const entry = decodeEntry(live.encoded);
  if (entry.body === undefined || other.entry.body === undefined) return false;
  const original = originalOf({ entry, writer: live.writer, stamp: live.stamp });
  return (
    equals(original.writer, originalOf(other).writer) &&
    equals(entry.body, other.entry.body) &&
    lifetimeOf(entry) === lifetimeOf(other.entry)
  );
}

type Replaced = Pick<Change, "revision" | "stamp" | "keyRef">;

/**
 * Gives an entry the place in the change feed of the twin that it has replaced, so that a reader sees exactly one of them. What is
 * forgotten, as in a restart, can only repeat an event.
 */
export class TwinRevisions {
  readonly #store: StoreReader;
  /** By the revision of the twin that has replaced it. */
  readonly #replaced = new Map<bigint, Replaced>();
  #last = 0n;

  constructor(store: StoreReader) {
    this.#store = store;
  }

  add({ revision, stamp, keyRef }: Replaced, by: bigint): void {
    this.#replaced.set(by, { revision, stamp, keyRef });
    if (by > this.#last) this.#last = by;
    if (this.#replaced.size > stateLimits.twinsRememberedMax)
      this.#replaced.delete(this.#replaced.keys().next().value!);
  }

  /** Every reader that hands out cursors passes each page through this. The page follows the revision `after`. */
  fold(page: readonly Change[], after: bigint): readonly Change[] {
    const end = page.at(-1)?.revision;
    if (end === undefined || after >= this.#last) return page;
    const changes = page.filter((change) => !this.#isSecond(change));
    for (const [second, { revision }] of this.#replaced) {
      if (revision <= after || revision > end) continue;
      const [change] = changesAfter(this.#store, second - 1n, 1);
      if (change?.revision === second && this.#isSecond(change))
        changes.push({ ...change, revision });
    }
    return changes.toSorted((a, b) => Number(a.revision - b.revision));
  }

  /** A transaction that fails leaves its revisions to other entries. */
  #isSecond({ revision, stamp, keyRef }: Change): boolean {
    const first = this.#replaced.get(revision);
    return (
      first?.stamp === stamp &&
      first.keyRef.key === keyRef.key &&
      first.keyRef.namespace === keyRef.namespace
    );
  }
}
