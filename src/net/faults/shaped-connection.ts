/**
 * Delays, slows, stalls or resets what one connection receives. As in TCP, bytes are late but never lost or reordered. Bytes that are held back
 * stay in the socket buffers, which the sender notices as it would in a real network: at most `capacityOf` the link and
 * one read are buffered here.
 */
import type { Clock, Random } from "../../core/ports.ts";
import { interceptReads, type Reads } from "../libp2p/patches/intercept-reads.ts";
import { netLimits } from "../limits.ts";
import type { LinkShape } from "../types.ts";

/** The members that shaping needs; sockets of the bulk transport have them too. */
export type Shapeable = Reads & {
  abort(error: Error): void;
  addEventListener(type: "close", handler: () => void): void;
};

export type ShapedConnectionDeps = { readonly clock: Clock; readonly random: Random };

/** Chunks are delivered in order, even if jitter makes a later one due first. */
type DelayedChunk = { readonly data: Uint8Array; dueMs: number };

/** Reads of a slow link are split, so that their first bytes arrive before the last. */
const chunkBytes = 4 * 1024;
const resetCheckMs = 1_000;
/** When a sender repeats what was lost. It waits twice as long each time, and gives up at last (RFC 6298; Linux has these times). */
const retransmissionMs = 200;
const retransmissionsMax = 15;

/** A link holds its buffer and the bytes in flight. Without those, latency would limit the rate. */
function capacityOf({
  latencyMs = 0,
  jitterMs = 0,
  bitsPerSecond = Infinity,
}: LinkShape = {}): number {
  const delayMs = latencyMs + jitterMs;
  const inFlight = delayMs === 0 ? 0 : (bitsPerSecond * delayMs) / 8_000;
  return netLimits.linkBufferBytesMax + Math.min(inFlight, netLimits.linkInFlightBytesMax);
}

export class ShapedConnection {
  readonly #raw: Reads;
  readonly #connection: Shapeable;
  readonly #deps: ShapedConnectionDeps;
  readonly #queue: DelayedChunk[] = [];
  #shape: LinkShape | undefined;
  #queuedBytes = 0;
  /** When the simulated line has transmitted everything read so far. */
  #lineFreeMs = 0;
  #readerPaused = false;
  #held = false;
  #ended = false;
  #end: (() => void) | undefined;
  #cancelDelivery: (() => void) | undefined;
  #cancelReset: (() => void) | undefined;

  /** Intercepts what the connection reads until it closes. */
  constructor(connection: Shapeable, deps: ShapedConnectionDeps) {
    this.#connection = connection;
    this.#deps = deps;
    this.#raw = interceptReads(connection, {
      onData: (data) => this.#read(data),
      onTransportClosed: (error) => this.#close(error),
      sendPause: () => this.#setReaderPaused(true),
      sendResume: () => this.#setReaderPaused(false),
    });
    connection.addEventListener("close", () => this.#forget());
  }

  /** Undefined ends the shaping and delivers all waiting bytes. */
  setShape(shape: LinkShape | undefined): void {
    if (this.#ended) return;
    this.#shape = shape;
    if (shape === undefined) for (const chunk of this.#queue) chunk.dueMs = 0;
    this.#cancelReset?.();
    this.#cancelReset = undefined;
    if ((shape?.resetPerSecond ?? 0) > 0) this.#awaitReset();
    this.#deliver();
  }

  #read(data: Uint8Array): void {
    if (this.#shape === undefined && this.#queue.length === 0) {
      this.#raw.onData(data);
      return;
    }
    const { latencyMs = 0, jitterMs = 0, bitsPerSecond } = this.#shape ?? {};
    const { clock, random } = this.#deps;
    const step = bitsPerSecond === undefined ? data.byteLength : chunkBytes;
    for (let at = 0; at < data.byteLength; at += step) {
      // A relayed connection delivers lists of arrays, which throw for an index past their end.
      const chunk = data.subarray(at, Math.min(at + step, data.byteLength));
      this.#lineFreeMs = Math.max(this.#lineFreeMs, clock.monotonicMs());
      if (bitsPerSecond !== undefined) {
        this.#lineFreeMs += (chunk.byteLength * 8 * 1_000) / bitsPerSecond;
      }
      const delayMs = Math.max(0, latencyMs + jitterMs * (2 * random.float() - 1));
      const dueMs = this.#lineFreeMs + delayMs + this.#retransmissionsMs();
      this.#queue.push({ data: chunk, dueMs });
      this.#queuedBytes += chunk.byteLength;
    }
    this.#deliver();
  }

  #retransmissionsMs(): number {
    const { loss = 0 } = this.#shape ?? {};
    let losses = 0;
    while (losses < retransmissionsMax && this.#deps.random.float() < loss) losses++;
    return retransmissionMs * (2 ** losses - 1);
  }

  #setReaderPaused(paused: boolean): void {
    this.#readerPaused = paused;
    this.#deliver();
  }

  #close(error: Error | undefined): void {
    if (error === undefined && this.#queue.length > 0 && !this.#ended) {
      this.#end = () => this.#raw.onTransportClosed();
      return;
    }
    this.#raw.onTransportClosed(error);
  }

  /** Delivers the chunks that are due, then sets the timer for the next one, pauses or resumes the socket, or ends it. */
  #deliver(): void {
    while (this.#isDue()) {
      const { data } = this.#queue.shift()!;
      this.#queuedBytes -= data.byteLength;
      this.#raw.onData(data);
    }
    this.#awaitNext();
    this.#setHeld(this.#isStopped() || this.#queuedBytes >= capacityOf(this.#shape));
    if (this.#queue.length > 0) return;
    const end = this.#end;
    this.#end = undefined;
    end?.();
  }

  #awaitNext(): void {
    this.#cancelDelivery?.();
    this.#cancelDelivery = undefined;
    const [next] = this.#queue;
    if (next === undefined || this.#isStopped()) return;
    const { clock } = this.#deps;
    const waitMs = next.dueMs - clock.monotonicMs();
    this.#cancelDelivery = clock.after(waitMs, () => this.#deliver());
  }

  #isStopped(): boolean {
    return this.#ended || this.#readerPaused || this.#shape?.stall === true;
  }

  #isDue(): boolean {
    const [next] = this.#queue;
    if (next === undefined || this.#isStopped()) return false;
    return next.dueMs <= this.#deps.clock.monotonicMs();
  }

  #setHeld(held: boolean): void {
    if (held === this.#held || this.#ended) return;
    this.#held = held;
    if (held) this.#raw.sendPause();
    else this.#raw.sendResume();
  }

  #awaitReset(): void {
    const { clock, random } = this.#deps;
    this.#cancelReset = clock.after(resetCheckMs, () => {
      if (random.float() >= (this.#shape?.resetPerSecond ?? 0)) this.#awaitReset();
      else this.#connection.abort(new Error("reset by a fault"));
    });
  }

  #forget(): void {
    this.#ended = true;
    this.#cancelDelivery?.();
    this.#cancelReset?.();
    this.#queue.length = 0;
    this.#queuedBytes = 0;
    this.#end = undefined;
  }
}
