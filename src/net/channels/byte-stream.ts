/**
 * The byte streams that carry bulk channels: a TLS socket or a libp2p stream behind one interface.
 *
 * Aborting a TLS socket resets its TCP connection, so that the peer can tell an abort from an end. The reverse does not
 * hold: Node does not report whether TLS ended properly, so a peer whose process dies may look as if it had ended its
 * side. Protocols on a channel must therefore mark their own end.
 */
import type { TLSSocket } from "node:tls";
import type { Stream } from "@libp2p/interface";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { BulkChannel, PeerId } from "../../core/ports.ts";
import { ByteQueue } from "./byte-queue.ts";
import type { Shapeable } from "../faults/shaped-connection.ts";
import { releaseWindow, useBulkWindow } from "../libp2p/patches/window-updates.ts";
import { StreamFlowControl } from "./frame-stream.ts";

export interface ByteStream {
  readonly queue: ByteQueue;
  readonly sent: number;
  /** As in `BulkChannel`. */
  write(bytes: Uint8Array): Promise<void>;
  end(): Promise<void>;
  abort(reason: Error): void;
  onClose(handler: () => void): void;
}

function channelLostError(reason: string): CoterieError {
  return new CoterieError("UNREACHABLE", `the channel to the peer was lost: ${reason}`);
}

/** Calls each handler once: on `run`, or immediately if that has happened. */
class CloseHandlers {
  #handlers: (() => void)[] | undefined = [];

  get isDone(): boolean {
    return this.#handlers === undefined;
  }

  add(handler: () => void): void {
    if (this.#handlers === undefined) handler();
    else this.#handlers.push(handler);
  }

  run(): void {
    const handlers = this.#handlers ?? [];
    this.#handlers = undefined;
    for (const handler of handlers) handler();
  }
}

export type BulkChannelInfo = {
  readonly peer: PeerId;
  readonly purpose: string;
  readonly transport: BulkChannel["transport"];
};

/** The counters of the channel do not include the handshake. If that is not finished, `accepted` is its end. */
export function createBulkChannel(
  bytes: ByteStream,
  info: BulkChannelInfo,
  accepted?: Promise<unknown>,
): BulkChannel {
  const { queue } = bytes;
  const counters = new ChannelCounters(bytes);
  const begun = accepted?.then(
    () => counters.restartReceived(),
    (error: unknown) => queue.fail(toCoterieError(error)),
  );
  const rest: Omit<BulkChannel, "bytesIn" | "bytesOut" | keyof BulkChannelInfo> = {
    chunks: begun === undefined ? queue : chunksAfter(begun, queue),
    write: (chunk) => bytes.write(chunk),
    // libp2p resets a stream that is half-closed before it has negotiated the protocol
    end: () => (begun === undefined ? bytes.end() : begun.then(() => bytes.end())),
    abort: (reason) => bytes.abort(reason),
    onClose: (handler) => bytes.onClose(handler),
    ...(begun === undefined && { fill: queue.readInto.bind(queue) }),
  };
  return Object.assign(counters, info, rest);
}

/** Getters in an object literal would keep each closed channel alive until a full collection. */
class ChannelCounters {
  readonly #bytes: ByteStream;
  readonly #sentBefore: number;
  #receivedBefore: number;

  constructor(bytes: ByteStream) {
    this.#bytes = bytes;
    this.#sentBefore = bytes.sent;
    this.#receivedBefore = bytes.queue.read;
  }

  get bytesIn(): number {
    return this.#bytes.queue.received - this.#receivedBefore;
  }

  get bytesOut(): number {
    return this.#bytes.sent - this.#sentBefore;
  }

  restartReceived(): void {
    this.#receivedBefore = this.#bytes.queue.read;
  }
}

async function* chunksAfter(begun: Promise<void>, queue: ByteQueue): AsyncGenerator<Uint8Array> {
  await begun;
  yield* queue;
}

/** A writer waits while the socket buffers more than this, which keeps the kernel busy. */
const writeAheadBytes = 1024 * 1024;

export class SocketByteStream implements ByteStream {
  readonly queue: ByteQueue;
  /** The hooks for injected faults. */
  readonly shapeable: Shapeable;
  readonly #socket: TLSSocket;
  readonly #reset: () => void;
  readonly #push = (bytes: Uint8Array): void => this.queue.push(bytes);
  readonly #closing = new CloseHandlers();
  readonly #waiting: (() => void)[] = [];
  #sent = 0;
  #readDone = false;
  #writeDone = false;

  /** `reset` resets the TCP connection that carries the socket. */
  constructor(socket: TLSSocket, reset: () => void) {
    this.#socket = socket;
    this.#reset = reset;
    const shapeable: Shapeable = {
      onData: this.#push,
      onTransportClosed: (error) => this.#readEnded(error),
      sendPause: () => void socket.pause(),
      sendResume: () => void socket.resume(),
      abort: (error) => this.abort(error),
      addEventListener: (_close, handler) => this.onClose(handler),
    };
    this.shapeable = shapeable;
    this.queue = new ByteQueue((flowing) => {
      if (flowing) shapeable.sendResume();
      else shapeable.sendPause();
    });
    socket.setNoDelay(true);
    socket.on("data", (data: Buffer) =>
      shapeable.onData(new Uint8Array(data.buffer, data.byteOffset, data.length)),
    );
    socket.on("end", () => shapeable.onTransportClosed());
    socket.on("error", (error) => shapeable.onTransportClosed(error));
    socket.on("close", () => this.#closed());
    socket.on("drain", () => this.#wakeWriters());
  }

  get sent(): number {
    return this.#sent;
  }

  /** Takes what a socket with `onread` has read into its reused buffer. */
  receiveBorrowed(bytes: Uint8Array): void {
    // A shaper that intercepts reads may keep them for later.
    if (this.shapeable.onData === this.#push) this.queue.pushBorrowed(bytes);
    else this.shapeable.onData(new Uint8Array(bytes));
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#check();
    this.#sent += bytes.length;
    if (this.#socket.write(bytes) || this.#socket.writableLength <= writeAheadBytes) return;
    await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#check();
  }

  async end(): Promise<void> {
    if (this.#socket.destroyed || this.#socket.writableEnded) return;
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve);
      this.#socket.end(() => {
        this.#writeDone = true;
        this.#wakeWriters();
        this.#settle();
      });
    });
  }

  abort(reason: Error): void {
    this.queue.fail(toCoterieError(reason));
    this.#reset();
    this.#socket.destroy();
    this.#wakeWriters();
    this.#closing.run();
  }

  onClose(handler: () => void): void {
    this.#closing.add(handler);
  }

  #check(): void {
    if (this.queue.failure !== undefined) throw this.queue.failure;
    if (this.#socket.destroyed) throw channelLostError("it is closed");
  }

  #readEnded(error: Error | undefined): void {
    if (error === undefined) this.queue.end();
    else this.queue.fail(channelLostError(error.message));
    this.#readDone = true;
    this.#settle();
  }

  /** Bytes that a shaped link still delays are delivered before the end. */
  #closed(): void {
    this.#writeDone = true;
    if (!this.#socket.readableEnded)
      this.shapeable.onTransportClosed(channelLostError("the connection closed"));
    this.#wakeWriters();
    this.#settle();
  }

  #settle(): void {
    if (this.#readDone && this.#writeDone) this.#closing.run();
  }

  #wakeWriters(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

export class Libp2pByteStream implements ByteStream {
  readonly queue: ByteQueue;
  readonly #stream: Stream;
  readonly #flow: StreamFlowControl;
  readonly #closing = new CloseHandlers();
  #sent = 0;
  #peerEnded = false;
  #isFlowing = true;

  constructor(stream: Stream) {
    this.#stream = stream;
    useBulkWindow(stream);
    this.#flow = new StreamFlowControl(stream, () => this.#isFlowing);
    this.queue = new ByteQueue((flowing) => {
      this.#isFlowing = flowing;
      this.#flow.regulate();
      this.#releaseIfRead();
    });
    stream.addEventListener("remoteCloseWrite", () => (this.#peerEnded = true));
    stream.addEventListener("end", () => {
      if (this.#peerEnded) this.queue.end(); // otherwise the stream failed, and `close` has the reason
      this.#releaseIfRead();
    });
    stream.addEventListener("close", ({ error }) => this.#closed(error));
    stream.addEventListener("message", ({ data }) => {
      // joining the chunks would copy them; the views are plain because slice() of a Buffer does not copy
      for (const { buffer, byteOffset, length } of data instanceof Uint8Array ? [data] : data) {
        this.queue.push(new Uint8Array(buffer, byteOffset, length));
      }
    });
    this.#catchUp();
  }

  get sent(): number {
    return this.#sent;
  }

  async write(bytes: Uint8Array): Promise<void> {
    if (this.queue.failure !== undefined) throw this.queue.failure;
    let hasRoom: boolean;
    try {
      hasRoom = this.#stream.send(bytes);
    } catch (error) {
      throw this.queue.failure ?? channelLostError(toCoterieError(error).message);
    }
    this.#sent += bytes.length;
    if (hasRoom) return;
    await this.#flow.drained();
    if (this.queue.failure !== undefined) throw this.queue.failure;
  }

  async end(): Promise<void> {
    if (this.queue.failure !== undefined) return;
    try {
      await this.#stream.close();
    } catch (error) {
      this.abort(toCoterieError(error));
    }
  }

  abort(reason: Error): void {
    this.queue.fail(toCoterieError(reason));
    this.#stream.abort(reason);
    this.#releaseIfRead();
  }

  onClose(handler: () => void): void {
    this.#closing.add(handler);
  }

  /** Handles events from before the listeners were added. */
  #catchUp(): void {
    const { status, remoteWriteStatus, readableEnded } = this.#stream;
    if (status !== "open") {
      this.#closed(undefined);
      return;
    }
    this.#peerEnded = remoteWriteStatus === "closed";
    if (this.#peerEnded && readableEnded) this.queue.end();
  }

  #closed(error: Error | undefined): void {
    if (error !== undefined) this.queue.fail(channelLostError(error.message));
    else if (!this.#peerEnded) this.queue.fail(channelLostError("the connection closed"));
    this.#releaseIfRead();
    this.#closing.run();
  }

  /** A stream that has closed may still hold a whole window for a stalled reader. */
  #releaseIfRead(): void {
    const isRead = this.#stream.readableEnded && this.#isFlowing;
    if (isRead || this.queue.failure !== undefined) releaseWindow(this.#stream);
  }
}
