/**
 * A queue of received bytes with one reader and back-pressure. `setFlowing(false)` is called when more than
 * `bulkReadAheadBytesMax` wait, and `setFlowing(true)` when there is space again. Bytes that were already on their way are
 * still accepted.
 */
import { concatBytes } from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import { netLimits } from "../limits.ts";

const joinedBytesMax = 512;

/** Adds a chunk, and joins small ones: a peer that sends single bytes would otherwise cost a hundred times their memory and time. */
export function appendChunk(chunks: Uint8Array[], chunk: Uint8Array): void {
  const last = chunks.at(-1);
  if (last === undefined || last.length + chunk.length > joinedBytesMax) chunks.push(chunk);
  else chunks[chunks.length - 1] = concatBytes(last, chunk);
}

/** A buffer that the reader waits to have filled. */
type Target = { readonly bytes: Uint8Array; filled: number; readonly onBytes: () => void };

export class ByteQueue implements AsyncIterable<Uint8Array> {
  readonly #setFlowing: (flowing: boolean) => void;
  readonly #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #flowing = true;
  #ended = false;
  #failure: CoterieError | undefined;
  #wake: (() => void) | undefined;
  #target: Target | undefined;
  #received = 0;

  constructor(setFlowing: (flowing: boolean) => void) {
    this.#setFlowing = setFlowing;
  }

  get received(): number {
    return this.#received;
  }

  /** The number of bytes that the reader has taken. */
  get read(): number {
    return this.#received - this.#waitingBytes;
  }

  get failure(): CoterieError | undefined {
    return this.#failure;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0 || this.#ended || this.#failure !== undefined) return;
    this.#received += bytes.length;
    appendChunk(this.#waiting, bytes);
    this.#waitingBytes += bytes.length;
    this.#regulate();
    this.#wakeReader();
  }

  /** As `push`, for bytes that the caller overwrites afterwards. */
  pushBorrowed(bytes: Uint8Array): void {
    if (this.#ended || this.#failure !== undefined) return;
    const target = this.#waiting.length === 0 ? this.#target : undefined;
    const copied = target === undefined ? 0 : copyTo(target, bytes);
    this.#received += copied;
    if (copied < bytes.length) this.push(new Uint8Array(bytes.subarray(copied)));
    else if (target !== undefined && isFull(target)) this.#wakeReader();
  }

  end(): void {
    this.#ended = true;
    this.#wakeReader();
  }

  /** Discards the waiting bytes; the reader gets this error. */
  fail(failure: CoterieError): void {
    this.#failure ??= failure;
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
    this.#wakeReader();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    while (this.#waiting.length > 0 || (await this.#available())) yield this.#shift();
  }

  /** Takes exactly `length` bytes. Throws `UNREACHABLE` if the stream ends first. */
  async take(length: number): Promise<Uint8Array> {
    const taken = new Uint8Array(length);
    await this.readInto(taken);
    return taken;
  }

  /** As `take`, into a buffer. Borrowed bytes go straight there, and wake the reader only once. */
  async readInto(bytes: Uint8Array, onBytes: () => void = () => undefined): Promise<void> {
    const target: Target = { bytes, filled: 0, onBytes };
    this.#target = target;
    try {
      while (!isFull(target)) {
        if (this.#failure !== undefined) throw this.#failure;
        if (this.#waiting.length > 0) {
          const chunk = this.#shift();
          const copied = copyTo(target, chunk);
          if (copied < chunk.length) this.#unshift(chunk.subarray(copied));
        } else if (this.#ended) {
          throw new CoterieError("UNREACHABLE", "the stream ended early");
        } else {
          await this.#changed();
        }
      }
    } finally {
      this.#target = undefined;
    }
  }

  /** Waits for bytes; returns false at the end. */
  async #available(): Promise<boolean> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      if (this.#waiting.length > 0) return true;
      if (this.#ended) return false;
      await this.#changed();
    }
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }

  #shift(): Uint8Array {
    const bytes = this.#waiting.shift()!;
    this.#waitingBytes -= bytes.length;
    this.#regulate();
    return bytes;
  }

  #unshift(bytes: Uint8Array): void {
    this.#waiting.unshift(bytes);
    this.#waitingBytes += bytes.length;
    this.#regulate();
  }

  #regulate(): void {
    const flowing = this.#waitingBytes <= netLimits.bulkReadAheadBytesMax;
    if (flowing === this.#flowing) return;
    this.#flowing = flowing;
    this.#setFlowing(flowing);
  }

  #wakeReader(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}

function isFull({ bytes, filled }: Target): boolean {
  return filled === bytes.length;
}

/** Returns the number of bytes that the target had room for. */
function copyTo(target: Target, chunk: Uint8Array): number {
  const room = target.bytes.length - target.filled;
  const part = chunk.length > room ? chunk.subarray(0, room) : chunk;
  target.bytes.set(part, target.filled);
  target.filled += part.length;
  target.onBytes();
  return part.length;
}
