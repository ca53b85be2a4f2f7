/**
 * Requests blocks from one peer: sends wants in frames and reads the answers, which arrive in the same order. The number of
 * pending wants grows with the answers and is limited to `blockWindowBytes`, so that few wait for a slow peer.
 */
import type { CID } from "multiformats/cid";
import { CoterieError } from "../../../core/errors.ts";
import type { BulkChannel, Clock } from "../../../core/ports.ts";
import type { BufferPool } from "./buffer-pool.ts";
import { transferLimits } from "./limits.ts";
import {
  type AnswerHeader,
  answerHeaderBytes,
  ByteReader,
  decodeAnswers,
  encodeWants,
  groupHeaderBytes,
  groupLength,
} from "./frames.ts";

export type PendingWant<W> = { readonly want: W; readonly askedAtMs: number };
export type BlockAnswer<W> = {
  readonly want: W;
  readonly header: AnswerHeader;
  readonly bytes: Uint8Array;
};

const timeoutCheckMs = 1_000;
/** Wants are sent when at least this share of the window is free. */
const requestShareMin = 1 / 4;
/** Assumed until the first block arrives. */
const initialBlockBytes = transferLimits.blockWindowBytes / transferLimits.blockWindowFirst;

export class PeerSession<W extends { readonly cid: CID }> {
  readonly channel: BulkChannel;
  readonly #clock: Clock;
  readonly #reader: ByteReader;
  readonly #pending: PendingWant<W>[] = [];
  /** Headers of the answers that follow in the current group. */
  readonly #headers: AnswerHeader[] = [];
  #window: number = transferLimits.blockWindowFirst;
  #meanBytes = initialBlockBytes;
  #cancelWatch: (() => void) | undefined;

  constructor(channel: BulkChannel, clock: Clock, buffers: BufferPool) {
    this.channel = channel;
    this.#clock = clock;
    this.#reader = new ByteReader(channel, clock, buffers);
    this.#watch();
  }

  /** Unanswered wants, the oldest first. */
  get pending(): readonly PendingWant<W>[] {
    return this.#pending;
  }

  /** How many more wants may be sent now; 0 while it would be few, since a frame for each block is expensive. */
  get freeWindow(): number {
    const byBytes = Math.max(2, Math.floor(transferLimits.blockWindowBytes / this.#meanBytes));
    const window = Math.min(this.#window, byBytes);
    const free = Math.max(0, window - this.#pending.length);
    return free >= window * requestShareMin ? free : 0;
  }

  async sendWants(wants: readonly W[]): Promise<void> {
    const askedAtMs = this.#clock.monotonicMs();
    for (const want of wants) this.#pending.push({ want, askedAtMs });
    for (let at = 0; at < wants.length; at += transferLimits.blockWantsPerFrameMax) {
      const part = wants.slice(at, at + transferLimits.blockWantsPerFrameMax);
      await this.channel.write(encodeWants(part.map(({ cid }) => cid)));
    }
  }

  /** The answer to the oldest want. Throws `UNREACHABLE`, `TIMEOUT` or `BAD_FORMAT`. */
  async nextAnswer(): Promise<BlockAnswer<W>> {
    const header = this.#headers.shift() ?? (await this.#nextGroup());
    const bytes = await this.#reader.take(header.size);
    const pending = this.#pending.shift();
    if (pending === undefined) throw new CoterieError("BAD_FORMAT", "an answer without a want");
    if (header.kind === "block") this.#grow(bytes.length);
    return { want: pending.want, header, bytes };
  }

  /** Aborts the channel and returns the unanswered wants. */
  abandon(reason: Error): W[] {
    this.#cancelWatch?.();
    this.channel.abort(reason);
    return this.#pending.splice(0).map(({ want }) => want);
  }

  /** Closes this side of the channel. The peer has `blockAnswerMs` to close its own. */
  async end(): Promise<void> {
    this.#cancelWatch?.();
    const late = new CoterieError("TIMEOUT", "the peer does not close the channel");
    const cancel = this.#clock.after(transferLimits.blockAnswerMs, () => this.channel.abort(late));
    this.channel.onClose(cancel);
    await this.channel.end();
  }

  async #nextGroup(): Promise<AnswerHeader> {
    const header = await this.#reader.take(groupHeaderBytes);
    const count = groupLength(header, this.#pending.length);
    const [first, ...others] = decodeAnswers(await this.#reader.take(count * answerHeaderBytes));
    for (const other of others) this.#headers.push(other);
    return first!;
  }

  #grow(bytes: number): void {
    this.#window = Math.min(this.#window + 1, transferLimits.blockWindowMax);
    this.#meanBytes += (bytes + 1 - this.#meanBytes) / 8;
  }

  #watch(): void {
    this.#cancelWatch = this.#clock.after(timeoutCheckMs, () => {
      if (this.#pending.length > 0 && this.#reader.waitedMs > transferLimits.blockAnswerMs) {
        this.channel.abort(new CoterieError("TIMEOUT", "the peer does not answer"));
      } else {
        this.#watch();
      }
    });
  }
}
