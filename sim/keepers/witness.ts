/** Reads a keeper's disk with only the root key. It shares the formats with the product, and none of its decisions. */
import { bytesKey } from "../../src/core/codec.ts";
import {
  hashOf,
  levelSizes,
  parseHashList,
} from "../../src/features/files/folders/model/content.ts";
import type { Version } from "../../src/features/files/folders/model/planner.ts";
import { versionOf } from "../../src/features/files/folders/store/versions.ts";
import { openBlock } from "../../src/features/files/keepers/format/blocks.ts";
import {
  decodeCommit,
  idOf,
  type Place,
  type SignedCommit,
} from "../../src/features/files/keepers/format/commit.ts";
import type { History } from "../../src/features/files/keepers/format/history.ts";
import {
  type BlockRef,
  decodeRecords,
  type LogRecord,
} from "../../src/features/files/keepers/format/records.ts";
import { Batch, type Item } from "../../src/features/files/keepers/holder/items.ts";
import { supersedesEntry, type VersionedEntry } from "../../src/state/merge.ts";
import type { WriterStamp } from "../../src/state/write.ts";
import { rootKey } from "../../harness/trust.ts";
import { chunkBytes } from "../folders/machine.ts";
import { openEnvelope } from "./envelopes.ts";
import type { Files } from "./keeper-disk.ts";

export const keyOf = ({ entry }: VersionedEntry): string => `${entry.type} ${entry.key}`;

export const isOrReplaces = (a: VersionedEntry, b: VersionedEntry): boolean =>
  keyOf(a) === keyOf(b) && (bytesKey(a.hash) === bytesKey(b.hash) || supersedesEntry(a, b));

/** Returns the hash by which a version names this content. */
export function fileHashOf(bytes: Buffer): string {
  if (bytes.length <= chunkBytes) return hashOf(bytes);
  const hashes = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) =>
    hashOf(bytes.subarray(at * chunkBytes, (at + 1) * chunkBytes)),
  );
  return fileHashOf(Buffer.from(hashes.join(""), "hex"));
}

/** Each commit is verified once, since a log is read after every change. */
const commits = new WeakMap<Uint8Array, ReturnType<typeof decodeCommit>>();

export class Witness {
  /** Why the log cannot be read in full. */
  readonly defects: string[] = [];
  readonly items: Item[] = [];
  /** The spans of each version vector, and how many of the items precede it. */
  readonly vectors: { readonly spans: readonly WriterStamp[]; readonly items: number }[] = [];
  /** The versions in the sections of the history. */
  readonly past: Version[] = [];
  history: History | undefined;
  /** The commits of the current log, and the objects that they name. */
  readonly #needed = new Set<string>();
  readonly #copy: string;
  #blocks = new Map<string, BlockRef>();
  readonly #pastBlocks = new Map<string, BlockRef>();
  readonly #files = new Map<string, Uint8Array>();

  constructor(place: Place, files: Files, copy: string) {
    this.#copy = copy;
    for (const [path, bytes] of files)
      if (path.startsWith(`${copy}/`)) this.#files.set(path.split("/")[1]!, bytes);
    const stored = [...this.#files]
      .filter(([name]) => /^commit-\d+$/.test(name))
      .toSorted(([a], [b]) => (a < b ? -1 : 1));
    const log = stored.map(([name, bytes]) => {
      if (!commits.has(bytes)) commits.set(bytes, decodeCommit(place, bytes));
      return { ...(commits.get(bytes) as SignedCommit), hash: idOf(bytes), name };
    });
    const current = log.slice(
      Math.max(
        0,
        log.findLastIndex(({ isCheckpoint }) => isCheckpoint),
      ),
    );
    for (const [
      at,
      { previous, isCheckpoint, name, packs = [], sealed, segments = [] },
    ] of current.entries()) {
      for (const each of [name, ...packs, ...segments]) this.#needed.add(each);
      if (at === 0 ? !isCheckpoint : previous !== current[at - 1]!.hash)
        this.defects.push("its chain is broken");
      this.#read(sealed && openEnvelope([rootKey.publicKey], sealed));
    }
  }

  /** The objects that have blocks of the current log. */
  get packs(): Set<string> {
    return new Set(this.#blocks.values().map(({ object }) => object));
  }

  needs(path: string): boolean {
    return path.startsWith(`${this.#copy}/`) && this.#needed.has(path.split("/")[1]!);
  }

  get live(): Item[] {
    const byKey = Map.groupBy(this.items, keyOf);
    return this.items.filter(
      (item) => !byKey.get(keyOf(item))!.some((other) => supersedesEntry(other, item)),
    );
  }

  /** Returns undefined if a block is missing. Those of the history count only `withPast`. */
  contentOf(
    { hash, size }: { readonly hash: string; readonly size: number },
    withPast = false,
  ): string | undefined {
    let [hashes, bytes] = [[hash], Buffer.alloc(0)];
    for (const _ of levelSizes(size, chunkBytes)) {
      const blocks = hashes.map((each) =>
        this.#open(this.#blocks.get(each) ?? (withPast ? this.#pastBlocks.get(each) : undefined)),
      );
      if (blocks.includes(undefined)) return undefined;
      bytes = Buffer.concat(blocks as Uint8Array[]);
      hashes = parseHashList(bytes);
    }
    return bytes.toString("latin1");
  }

  #open(ref: BlockRef | undefined): Uint8Array | undefined {
    const object = ref && this.#files.get(ref.object);
    return (
      object &&
      openBlock({ key: ref.key, sealed: object.subarray(ref.offset, ref.offset + ref.length) })
    );
  }

  #read(plain: Uint8Array | undefined): void {
    if (plain === undefined) this.defects.push("the root key does not open a part of it");
    for (const record of plain ? decodeRecords(plain) : []) this.#take(record);
  }

  #take(record: LogRecord): void {
    if (record.kind === "bundle") this.items.push(...new Batch(record.bundle).items());
    else if (record.kind === "end")
      this.vectors.push({ spans: record.vector?.spans ?? [], items: this.items.length });
    else if (record.kind === "segment")
      for (const block of record.blocks) this.#read(this.#open(block));
    else if (record.kind === "past") this.past.push(versionOf(record.entry));
    else if (record.kind === "history") this.#takeHistory(record.history);
    else for (const block of record.blocks) this.#blocks.set(block.hash, block);
  }

  #takeHistory(history: History): void {
    this.history ??= history;
    const live = new Map(this.#blocks);
    for (const { sealed } of history.sections)
      this.#read(openEnvelope([rootKey.publicKey], sealed));
    for (const [hash, ref] of this.#blocks) if (!live.has(hash)) this.#pastBlocks.set(hash, ref);
    this.#blocks = live;
  }
}
