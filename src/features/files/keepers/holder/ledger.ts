/**
 * What a holder knows of one keeper's log. It is a cache in the namespace's store, so it is never ahead of the entries, and reading the log
 * again rebuilds it. Layout: docs/reference/formats/keepers.md.
 */
import {
  BinaryReader,
  BinaryWriter,
  bytesKey,
  decodeUtf8,
  encodeUtf8,
} from "../../../../core/codec.ts";
import { fromHex } from "../../../../core/hex.ts";
import type { PeerId, Store } from "../../../../core/ports.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import { decodeBundle } from "../../../../state/format/bundle.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import { writerOf } from "../../../../state/format/header.ts";
import { keyRefOf } from "../../../../state/storage/tables.ts";
import type { WriterStamp } from "../../../../state/write.ts";
import { isPathKey } from "../../folders/store/versions.ts";
import { idOf, noHash } from "../format/commit.ts";
import { decodeHistory, encodeHistory, type History } from "../format/history.ts";
import { type BlockRef, decodeBlocks, encodeBlocks, type LogRecord } from "../format/records.ts";
import { LedgerRows } from "./ledger-rows.ts";
import type { Damage } from "./next-step.ts";
import { type LoggedPath, PathRows } from "./path-rows.ts";

const format = 2;
export const entryHashBytes = 16;
const present = Uint8Array.of(1);

/** The keeper has lost what it had confirmed. This stays on record until `keeper verify`. */
export type Incident = { readonly kind: "rolledBack" | "damaged"; readonly at: number };

/** The last count of the garbage. `keptBytes` looked like garbage just after a checkpoint, which had reasons to keep it. `wantedBytes` is the room that live data waited for. */
export type Count = {
  readonly number: number;
  readonly usedBytes: number;
  readonly keptBytes: number;
  readonly wantedBytes: number;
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
  /** The different ones of its commits. Two are enough to tell that they are not all the same. */
  readonly audiences: readonly string[];
  /** Of its commits and segments. */
  readonly damage: Exclude<Damage, "objects">;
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
  /** True from the start of a recovery until the whole log has been read. */
  readonly awaitsRecovery?: true | undefined;
};

const start: Position = {
  format,
  basis: "",
  first: 0,
  number: 0,
  hash: noHash,
  partial: undefined,
  audiences: [],
  damage: "none",
  isStale: false,
  end: "none",
  cursor: 0,
  collected: "0",
  counted: { number: 0, usedBytes: 0, keptBytes: 0, wantedBytes: 0, at: 0 },
  latest: undefined,
  incident: undefined,
};

/** What the ledger needs of a record. A draft keeps only this, so that a checkpoint does not hold the whole state in memory. */
export type Fact =
  | Exclude<LogRecord, { kind: "bundle" }>
  | {
      readonly kind: "entries";
      readonly hashes: readonly Uint8Array[];
      readonly paths: readonly LoggedPath[];
    };

export function factOf(record: LogRecord): Fact {
  if (record.kind !== "bundle") return record;
  const { entries, header, tree } = decodeBundle(record.bundle);
  const [writer, { stamp }] = [writerOf(header), header];
  const all = Array.from(entries, ([index, encoded]) => ({
    hash: tree.leaf(index)!,
    writer,
    stamp,
    encoded,
  }));
  const paths = all.filter(({ encoded }) =>
    isPathKey(keyRefOf(scopeNamespace, decodeEntry(encoded))),
  );
  return { kind: "entries", hashes: all.map(({ hash }) => hash), paths };
}

export class Ledger {
  /** Grows whenever the log may have lost entries or blocks. */
  epoch = 0;
  readonly rows: LedgerRows;
  readonly paths: PathRows;
  #position: Position;
  #history: History | undefined;

  constructor(store: Store, keeper: PeerId) {
    this.rows = new LedgerRows(store, keeper);
    this.paths = new PathRows(this.rows);
    const row = this.rows.get("position");
    const saved = row && (JSON.parse(decodeUtf8(row)) as Position);
    this.#position = saved?.format === format ? saved : start;
    const history = this.#position.basis === "" ? undefined : this.rows.get("history");
    this.#history = history && decodeHistory(history);
  }

  get position(): Position {
    return this.#position;
  }

  /** That of the checkpoint. Undefined if 0.8.0 has written it, or the namespace is no folder. */
  get history(): History | undefined {
    return this.#history;
  }

  update(change: Partial<Position>): void {
    const position = { ...this.#position, ...change };
    const row = encodeUtf8(JSON.stringify(position));
    this.rows.store.transaction((tx) => tx.put(this.rows.key("position"), row));
    this.#position = position;
  }

  /** Leaves it without a basis, so that an interruption repeats this. What the root key has unlocked stays. */
  async clear(breathe: () => Promise<void>): Promise<void> {
    this.epoch++;
    this.#history = undefined;
    this.update({ ...start, incident: this.#position.incident });
    for (const rows of this.rows.slices("entries", "history")) {
      this.rows.store.transaction((tx) => rows.forEach(({ key }) => tx.remove(key)));
      await breathe();
    }
  }

  add(fact: Fact, nowMs: number): void {
    const { hasLost, rows } = this;
    rows.store.transaction((tx) => {
      if (fact.kind === "entries") {
        for (const each of fact.paths) if (!this.hasEntry(each.hash)) this.paths.add(each, nowMs);
        for (const hash of fact.hashes)
          tx.put(rows.key("entries", hash.subarray(0, entryHashBytes)), present);
      } else if (fact.kind === "end") {
        for (const { writer, stamp } of this.newerSpans(fact.vector?.spans ?? []))
          tx.put(rows.key("spans", writer), new BinaryWriter().u64(stamp).finish());
      } else if (fact.kind === "pack" || fact.kind === "lost") {
        for (const block of fact.blocks) {
          const hash = fromHex(block.hash);
          tx.put(rows.key(fact.kind === "pack" ? "blocks" : "lost", hash), encodeBlocks([block]));
          if (fact.kind === "lost") tx.put(rows.key("lostObjects", fromHex(block.object)), present);
          if (hasLost && fact.kind === "pack") tx.remove(rows.key("lost", hash));
        }
      } else if (fact.kind === "history" && this.#position.number === 0) {
        this.#setHistory(fact.history);
      }
    });
  }

  /** True if `add` would bring an entry or a block. */
  lacks(fact: Fact): boolean {
    if (fact.kind === "entries") return !fact.hashes.every((hash) => this.hasEntry(hash));
    return fact.kind === "pack" && !fact.blocks.every(({ hash }) => this.hasBlock(hash));
  }

  hasEntry(hash: Uint8Array): boolean {
    return this.rows.get("entries", hash.subarray(0, entryHashBytes)) !== undefined;
  }

  /** False for a block that is lost. */
  hasBlock(hash: string): boolean {
    return this.rows.get("blocks", fromHex(hash)) !== undefined;
  }

  /** Also finds a block that is lost. */
  find(hash: string): BlockRef | undefined {
    if (this.#position.basis === "") return undefined; // Its rows are being cleared.
    const name = fromHex(hash);
    const row = this.rows.get("blocks", name) ?? this.rows.get("lost", name);
    return row && decodeBlocks(row)[0];
  }

  /** True while a lost block has not been sent again. */
  get hasLost(): boolean {
    return this.rows.first("lost") !== undefined;
  }

  /** True if the log has ever listed a block as lost. */
  get hadLost(): boolean {
    return this.rows.first("lostObjects") !== undefined;
  }

  /** True if the checkpoint has kept the object although it was damaged. */
  listsAsLost(object: string): boolean {
    return (
      this.rows.get("lostObjects", fromHex(object)) !== undefined ||
      this.#history?.damaged.includes(object) === true
    );
  }

  /** Resolves with the blocks of a part, by their objects. */
  async objects(
    part: "blocks" | "lost",
    breathe: () => Promise<void>,
  ): Promise<Map<string, BlockRef[]>> {
    const objects = new Map<string, BlockRef[]>();
    for (const rows of this.rows.slices(part)) {
      for (const block of rows.flatMap(({ value }) => decodeBlocks(value))) {
        objects.getOrInsert(block.object, []).push(block);
      }
      await breathe();
    }
    return objects;
  }

  /** Returns the spans of a version vector that the log lacks. */
  newerSpans(spans: readonly WriterStamp[]): WriterStamp[] {
    return spans.filter(({ writer, stamp }) => {
      const row = this.rows.get("spans", writer);
      return row === undefined || new BinaryReader(row).u64() < stamp;
    });
  }

  #setHistory(history: History): void {
    const { rows } = this;
    const keys = history.sections.map(({ sealed }) => rows.key("unlocked", fromHex(idOf(sealed))));
    const current = new Set(keys.map(bytesKey));
    rows.store.transaction((tx) => {
      tx.put(rows.key("history"), encodeHistory(history));
      for (const { key } of [...rows.slices("unlocked")].flat())
        if (!current.has(bytesKey(key))) tx.remove(key);
    });
    this.#history = history;
  }
}
