/**
 * The frames of a call channel, which `GET /v1/calls` opens with `Upgrade: coterie-calls/1`. A frame has three 32-bit big-endian
 * numbers (id, length of the head, length of the body), then its head in UTF-8, then its body.
 *
 * | From | Head | Body | Meaning |
 * |---|---|---|---|
 * | Client | A `CallHead` | The request's | A call. Each has a higher id than the one before |
 * | Client | Empty | | Cancels the call, which is still answered |
 * | Daemon | Empty | JSON | The call's result. Answers come in any order |
 * | Daemon | `error` | JSON, as over HTTP | The call's error |
 * | Daemon | `http` | | The call was not started, since its route streams |
 * | Daemon | `last` | | The daemon will start no call with a higher id |
 *
 * The daemon acts on no incomplete frame.
 */
import type { Socket } from "node:net";
import { apiLimits } from "../limits.ts";

export const callsPath = "/v1/calls";
export const callsProtocol = "coterie-calls/1";

export type CallHead = [method: string, target: string, type: string | null, accept: string | null];
export type AnswerHead = "" | "error" | "http" | "last";

export type Frame = { readonly id: number; readonly head: string; readonly body: Buffer };

const prefixBytes = 12;
export const frameIdMax = 2 ** 32 - 1;
/** Node's limit for the head of an HTTP request. */
export const callHeadBytesMax = 16 * 1024;
export const callBytesMax = prefixBytes + callHeadBytesMax + apiLimits.requestBodyBytesMax;

export function encodeFrame(id: number, head: string, body: Uint8Array | string = ""): Buffer {
  const headBytes = Buffer.byteLength(head);
  const bodyBytes = Buffer.byteLength(body);
  const frame = Buffer.allocUnsafe(prefixBytes + headBytes + bodyBytes);
  setFrameId(frame, id);
  frame.writeUInt32BE(headBytes, 4);
  frame.writeUInt32BE(bodyBytes, 8);
  frame.write(head, prefixBytes);
  if (typeof body === "string") frame.write(body, prefixBytes + headBytes);
  else frame.set(body, prefixBytes + headBytes);
  return frame;
}

export function setFrameId(frame: Buffer, id: number): void {
  frame.writeUInt32BE(id, 0);
}

/** Sends the frames in one system call. */
export function writeFrames(socket: Socket, frames: readonly Buffer[]): void {
  socket.cork();
  for (const frame of frames) socket.write(frame);
  socket.uncork();
}

export type FrameListener = {
  /** Called for a frame that takes further chunks to arrive, with its size. */
  onBegun(id: number, bytes: number): void;
  /** The body may be a view into a chunk. */
  onFrame(frame: Frame): void;
};

export class FrameReader {
  readonly #listener: FrameListener;
  /** What has arrived of the current frame; undefined if that is being skipped. */
  #pieces: Buffer[] | undefined = [];
  #missingBytes = 0;
  /** The start of a frame whose size is not known yet. */
  #rest: Buffer | undefined;

  constructor(listener: FrameListener) {
    this.#listener = listener;
  }

  get isBetweenFrames(): boolean {
    return this.#missingBytes === 0 && this.#rest === undefined;
  }

  /** Drops the frame that has begun. */
  skip(): void {
    this.#pieces = undefined;
  }

  push(chunk: Buffer): void {
    const bytes = this.#rest === undefined ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = this.#missingBytes > 0 ? this.#continueFrame(bytes) : 0;
    while (bytes.length - at >= prefixBytes) {
      const size = prefixBytes + bytes.readUInt32BE(at + 4) + bytes.readUInt32BE(at + 8);
      if (at + size <= bytes.length) this.#emit(bytes, at, at + size);
      else {
        this.#pieces = [bytes.subarray(at)];
        this.#missingBytes = at + size - bytes.length;
        this.#listener.onBegun(bytes.readUInt32BE(at), size);
      }
      at += size;
    }
    this.#rest = at < bytes.length ? bytes.subarray(at) : undefined;
  }

  /** Returns how many of the bytes belong to the frame that has begun. */
  #continueFrame(bytes: Buffer): number {
    const taken = Math.min(this.#missingBytes, bytes.length);
    this.#pieces?.push(bytes.subarray(0, taken));
    this.#missingBytes -= taken;
    if (this.#missingBytes === 0 && this.#pieces !== undefined) {
      const frame = Buffer.concat(this.#pieces.splice(0));
      this.#emit(frame, 0, frame.length);
    }
    return taken;
  }

  #emit(bytes: Buffer, from: number, to: number): void {
    const bodyFrom = from + prefixBytes + bytes.readUInt32BE(from + 4);
    this.#listener.onFrame({
      id: bytes.readUInt32BE(from),
      head: bytes.toString("utf8", from + prefixBytes, bodyFrom),
      body: bytes.subarray(bodyFrom, to),
    });
  }
}
