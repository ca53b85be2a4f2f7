/**
 * Messages on one channel, in one direction at a time. They obey the rate limits of files, and fail only when nothing moves.
 *
 * A sender cannot see a slow link drain its buffers, so the receiver of a message sends *keep-alives* while it makes progress.
 */
import { BinaryReader, BinaryWriter, concatBytes } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { BulkChannel, Clock, RateLimiter } from "../../../core/ports.ts";
import { ByteReader } from "../transfer/frames.ts";
import type { RateLimiters } from "../transfer/transfer.ts";
import { keeperLimits } from "./limits.ts";

const lengthBytes = 4;
const keepAlive = new Uint8Array(lengthBytes);
/** The peer hears nothing while a slice waits for the rate limit, so slices are small. */
const sliceBytes = 64 * 1024;
const checksPerStall = 4;

export type LinkDeps = { readonly clock: Clock; readonly rateLimiters: RateLimiters };

export class Link {
  readonly channel: BulkChannel;
  /** Aborts when the channel has closed. */
  readonly signal: AbortSignal;
  readonly #deps: LinkDeps;
  readonly #reader: ByteReader;
  #isReceiving = false;
  #isThrottled = false;
  #cancelCheck: () => void = () => undefined;

  constructor(deps: LinkDeps, channel: BulkChannel) {
    const closed = new AbortController();
    this.#deps = deps;
    this.channel = channel;
    this.signal = closed.signal;
    this.#reader = new ByteReader(channel, deps.clock);
    this.#watch(0);
    channel.onClose(() => {
      this.#cancelCheck();
      closed.abort(new CoterieError("UNREACHABLE", "the connection was lost"));
    });
  }

  /** The message must not be empty. */
  async send(message: Uint8Array): Promise<void> {
    const length = new BinaryWriter().u32(message.length).finish();
    for (let at = 0; at < message.length; at += sliceBytes) {
      const slice = message.subarray(at, at + sliceBytes);
      await this.#spend(this.#deps.rateLimiters.upload, slice.length);
      await this.channel.write(at === 0 ? concatBytes(length, slice) : slice);
    }
  }

  /** Resolves with the length of the next message, or with undefined if the peer has ended the channel instead. */
  async nextLength(): Promise<number | undefined> {
    for (let bytes; (bytes = await this.#reader.takeUnlessEnded(lengthBytes));) {
      const length = new BinaryReader(bytes).u32();
      if (length > 0) return length;
    }
    return undefined;
  }

  /** Reads the message that `nextLength` has announced. Its memory grows only as bytes arrive. */
  async receive(length: number, bytesMax: number): Promise<Uint8Array> {
    if (length > bytesMax) throw new CoterieError("TOO_LARGE", "the message is too large");
    const slices: Uint8Array[] = [];
    this.#isReceiving = true;
    for (let left = length; left > 0; left -= sliceBytes) {
      const slice = await this.#reader.take(Math.min(left, sliceBytes));
      slices.push(slice);
      await this.#spend(this.#deps.rateLimiters.download, slice.length);
    }
    this.#isReceiving = false;
    return concatBytes(...slices);
  }

  async #spend(limiter: RateLimiter, bytes: number): Promise<void> {
    this.#isThrottled = true;
    await limiter.spend(this.channel.peer, bytes, this.signal);
    this.#isThrottled = false;
  }

  #watch(quietChecks: number): void {
    const { channel } = this;
    const movedBytes = channel.bytesIn + channel.bytesOut;
    this.#cancelCheck = this.#deps.clock.after(keeperLimits.stalledMs / checksPerStall, () => {
      const isAlive = this.#isThrottled || channel.bytesIn + channel.bytesOut !== movedBytes;
      if (!isAlive && quietChecks + 1 === checksPerStall)
        return channel.abort(new CoterieError("TIMEOUT", "no answer in time"));
      // A failed write also fails the read.
      if (isAlive && this.#isReceiving) channel.write(keepAlive).catch(() => undefined);
      if (!this.signal.aborted) this.#watch(isAlive ? 0 : quietChecks + 1);
    });
  }
}
