/** The streams of all scopes: one for each session, which begins with two greetings, one for each request, and one for the pushes to each peer. */
import { badFormat } from "../core/codec.ts";
import { createYielder, raceSignal } from "../core/concurrency.ts";
import { CoterieError, isProtocolError, toCoterieError } from "../core/errors.ts";
import type { PenaltyReason } from "../core/peer-penalties.ts";
import type { Clock, FrameChannel, Log, Net, PeerId } from "../core/ports.ts";
import { Semaphore } from "../core/semaphore.ts";
import {
  decodeScopeFrame,
  encodeHistoryAnswer,
  encodeScopeFrame,
  type Greeting,
  type Handover,
  type HistoryAnswer,
  type HistoryRequest,
  type Push,
  readHistoryAnswer,
  type ScopeFrame,
} from "./frames.ts";
import type { ScopeId } from "./genesis.ts";
import type { HistoryTransfer } from "./history-transfer.ts";
import { scopeLimits } from "./limits.ts";
import { PushQueue, type PushSource } from "./push-queue.ts";
import type { Receipts } from "./flush-receipts.ts";
import { type ChannelScope, ScopeChannel } from "./scope-channel.ts";

/** A scope that this node replicates. */
export type StreamEndpoint = ChannelScope & {
  greeting(): Greeting;
  onSession(channel: ScopeChannel): void;
  onPush(push: Push, from: PeerId): Promise<void>;
  readonly receipts: Pick<Receipts, "give">;
  readonly history: Pick<HistoryTransfer, "answer"> | undefined;
};

type ScopeStreamsDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly net: Pick<Net, "openScope" | "onScope">;
  readonly endpointOf: (scope: ScopeId) => StreamEndpoint | undefined;
  readonly penalize: (peer: PeerId, reason: PenaltyReason) => void;
};

type PeerStreams = {
  readonly sessions: Semaphore;
  readonly receipts: Semaphore;
  readonly pushes: PushQueue;
};

export class ScopeStreams {
  readonly #deps: ScopeStreamsDeps;
  readonly #peers = new Map<PeerId, PeerStreams>();

  constructor(deps: ScopeStreamsDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#deps.net.onScope((stream) => void this.#accept(stream));
  }

  stop(): void {
    for (const peer of this.#peers.keys()) this.forget(peer);
  }

  forget(peer: PeerId): void {
    this.#peers.get(peer)?.pushes.stop();
    this.#peers.delete(peer);
  }

  push(peer: PeerId, frame: Uint8Array, source: PushSource): void {
    this.#streamsOf(peer).pushes.add(frame, source);
  }

  /** Waits for its turn. Rejects with `UNREACHABLE` if either side denies access. */
  openSession(peer: PeerId, scope: StreamEndpoint, signal: AbortSignal): Promise<ScopeChannel> {
    const { promise, resolve, reject } = Promise.withResolvers<ScopeChannel>();
    const work = async (): Promise<void> => {
      const channel = await this.#greet(await this.#deps.net.openScope(peer, signal), scope);
      resolve(channel);
      await channel.ended;
    };
    this.#streamsOf(peer).sessions.run(work, signal).catch(reject);
    return promise;
  }

  /** Resolves with true if the peer gives a receipt in time. */
  async askReceipt(peer: PeerId, handover: Handover, withinMs: number): Promise<boolean> {
    return (await this.#ask(peer, handover, withinMs, async ({ kind }) => kind)) === "receipt";
  }

  askHistory(peer: PeerId, request: HistoryRequest): Promise<HistoryAnswer | undefined> {
    return this.#ask(peer, request, scopeLimits.handoffMs, readHistoryAnswer);
  }

  async #ask<Answer>(
    peer: PeerId,
    request: ScopeFrame,
    withinMs: number,
    read: (first: ScopeFrame, rest: AsyncIterable<Uint8Array>) => Promise<Answer>,
  ): Promise<Answer | undefined> {
    const { clock, log, net } = this.#deps;
    const late = new AbortController();
    const cancel = clock.after(withinMs, () =>
      late.abort(new CoterieError("TIMEOUT", "no answer in time")),
    );
    const ask = async (): Promise<Answer> => {
      const stream = await net.openScope(peer, late.signal);
      try {
        await raceSignal(stream.send(encodeScopeFrame(request)), late.signal);
        const { first, rest } = await raceSignal(this.#readFirst(stream, withinMs), late.signal);
        const answer = await raceSignal(read(first, rest), late.signal);
        void stream.close().catch(() => undefined); // the answer is here
        return answer;
      } catch (error) {
        throw this.#fail(stream, error);
      }
    };
    try {
      return await this.#streamsOf(peer).receipts.run(ask, late.signal);
    } catch (error) {
      log.debug("got no answer", { peer, to: request.kind, reason: toCoterieError(error).message });
      return undefined;
    } finally {
      cancel();
    }
  }

  #streamsOf(peer: PeerId): PeerStreams {
    return this.#peers.getOrInsertComputed(peer, () => ({
      sessions: new Semaphore(scopeLimits.sessionsPerPeerMax),
      receipts: new Semaphore(scopeLimits.receiptsPerPeerMax),
      pushes: new PushQueue(peer, this.#deps),
    }));
  }

  async #greet(stream: FrameChannel, scope: StreamEndpoint): Promise<ScopeChannel> {
    try {
      if (!scope.maySendTo(stream.peer)) throw new CoterieError("UNREACHABLE", "access has ended");
      const own = scope.greeting();
      await stream.send(encodeScopeFrame(own));
      const { first, rest } = await this.#readFirst(stream);
      if (first.kind === "denial") throw new CoterieError("UNREACHABLE", "the peer denies access");
      if (first.kind !== "greeting" || first.scope !== own.scope) badFormat("not a greeting");
      return new ScopeChannel(stream, rest, first, scope);
    } catch (error) {
      throw this.#fail(stream, error);
    }
  }

  async #accept(stream: FrameChannel): Promise<void> {
    try {
      const { first, rest } = await this.#readFirst(stream);
      if (first.kind === "greeting") return await this.#answer(stream, rest, first);
      if (first.kind === "handover") return await this.#giveReceipt(stream, first);
      if (first.kind === "historyRequest") return await this.#giveHistory(stream, first);
      await this.#onPush(first, stream.peer);
      const breathe = createYielder(this.#deps.clock); // buffered frames come without a turn between them
      for await (const bytes of rest) {
        await this.#onPush(decodeScopeFrame(bytes), stream.peer);
        await breathe();
      }
      await stream.close();
    } catch (error) {
      this.#fail(stream, error);
    }
  }

  async #answer(stream: FrameChannel, rest: AsyncIterable<Uint8Array>, theirs: Greeting) {
    const scope = this.#deps.endpointOf(theirs.scope);
    if (scope?.maySendTo(stream.peer) !== true) {
      await stream.send(encodeScopeFrame({ kind: "denial" }));
      return stream.close();
    }
    await stream.send(encodeScopeFrame(scope.greeting()));
    return scope.onSession(new ScopeChannel(stream, rest, theirs, scope));
  }

  async #giveReceipt(stream: FrameChannel, { scope, bundle }: Handover): Promise<void> {
    const isGiven = await this.#deps.endpointOf(scope)?.receipts.give(stream.peer, bundle);
    await stream.send(encodeScopeFrame({ kind: isGiven === true ? "receipt" : "denial" }));
    await stream.close();
  }

  async #giveHistory(stream: FrameChannel, request: HistoryRequest): Promise<void> {
    const answer = this.#deps.endpointOf(request.scope)?.history?.answer(stream.peer, request);
    const frames = answer ? encodeHistoryAnswer(answer) : [encodeScopeFrame({ kind: "denial" })];
    for (const frame of frames) await stream.send(frame);
    await stream.close();
  }

  async #onPush(frame: ReturnType<typeof decodeScopeFrame>, from: PeerId): Promise<void> {
    if (frame.kind !== "push") badFormat("not a push");
    await this.#deps.endpointOf(frame.scope)?.onPush(frame, from);
  }

  async #readFirst(stream: FrameChannel, withinMs: number = scopeLimits.greetingMs) {
    const late = (): void => stream.abort(new CoterieError("TIMEOUT", "no greeting in time"));
    const cancel = this.#deps.clock.after(withinMs, late);
    const frames = stream.frames[Symbol.asyncIterator]();
    const first = await frames.next().finally(cancel);
    if (first.done === true) throw new CoterieError("UNREACHABLE", "the peer closed the stream");
    return { first: decodeScopeFrame(first.value), rest: { [Symbol.asyncIterator]: () => frames } };
  }

  #fail(stream: FrameChannel, thrown: unknown): CoterieError {
    const error = toCoterieError(thrown);
    const { code, message: reason } = error;
    stream.abort(error);
    this.#deps.log.debug("a stream of a private namespace failed", { peer: stream.peer, reason });
    if (isProtocolError(code)) this.#deps.penalize(stream.peer, { code, reason });
    return error;
  }
}
