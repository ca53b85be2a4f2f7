/**
 * Streams of frames over libp2p streams (the port `FrameChannel`). A frame is its length as a minimal unsigned LEB128 and
 * its bytes. The length is checked before memory is allocated, so a peer cannot use more memory than the bytes it sends.
 *
 * libp2p 3 pushes data as `message` events. The stream is paused while more than `syncReadAheadBytesMax` bytes wait for the
 * reader; yamux then stops its window updates, and at most one more window arrives. `lpStream` of `@libp2p/utils` does not
 * pause, and aborts the stream of a slow reader.
 */
import type { Stream, StreamCloseEvent, StreamMessageEvent } from "@libp2p/interface";
import { badFormat, concatBytes } from "../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Clock, FrameChannel, Metrics, PeerId } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";
import { appendChunk } from "./byte-queue.ts";

const emptyBytes = new Uint8Array(0);

/** Time for the peer to close its side after we have closed ours. */
const closeTimeoutMs = 5_000;

export type StreamChannelDeps = { readonly clock: Clock; readonly metrics: Metrics };

export class StreamChannel implements FrameChannel {
  readonly peer: PeerId;
  readonly frames: AsyncIterable<Uint8Array>;
  readonly #stream: Stream;
  readonly #deps: StreamChannelDeps;
  readonly #flow: StreamFlowControl;
  readonly #parser = new FrameParser(limits.syncFrameBytesMax);
  #received = 0;
  #sent = 0;
  #peerClosed = false;
  #ended = false;
  #failure: CoterieError | undefined;
  #wake: (() => void) | undefined;

  constructor(stream: Stream, peer: PeerId, deps: StreamChannelDeps) {
    this.#stream = stream;
    this.#flow = new StreamFlowControl(
      stream,
      () => this.#parser.pendingBytes <= netLimits.syncReadAheadBytesMax,
    );
    this.#deps = deps;
    this.peer = peer;
    this.frames = this.#read();
    stream.addEventListener("remoteCloseWrite", () => (this.#peerClosed = true));
    stream.addEventListener("end", () => this.#end());
    stream.addEventListener("close", (event) => this.#closed(event));
    stream.addEventListener("message", (event) => this.#receive(event));
    this.#catchUp();
  }

  get bytesIn(): number {
    return this.#received;
  }

  get bytesOut(): number {
    return this.#sent;
  }

  async send(frame: Uint8Array): Promise<void> {
    if (frame.length > limits.syncFrameBytesMax) {
      throw new CoterieError("TOO_LARGE", `a frame has at most ${limits.syncFrameBytesMax} bytes`);
    }
    if (this.#failure !== undefined) throw this.#failure;
    const bytes = concatBytes(encodeFrameLength(frame.length), frame);
    let hasRoom: boolean;
    try {
      hasRoom = this.#stream.send(bytes);
    } catch (error) {
      throw this.#failure ?? streamLostError(toCoterieError(error).message);
    }
    this.#sent += bytes.length;
    if (hasRoom) return;
    await this.#flow.drained();
    if (this.#failure !== undefined) throw this.#failure;
  }

  async close(): Promise<void> {
    if (this.#failure !== undefined) return;
    // the abort also ends the wait below
    const cancel = this.#deps.clock.after(closeTimeoutMs, () =>
      this.#stream.abort(streamLostError("the peer did not close")),
    );
    this.#stream.addEventListener("close", cancel);
    try {
      await this.#stream.close();
    } catch (error) {
      this.abort(toCoterieError(error));
    }
  }

  abort(reason: Error): void {
    this.#fail(toCoterieError(reason));
    this.#stream.abort(reason);
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const frame = this.#failure === undefined ? this.#parse() : undefined;
      this.#flow.regulate();
      if (frame !== undefined) {
        yield frame;
      } else if (this.#failure !== undefined) {
        throw this.#failure;
      } else if (this.#ended) {
        return;
      } else {
        await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    }
  }

  /** Returns the next frame. A malformed one aborts the channel. */
  #parse(): Uint8Array | undefined {
    try {
      const frame = this.#parser.next();
      if (frame === undefined && this.#ended && this.#parser.pendingBytes > 0) {
        badFormat("the last frame is truncated");
      }
      return frame;
    } catch (error) {
      this.#deps.metrics.count("sync.bad_frames");
      this.abort(toCoterieError(error));
      return undefined;
    }
  }

  #receive(event: StreamMessageEvent): void {
    if (this.#failure !== undefined) return;
    // not a Buffer, whose slice() does not copy
    const data = event.data.subarray();
    this.#received += data.length;
    this.#parser.push(new Uint8Array(data.buffer, data.byteOffset, data.length));
    this.#flow.regulate();
    this.#wakeReader();
  }

  /** Handles events from before the listeners were added. */
  #catchUp(): void {
    const { status, remoteWriteStatus, readableEnded } = this.#stream;
    if (status !== "open") {
      this.#fail(streamLostError("the peer closed it immediately"));
      return;
    }
    this.#peerClosed = remoteWriteStatus === "closed";
    this.#ended = this.#peerClosed && readableEnded;
  }

  #end(): void {
    if (!this.#peerClosed) return; // the stream failed, and `close` has the reason
    this.#ended = true;
    this.#wakeReader();
  }

  #closed(event: StreamCloseEvent): void {
    if (event.error !== undefined) {
      this.#fail(streamLostError(event.error.message));
    } else if (!this.#peerClosed) {
      this.#fail(streamLostError("the connection closed"));
    }
  }

  #fail(failure: CoterieError): void {
    this.#failure ??= failure;
    this.#wakeReader();
  }

  #wakeReader(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}

function streamLostError(reason: string): CoterieError {
  return new CoterieError("UNREACHABLE", `the stream to the peer was lost: ${reason}`);
}

/** Back-pressure for a libp2p stream, in both directions. */
export class StreamFlowControl {
  readonly #stream: Stream;
  readonly #hasRoom: () => boolean;

  /** `hasRoom` returns whether the reader can accept more. */
  constructor(stream: Stream, hasRoom: () => boolean) {
    this.#stream = stream;
    this.#hasRoom = hasRoom;
  }

  /** Pauses or resumes the stream. */
  regulate(): void {
    const { readStatus } = this.#stream;
    if (readStatus === "paused" && this.#hasRoom()) this.#stream.resume();
    if (readStatus === "readable" && !this.#hasRoom()) this.#stream.pause();
  }

  /** Waits until the transport accepts more data, or the stream closes. */
  async drained(): Promise<void> {
    try {
      while (this.#stream.writableNeedsDrain) await this.#stream.onDrain();
    } catch {
      // The stream's `close` event gives its owner the reason.
    }
  }
}

export class FrameParser {
  readonly #frameBytesMax: number;
  readonly #lengthBytesMax: number;
  readonly #chunks: Uint8Array[] = [];
  #pendingBytes = 0;
  /** With fewer bytes there is no next frame. */
  #wantedBytes = 1;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
    this.#lengthBytesMax = encodeFrameLength(frameBytesMax).length;
  }

  /** The number of bytes that `next` has not returned yet. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  push(bytes: Uint8Array): void {
    this.#pendingBytes += bytes.length;
    appendChunk(this.#chunks, bytes);
  }

  /** Returns the next frame, or undefined if it is not complete. Throws `BAD_FORMAT`. */
  next(): Uint8Array | undefined {
    while (this.#pendingBytes >= this.#wantedBytes) {
      const buffer = this.#joined(this.#wantedBytes);
      const header = this.#readLength(buffer);
      const end = header === undefined ? buffer.length + 1 : header.size + header.length;
      if (header === undefined || buffer.length < end) {
        this.#wantedBytes = end;
        continue;
      }
      if (buffer.length > end) this.#chunks[0] = buffer.subarray(end);
      else this.#chunks.shift();
      this.#pendingBytes -= end;
      this.#wantedBytes = 1;
      return buffer.subarray(header.size, end);
    }
    return undefined;
  }

  /** Returns the first chunk, after all are joined if it has fewer bytes than that. */
  #joined(bytesMin: number): Uint8Array {
    const [first = emptyBytes] = this.#chunks;
    if (first.length >= bytesMin) return first;
    const all = concatBytes(...this.#chunks);
    this.#chunks.splice(0, Infinity, all);
    return all;
  }

  #readLength(buffer: Uint8Array): { size: number; length: number } | undefined {
    let length = 0;
    for (let size = 1; size <= this.#lengthBytesMax; size++) {
      const byte = buffer[size - 1];
      if (byte === undefined) return undefined;
      length += (byte & 0x7f) * 2 ** (7 * (size - 1));
      if (byte >= 0x80) continue;
      if (byte === 0 && size > 1) badFormat("a frame's length is not in its shortest form");
      if (length > this.#frameBytesMax) {
        badFormat(`a frame of ${length} bytes is over the limit of ${this.#frameBytesMax}`);
      }
      return { size, length };
    }
    return badFormat(`a frame is over the limit of ${this.#frameBytesMax} bytes`);
  }
}

export function encodeFrameLength(length: number): Uint8Array {
  const bytes: number[] = [];
  let rest = length;
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  return Uint8Array.from([...bytes, rest]);
}
