/** A commit in the making. Full packs and segments are uploaded at once, and mean nothing until the commit is appended. */
import { BinaryWriter, concatBytes } from "../../../../core/codec.ts";
import { type SealedBlock, sealBlock } from "../format/blocks.ts";
import { idOf } from "../format/commit.ts";
import type { History } from "../format/history.ts";
import { type BlockRef, type LogRecord, writeRecord } from "../format/records.ts";
import { keeperLimits } from "../limits.ts";
import { type Fact, factOf } from "./ledger.ts";
import { collectedOf, type Parts } from "./parts.ts";

type HashedBlock = SealedBlock & { readonly hash: string };

export class Draft {
  readonly isCheckpoint: boolean;
  /** All that it has, for the ledger. */
  readonly facts: Fact[] = [];
  /** The objects that it names, with their sizes. */
  readonly packs = new Map<string, number>();
  readonly segments = new Map<string, number>();
  /** The hashes of the blocks that it lists, or is about to. */
  readonly blocks = new Set<string>();
  /** Of the blocks that it has sealed. */
  sealedBytes = 0;
  /** For `Position.collected`. */
  readonly collected: string;
  readonly #parts: Parts;
  readonly #uploads: Promise<void>[] = [];
  readonly #segmentRecords = new BinaryWriter();
  readonly #history = new BinaryWriter();
  #inline = new BinaryWriter();
  #pack: HashedBlock[] = [];
  #packBytes = 0;

  constructor(parts: Parts, isCheckpoint: boolean) {
    this.#parts = parts;
    this.isCheckpoint = isCheckpoint;
    this.collected = collectedOf(parts);
  }

  get isEmpty(): boolean {
    return this.facts.length + this.blocks.size === 0;
  }

  async addBlock(hash: string, bytes: Uint8Array): Promise<void> {
    const { metrics, random, sizes } = this.#parts;
    const block = { hash, ...sealBlock(random, bytes) };
    if (this.#packBytes + block.sealed.length > sizes.packBytes) await this.endPack();
    this.#pack.push(block);
    this.#packBytes += block.sealed.length;
    this.sealedBytes += block.sealed.length;
    this.blocks.add(hash);
    metrics.count("keepers.block_bytes_sent", bytes.length);
  }

  async add(record: LogRecord): Promise<void> {
    for (const { hash, object, objectBytes } of "blocks" in record ? record.blocks : []) {
      this.blocks.add(hash);
      this.packs.set(object, objectBytes);
    }
    this.facts.push(factOf(record));
    writeRecord(this.#inline, record);
    if (this.#inline.length >= this.#parts.sizes.segmentBytes) await this.#endSegment();
  }

  /** Call it at most once. */
  addHistory(history: History): void {
    for (const { packs, segments } of history.sections) {
      for (const [id, bytes] of packs) this.packs.set(id, bytes);
      for (const [id, bytes] of segments) this.segments.set(id, bytes);
    }
    this.facts.push({ kind: "history", history });
    writeRecord(this.#history, { kind: "history", history });
  }

  /** Call it before adding the entries of these blocks, so that readers can fetch them at once. */
  async endPack(): Promise<void> {
    const pack = this.#pack;
    [this.#pack, this.#packBytes] = [[], 0];
    if (pack.length > 0) await this.add({ kind: "pack", blocks: await this.#upload(pack) });
  }

  /** Resolves with the commit's plaintext once the keeper has all objects. More can be added afterwards. */
  async finish(): Promise<Uint8Array> {
    await this.endPack();
    if (this.#inline.length > this.#parts.sizes.inlineBytes) await this.#endSegment();
    await Promise.all(this.#uploads.splice(0));
    const plain = concatBytes(
      this.#segmentRecords.view(),
      this.#inline.view(),
      this.#history.view(),
    );
    return concatBytes(plain, new Uint8Array(this.#paddingOf(plain.length)));
  }

  async #endSegment(): Promise<void> {
    const plain = this.#inline.finish();
    this.#inline = new BinaryWriter();
    const segment = { hash: idOf(plain), ...sealBlock(this.#parts.random, plain) };
    const blocks = await this.#upload([segment]);
    this.segments.set(blocks[0]!.object, blocks[0]!.objectBytes);
    writeRecord(this.#segmentRecords, { kind: "segment", blocks });
  }

  /** Resolves before the upload has ended, unless too many are under way. */
  async #upload(blocks: readonly HashedBlock[]): Promise<BlockRef[]> {
    const { metrics, random, remote } = this.#parts;
    const sealed = blocks.map((block) => block.sealed);
    const length = sealed.reduce((sum, each) => sum + each.length, 0);
    const bytes = Buffer.concat([...sealed, random.bytes(this.#paddingOf(length))]);
    const upload = remote.put(bytes, this.isCheckpoint);
    upload.catch(() => undefined); // It is awaited later, unless the round has failed by then.
    metrics.count("keepers.bytes_sent", bytes.length);
    if (this.#uploads.push(upload) >= keeperLimits.transfersAtOnce) await this.#uploads.shift();
    const place = { object: idOf(bytes), objectBytes: bytes.length };
    let end = 0;
    return blocks.map(({ hash, key, sealed: { length: size } }) => {
      end += size;
      return { hash, ...place, offset: end - size, length: size, key };
    });
  }

  #paddingOf(length: number): number {
    const { paddingBytes } = this.#parts.sizes;
    return (paddingBytes - (length % paddingBytes)) % paddingBytes;
  }
}
