import { CoterieError } from "../core/errors.ts";
import type { FrameChannel, PeerId } from "../core/ports.ts";
import { peekBundle } from "../state/format/bundle.ts";
import { peerIdOf } from "../core/ids.ts";
import { bundlesIn } from "../reconciliation/frames.ts";
import type { Greeting } from "./frames.ts";

/** What a stream asks of its scope. */
export type ChannelScope = {
  /** False unless both this node and the peer have access now. */
  maySendTo(peer: PeerId): boolean;
  mayWrite(peer: PeerId): boolean;
};

/** The stream of a session after the greetings. Access is checked for every frame, so a session ends with the access. */
export class ScopeChannel implements FrameChannel {
  readonly peer: PeerId;
  readonly frames: AsyncIterable<Uint8Array>;
  /** The peer's. */
  readonly greeting: Greeting;
  /** A batch that was sent although its author may not write now. */
  orphan: string | undefined;
  readonly #stream: FrameChannel;
  readonly #scope: ChannelScope;
  readonly #ended = Promise.withResolvers<void>();

  /** `rest` has the frames of the stream after the greeting. */
  constructor(
    stream: FrameChannel,
    rest: AsyncIterable<Uint8Array>,
    greeting: Greeting,
    scope: ChannelScope,
  ) {
    this.peer = stream.peer;
    this.greeting = greeting;
    this.#stream = stream;
    this.#scope = scope;
    this.frames = this.#read(rest);
  }

  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  get bytesIn(): number {
    return this.#stream.bytesIn;
  }

  get bytesOut(): number {
    return this.#stream.bytesOut;
  }

  async send(frame: Uint8Array): Promise<void> {
    this.#checkAccess();
    for (const { author, stamp } of bundlesIn(frame).flatMap((part) => peekBundle(part) ?? [])) {
      const peer = peerIdOf(author);
      if (!this.#scope.mayWrite(peer)) this.orphan = `${peer} ${stamp}`;
    }
    await this.#stream.send(frame);
  }

  close(): Promise<void> {
    this.#ended.resolve();
    return this.#stream.close();
  }

  abort(reason: Error): void {
    this.#ended.resolve();
    this.#stream.abort(reason);
  }

  async *#read(rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    try {
      for await (const frame of rest) {
        this.#checkAccess();
        yield frame;
      }
    } finally {
      this.#ended.resolve();
    }
  }

  /** Not `REFUSED`, which counts as a violation of the protocol. */
  #checkAccess(): void {
    if (this.#scope.maySendTo(this.peer)) return;
    const reason = new CoterieError("UNREACHABLE", "access has ended");
    this.abort(reason);
    throw reason;
  }
}
