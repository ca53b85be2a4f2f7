/**
 * Stores blocks in groups. While one group is written the next one fills up; callers wait when both are full, so memory use
 * is constant. A failed write is reported to the next caller and by `end`.
 */
import { CID } from "multiformats/cid";
import { create as createDigest } from "multiformats/hashes/digest";
import type { HashResult, Hasher } from "../../../../core/ports.ts";
import { fileLimits } from "../limits.ts";
import { transferLimits } from "../../transfer/limits.ts";
import { blockCodecs, type Blocks, sha256Of } from "../../transfer/cid.ts";

type Block = { readonly cid: CID; readonly bytes: Uint8Array };

export class BlockWriter {
  readonly #blocks: Blocks;
  readonly #hasher: Hasher | undefined;
  #group: Block[] = [];
  #groupBytes = 0;
  #writing: Promise<void> = Promise.resolve();
  #isIdle = true;
  #failure: { readonly reason: unknown } | undefined;

  /** With a hasher, large blocks are hashed on another thread. */
  constructor(blocks: Blocks, hasher?: Hasher) {
    this.#blocks = blocks;
    this.#hasher = hasher;
  }

  /** Stores a raw block. Takes over the buffer: views of the caller may be empty afterwards. */
  async putRaw(content: Uint8Array): Promise<Block> {
    const { bytes, digest } = await this.#hashed(content);
    const cid = CID.createV1(blockCodecs.raw, createDigest(0x12, digest));
    await this.put(cid, bytes);
    return { cid, bytes };
  }

  async put(cid: CID, bytes: Uint8Array): Promise<CID> {
    this.#check();
    this.#group.push({ cid, bytes });
    this.#groupBytes += bytes.length;
    while (this.#isFull() && !this.#isIdle) await this.#writing;
    if (this.#isFull()) this.#begin();
    return cid;
  }

  /** Resolves when all blocks are on disk. */
  async end(): Promise<void> {
    await this.#writing;
    if (this.#group.length > 0) this.#begin();
    await this.#writing;
    this.#check();
    await this.#blocks.flush();
  }

  async #hashed(bytes: Uint8Array): Promise<HashResult> {
    const ownsBuffer = bytes.length === bytes.buffer.byteLength;
    if (
      this.#hasher !== undefined &&
      ownsBuffer &&
      bytes.length >= transferLimits.hashInThreadBytesMin
    )
      return this.#hasher.sha256(bytes);
    return { bytes, digest: sha256Of(bytes) };
  }

  #isFull(): boolean {
    const { blockBatchBytes, blockBatchBlocks } = fileLimits;
    return this.#groupBytes >= blockBatchBytes || this.#group.length >= blockBatchBlocks;
  }

  #begin(): void {
    const group = this.#group;
    this.#group = [];
    this.#groupBytes = 0;
    this.#isIdle = false;
    this.#writing = this.#blocks
      .putMany(group)
      .catch((reason: unknown) => {
        this.#failure ??= { reason };
      })
      .finally(() => {
        this.#isIdle = true;
      });
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure.reason;
  }
}
