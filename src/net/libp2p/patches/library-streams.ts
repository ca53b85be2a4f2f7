/**
 * Limits the work that peers can cause through protocols of libraries. kad-dht and gossipsub handle everything that is buffered
 * in one turn of the event loop, and charge nobody for it. Here their inbound streams deliver one frame at a time and leave
 * time for other events. Each stream and each frame is charged to its peer. A peer over its budget waits, and yamux stops it
 * from sending more; one that is far over it is reported.
 *
 * All these protocols prefix each frame with its length as an unsigned LEB128.
 */
import {
  type Connection,
  type PeerId,
  type Stream,
  type StreamHandler,
  StreamMessageEvent,
} from "@libp2p/interface";
import type { Uint8ArrayList } from "uint8arraylist";
import type { Clock } from "../../../core/ports.ts";
import { TokenBuckets, type TokenRate } from "../../../core/token-bucket.ts";
import { netLimits } from "../../limits.ts";

type Registrar = {
  handle(protocol: string, handler: StreamHandler, options?: object): Promise<void>;
};

type LibraryStreamsDeps = {
  readonly clock: Clock;
  /** Called for a peer that is far over its budget. */
  onFlood(peer: PeerId): void;
};

export class LibraryStreams {
  readonly #deps: LibraryStreamsDeps;
  readonly #turns: TurnQueue;
  readonly #reported = new WeakSet<Connection>();

  constructor(deps: LibraryStreamsDeps) {
    this.#deps = deps;
    this.#turns = new TurnQueue(deps.clock, netLimits.libraryTurnMs);
  }

  /** Wraps a service of libp2p. `rate` is the number of frames and streams of one peer. */
  limit<Components extends { readonly registrar: object }, Service>(
    rate: TokenRate,
    create: (components: Components) => Service,
  ): (components: Components) => Service {
    const budgets = new TokenBuckets(rate);
    return (components) => {
      const inner = components.registrar as Registrar;
      const handle: Registrar["handle"] = (protocol, handler, options) =>
        inner.handle(protocol, this.#limited(handler, budgets), options);
      const registrar: unknown = Object.create(inner, { handle: { value: handle } });
      return create(Object.create(components, { registrar: { value: registrar } }) as Components);
    };
  }

  #limited(handler: StreamHandler, budgets: TokenBuckets): StreamHandler {
    const { clock } = this.#deps;
    return (stream, connection) => {
      const peer = connection.remotePeer.toString();
      const charge = (frames: number): number => {
        const debtMs = budgets.borrow(peer, clock.monotonicMs(), frames);
        if (debtMs > netLimits.libraryDebtMsMax) this.#report(connection);
        return debtMs;
      };
      deliverByFrame(stream, { clock, turns: this.#turns, charge });
      return handler(stream, connection);
    };
  }

  #report(connection: Connection): void {
    if (this.#reported.has(connection)) return;
    this.#reported.add(connection);
    queueMicrotask(() => this.#deps.onFlood(connection.remotePeer)); // yamux is still reading from the connection
  }
}

/** Members of libp2p's streams that their interface does not declare. */
type StreamInternals = {
  readonly readBuffer: Uint8ArrayList;
  onData(data: Uint8Array | Uint8ArrayList): void;
  dispatchReadBuffer(): void;
  sendWindowUpdate(): void;
  listenerCount(type: string): number;
  onRemoteCloseWrite(): void;
  onTransportClosed(error?: Error): void;
};

type DeliveryDeps = {
  readonly clock: Clock;
  readonly turns: TurnQueue;
  /** Charges frames to the peer, and returns the time until they are within its budget. */
  charge(frames: number): number;
};

function deliverByFrame(stream: Stream, { clock, turns, charge }: DeliveryDeps): void {
  const inside = stream as unknown as StreamInternals;
  const { readBuffer } = inside;
  const onData = inside.onData.bind(stream);
  const dispatchAll = inside.dispatchReadBuffer.bind(stream);
  const updateWindow = inside.sendWindowUpdate.bind(stream);
  const frames = new FrameSizes();
  const receive = (data: Uint8Array | Uint8ArrayList): number =>
    clock.monotonicMs() + charge(frames.add(data) + data.byteLength / netLimits.libraryFrameBytes);
  charge(1);
  let dueMs = receive(readBuffer);
  let isDelivering = false;
  const end = delayEnd(stream, () => isDelivering);

  const deliverNext = (): void => {
    const size = frames.next();
    if (size >= readBuffer.byteLength) {
      dispatchAll();
    } else {
      const frame = readBuffer.sublist(0, size);
      readBuffer.consume(size);
      stream.dispatchEvent(new StreamMessageEvent(frame));
    }
    if (stream.status === "open") inside.sendWindowUpdate();
  };
  const canDeliver = (): boolean =>
    readBuffer.byteLength > 0 &&
    stream.readStatus === "readable" &&
    inside.listenerCount("message") > 0;
  const deliver = async (): Promise<void> => {
    isDelivering = true;
    while (canDeliver()) {
      const waitMs = dueMs - clock.monotonicMs();
      if (waitMs > 0) await clock.sleep(waitMs);
      else await turns.run(deliverNext);
    }
    isDelivering = false;
    dispatchAll(); // ends the stream if the peer has closed it
    end();
  };

  inside.onData = (data) => {
    dueMs = receive(data);
    onData(data);
  };
  inside.dispatchReadBuffer = () => {
    if (!isDelivering) deliver().catch((error: Error) => stream.abort(error));
  };
  inside.sendWindowUpdate = () => {
    if (readBuffer.byteLength <= netLimits.libraryReadAheadBytesMax) updateWindow();
  };
}

/**
 * Hides the end of a stream while data is held back, since readers stop at the end. Returns a function that ends the stream if
 * that is due.
 */
export function delayEnd(stream: Stream, isHeldBack: () => boolean): () => void {
  const inside = stream as unknown as StreamInternals;
  const closeWrite = inside.onRemoteCloseWrite.bind(stream);
  const closeTransport = inside.onTransportClosed.bind(stream);
  const ends: (() => void)[] = [];
  inside.onRemoteCloseWrite = () => {
    if (isHeldBack()) ends.push(closeWrite);
    else closeWrite();
  };
  inside.onTransportClosed = (error) => {
    if (isHeldBack()) ends.push(() => closeTransport(error));
    else closeTransport(error);
  };
  return () => {
    for (const end of ends.splice(0)) end();
  };
}

/** Finds the ends of frames in a stream. */
export class FrameSizes {
  readonly #complete: number[] = [];
  /** Bytes after the last complete frame. */
  #rest = 0;
  /** Bytes that the current frame still lacks. */
  #missing = 0;
  #length = 0;
  #lengthBits = 0;

  /** Returns the number of frames that these bytes complete. */
  add(data: Uint8Array | Uint8ArrayList): number {
    const before = this.#complete.length;
    for (const bytes of data instanceof Uint8Array ? [data] : data) this.#scan(bytes);
    return this.#complete.length - before;
  }

  /** The size of the next frame, or of the beginning of one that is not complete. */
  next(): number {
    const size = this.#complete.shift();
    if (size !== undefined) return size;
    const rest = this.#rest;
    this.#rest = 0;
    return rest;
  }

  #scan(bytes: Uint8Array): void {
    let begin = 0;
    for (let at = 0; at < bytes.length;) {
      if (this.#missing > 0) {
        const size = Math.min(this.#missing, bytes.length - at);
        this.#missing -= size;
        at += size;
      } else if (!this.#readLength(bytes[at++]!)) {
        continue;
      }
      if (this.#missing > 0) continue;
      this.#complete.push(this.#rest + at - begin);
      this.#rest = 0;
      begin = at;
    }
    this.#rest += bytes.length - begin;
  }

  /** Returns whether the length is complete. */
  #readLength(byte: number): boolean {
    this.#length += (byte & 0x7f) * 2 ** this.#lengthBits;
    this.#lengthBits += 7;
    if (byte >= 0x80) return false;
    this.#missing = this.#length;
    this.#length = 0;
    this.#lengthBits = 0;
    return true;
  }
}

/** Runs tasks one after the other, for a limited time in each turn of the event loop. */
export class TurnQueue {
  readonly #clock: Clock;
  readonly #maxMs: number;
  #last: Promise<unknown> = Promise.resolve();
  #spentMs = 0;
  #turn: Promise<void> | undefined;

  constructor(clock: Clock, maxMs: number) {
    this.#clock = clock;
    this.#maxMs = maxMs;
  }

  /** Resolves when the task and all microtasks that it caused are done. */
  run(task: () => void): Promise<void> {
    const done = this.#last.then(() => this.#run(task));
    this.#last = done.catch(() => undefined); // the caller handles it
    return done;
  }

  async #run(task: () => void): Promise<void> {
    if (this.#spentMs >= this.#maxMs) await this.#turn;
    const beganMs = this.#clock.monotonicMs();
    task();
    await new Promise<void>((resolve) => process.nextTick(resolve)); // runs after all microtasks
    this.#spentMs += this.#clock.monotonicMs() - beganMs;
    this.#turn ??= this.#renew();
  }

  async #renew(): Promise<void> {
    await this.#clock.sleep(0);
    this.#spentMs = 0;
    this.#turn = undefined;
  }
}
