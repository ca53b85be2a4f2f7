/**
 * Writes past the page cache, with `O_DIRECT`. A large download has to be flushed anyway, and filling the cache with it evicts what
 * other programs use. On a virtual machine, that took four times as long as the disk did.
 */
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { Semaphore } from "../../../../core/semaphore.ts";
import { errnoOf } from "../../../../host/files.ts";
import { transferLimits } from "../../transfer/limits.ts";

/** Offsets and lengths must be multiples of the disk's block size, and must not share a page with a cached write. */
const alignmentBytes = 64 * 1024;

export class UncachedWriter {
  readonly #turns = new Semaphore(1);
  #buffer: Uint8Array | undefined;
  /** Only Linux has the flag, and not every file system takes it. */
  #isSupported = "O_DIRECT" in constants;

  /** Resolves with false if the caller has to write the buffers in the usual way. They still need a flush. */
  async write(path: string, buffers: readonly Uint8Array[], at: number): Promise<boolean> {
    const length = buffers.reduce((sum, buffer) => sum + buffer.length, 0);
    const fits = length <= transferLimits.blockIntakeBatchBytes;
    if (!this.#isSupported || !fits || at % alignmentBytes !== 0 || length % alignmentBytes !== 0)
      return false;
    try {
      return (await this.#turns.run(() => this.#write(path, buffers, at))) === length;
    } catch (error) {
      if (errnoOf(error) !== "EINVAL") throw error;
      this.#isSupported = false;
      return false;
    }
  }

  async #write(path: string, buffers: readonly Uint8Array[], at: number): Promise<number> {
    const size = transferLimits.blockIntakeBatchBytes;
    // The memory must be aligned too, and V8 gives a resizable buffer pages of its own.
    this.#buffer ??= new Uint8Array(new ArrayBuffer(size, { maxByteLength: size }), 0, size);
    let length = 0;
    for (const buffer of buffers) {
      this.#buffer.set(buffer, length);
      length += buffer.length;
    }
    await using file = await open(
      path,
      constants.O_WRONLY | constants.O_NOFOLLOW | constants.O_DIRECT,
    );
    return (await file.write(this.#buffer, 0, length, at)).bytesWritten;
  }
}
