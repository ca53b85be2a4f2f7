/**
 * What a holder knows of one keeper's log. It is a cache in the namespace's store, so it is never ahead of the entries, and reading the log
 * again rebuilds it. Layout: docs/reference/formats/keepers.md.
 */
import {
  BinaryReader,
  BinaryWriter,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
} from "../../../core/codec.ts";
import { fromHex } from "../../../core/hex.ts";
import { publicKeyOf } from "../../../core/ids.ts";
import type { PeerId, Row, Store } from "../../../core/ports.ts";
import { decodeBundle } from "../../../state/format/bundle.ts";
import { keyAfter, prefixEnd } from "../../../state/storage/tables.ts";
import type { WriterStamp } from "../../../state/write.ts";
import { noHash } from "../format/commit.ts";
import { type BlockRef, decodeBlocks, encodeBlocks, type LogRecord } from "../format/records.ts";

const table = 48;
const format = 1;
const parts = { position: 0, entries: 1, blocks: 2, lost: 3, lostObjects: 4, spans: 5 } as const;
const entryHashBytes = 16;
const rowsPerSlice = 512;
const present = Uint8Array.of(1);

/** The keeper has lost what it had confirmed. This stays on record until `keeper verify`. */
export type Incident = { readonly kind: "rolledBack" | "damaged"; readonly at: number };

/** The last count of the garbage. `keptBytes` looked like garbage just after a checkpoint, which had reasons to keep it. */
export type Count = {
  readonly number: number;
  readonly usedBytes: number;
  readonly keptBytes: number;
  readonly at: number;
};

export type Position = {
  readonly format: number;
  /** Names this node's store and the keeper's copy. The ledger is void once either is replaced, and while it is being cleared. */
  readonly basis: string;
  /** The log was read from commit `first` up to `number`, which has this hash. */
  readonly first: number;
  readonly number: number;
  readonly hash: string;
  /** The hash of the next commit, while only some of its rows are here. */
  readonly partial: string | undefined;
  /** That of all commits, or `mixed`. */
  readonly audience: string;
  /** True if a commit or a segment could not be read. */
  readonly isBroken: boolean;
  /** True if it has a value whose deletion this node has collected. */
  readonly isStale: boolean;
  /** The strongest `end` record that it has. */
  readonly end: "none" | "feed" | "vector";
  /** This node's batches up to this number are in the log. */
  readonly cursor: number;
  /** The `collectedRevision` when the log was begun, in decimal. */
  readonly collected: string;
  readonly counted: Count;
  /** The signer of the last commit, and when this node read it. */
  readonly latest: { readonly signer: PeerId; readonly at: number } | undefined;
  readonly incident: Incident | undefined;
};

const start: Position = {
  format,
  basis: "",
  first: 0,
  number: 0,
  hash: noHash,
  partial: undefined,
  audience: "",
  isBroken: false,
  isStale: false,
  end: "none",
  cursor: 0,
  collected: "0",
  counted: { number: 0, usedBytes: 0, keptBytes: 0, at: 0 },
  latest: undefined,
  incident: undefined,
};

/** What the ledger needs of a record. A draft keeps only this, so that a checkpoint does not hold the whole state in memory. */
export type Fact =
  | Exclude<LogRecord, { kind: "bundle" }>
  | { readonly kind: "entries"; readonly hashes: readonly Uint8Array[] };

export function factOf(record: LogRecord): Fact {
  if (record.kind !== "bundle") return record;
  const { entries, tree } = decodeBundle(record.bundle);
  return { kind: "entries", hashes: Array.from(entries.keys(), (index) => tree.leaf(index)!) };
}

export class Ledger {
  /** Grows whenever the log may have lost entries or blocks. */
  epoch = 0;
  readonly #store: Store;
  readonly #prefix: Uint8Array;
  #position: Position;

  constructor(store: Store, keeper: PeerId) {
    this.#store = store;
    this.#prefix = concatBytes(Uint8Array.of(table), publicKeyOf(keeper).subarray(0, 8));
    const row = store.get(this.#key(parts.position));
    const saved = row && (JSON.parse(decodeUtf8(row)) as Position);
    this.#position = saved?.format === format ? saved : start;
  }

  get position(): Position {
    return this.#position;
  }

  update(change: Partial<Position>): void {
    const position = { ...this.#position, ...change };
    const row = encodeUtf8(JSON.stringify(position));
    this.#store.transaction((tx) => tx.put(this.#key(parts.position), row));
    this.#position = position;
  }

  /** Leaves it without a basis, so that an interruption repeats this. */
  async clear(breathe: () => Promise<void>): Promise<void> {
    this.epoch++;
    this.update({ ...start, incident: this.#position.incident });
    for (const rows of this.#slices(this.#key(parts.entries), prefixEnd(this.#prefix))) {
      this.#store.transaction((tx) => rows.forEach(({ key }) => tx.remove(key)));
      await breathe();
    }
  }

  add(fact: Fact): void {
    const { hasLost } = this;
    this.#store.transaction((tx) => {
      if (fact.kind === "entries") {
        for (const hash of fact.hashes) tx.put(this.#entryKey(hash), present);
      } else if (fact.kind === "end") {
        for (const { writer, stamp } of this.newerSpans(fact.vector?.spans ?? []))
          tx.put(this.#key(parts.spans, writer), new BinaryWriter().u64(stamp).finish());
      } else if (fact.kind !== "segment") {
        for (const block of fact.blocks) {
          const hash = fromHex(block.hash);
          const part = fact.kind === "pack" ? parts.blocks : parts.lost;
          tx.put(this.#key(part, hash), encodeBlocks([block]));
          if (fact.kind === "lost")
            tx.put(this.#key(parts.lostObjects, fromHex(block.object)), present);
          if (hasLost && fact.kind === "pack") tx.remove(this.#key(parts.lost, hash));
        }
      }
    });
  }

  hasEntry(hash: Uint8Array): boolean {
    return this.#store.get(this.#entryKey(hash)) !== undefined;
  }

  /** False for a block that is lost. */
  hasBlock(hash: string): boolean {
    return this.#store.get(this.#key(parts.blocks, fromHex(hash))) !== undefined;
  }

  /** Also finds a block that is lost. */
  find(hash: string): BlockRef | undefined {
    if (this.#position.basis === "") return undefined; // Its rows are being cleared.
    const name = fromHex(hash);
    const row =
      this.#store.get(this.#key(parts.blocks, name)) ??
      this.#store.get(this.#key(parts.lost, name));
    return row && decodeBlocks(row)[0];
  }

  /** True while a lost block has not been sent again. */
  get hasLost(): boolean {
    return this.#hasAny(parts.lost);
  }

  /** True if the log has ever listed a block as lost. */
  get hadLost(): boolean {
    return this.#hasAny(parts.lostObjects);
  }

  listsAsLost(object: string): boolean {
    return this.#store.get(this.#key(parts.lostObjects, fromHex(object))) !== undefined;
  }

  /** Resolves with the blocks of a part, by their objects. */
  async objects(
    part: "blocks" | "lost",
    breathe: () => Promise<void>,
  ): Promise<Map<string, BlockRef[]>> {
    const objects = new Map<string, BlockRef[]>();
    const from = this.#key(parts[part]);
    for (const rows of this.#slices(from, prefixEnd(from))) {
      for (const block of rows.flatMap(({ value }) => decodeBlocks(value))) {
        if (objects.has(block.object)) objects.get(block.object)!.push(block);
        else objects.set(block.object, [block]);
      }
      await breathe();
    }
    return objects;
  }

  /** Returns the spans of a version vector that the log lacks. */
  newerSpans(spans: readonly WriterStamp[]): WriterStamp[] {
    return spans.filter(({ writer, stamp }) => {
      const row = this.#store.get(this.#key(parts.spans, writer));
      return row === undefined || new BinaryReader(row).u64() < stamp;
    });
  }

  #hasAny(part: number): boolean {
    const from = this.#key(part);
    return [...this.#store.range({ from, to: prefixEnd(from), limit: 1 })].length > 0;
  }

  *#slices(first: Uint8Array, to: Uint8Array): Generator<Row[]> {
    for (let from = first; ;) {
      const rows = [...this.#store.range({ from, to, limit: rowsPerSlice })];
      if (rows.length === 0) return;
      yield rows;
      from = keyAfter(rows.at(-1)!.key);
    }
  }

  #entryKey(hash: Uint8Array): Uint8Array {
    return this.#key(parts.entries, hash.subarray(0, entryHashBytes));
  }

  #key(part: number, name: Uint8Array = new Uint8Array(0)): Uint8Array {
    return concatBytes(this.#prefix, Uint8Array.of(part), name);
  }
}
