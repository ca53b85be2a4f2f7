/**
 * Carries the calls between holders and keepers. Unlike those of member-calls.ts, a message can be large and slow: it obeys the rate limits
 * of files, and fails only when no byte moves. A channel serves one call at a time, and stays open for the next.
 */
import { badFormat, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { raceSignal } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { BulkChannel, PeerId } from "../../core/ports.ts";
import { Semaphore } from "../../core/semaphore.ts";
import type { FeatureContext } from "../feature.ts";
import type { RateLimiters } from "../files/transfer/transfer.ts";
import { abortCall } from "../member-calls.ts";
import { keeperLimits } from "./limits.ts";
import type { KeeperCalls } from "./protocol.ts";

const purpose = "/coterie/keeper/1.0.0";
const lengthBytes = 4;
/** A message is written in slices, each of which counts as progress. */
const sliceBytes = 256 * 1024;

type ChannelsDeps = Pick<FeatureContext, "clock" | "net" | "node"> & {
  readonly rateLimiters: RateLimiters;
  /** True for members whose requests may be large. */
  isWriter(peer: PeerId): boolean;
};

/** A channel with messages on it. */
class Link {
  readonly channel: BulkChannel;
  readonly #deps: ChannelsDeps;
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #closed = new AbortController();
  readonly signal: AbortSignal = this.#closed.signal;
  #cancelTimer: (() => void) | undefined;

  constructor(deps: ChannelsDeps, channel: BulkChannel) {
    this.#deps = deps;
    this.channel = channel;
    this.#chunks = channel.chunks[Symbol.asyncIterator]();
    channel.onClose(() => {
      this.#cancelTimer?.();
      this.#closed.abort(new CoterieError("UNREACHABLE", "the connection was lost"));
    });
  }

  /** Replaces the previous deadline. */
  closeAfter(delayMs: number): void {
    this.#cancelTimer?.();
    if (this.signal.aborted) return;
    const late = (): void => this.channel.abort(new CoterieError("TIMEOUT", "no answer in time"));
    this.#cancelTimer = this.#deps.clock.after(delayMs, late);
  }

  async send(message: Uint8Array): Promise<void> {
    const { channel, signal } = this;
    const length = new BinaryWriter().u32(message.length).finish();
    for (let at = 0; at < message.length; at += sliceBytes) {
      const slice = message.subarray(at, at + sliceBytes);
      this.#cancelTimer?.(); // A rate limit is no stall.
      await this.#deps.rateLimiters.upload.spend(channel.peer, slice.length, signal);
      this.closeAfter(keeperLimits.stalledMs);
      await channel.write(at === 0 ? Buffer.concat([length, slice]) : slice);
    }
  }

  /** Resolves with undefined if the peer has ended the channel instead. */
  async receive(bytesMax: () => number): Promise<Uint8Array | undefined> {
    let start = Buffer.alloc(0);
    while (start.length < lengthBytes) {
      const chunk = await this.#next();
      if (chunk === undefined) return undefined;
      start = Buffer.concat([start, chunk]);
    }
    const length = new BinaryReader(start).u32();
    if (length > bytesMax()) throw new CoterieError("REFUSED", "the message is too large");
    const message = new Uint8Array(length);
    for (
      let at = 0, chunk: Uint8Array | undefined = start.subarray(lengthBytes);
      ;
      chunk = await this.#next()
    ) {
      if (chunk === undefined) return undefined;
      if (at + chunk.length > length) badFormat("a message before the answer to the last one");
      message.set(chunk, at);
      at += chunk.length;
      if (at === length) return message;
    }
  }

  async #next(): Promise<Uint8Array | undefined> {
    this.closeAfter(keeperLimits.stalledMs);
    const next = await this.#chunks.next();
    this.#cancelTimer?.();
    if (next.done === true) return undefined;
    await this.#deps.rateLimiters.download.spend(this.channel.peer, next.value.length, this.signal);
    return next.value;
  }
}

export function keeperChannels(deps: ChannelsDeps): KeeperCalls {
  /** By peer and kind. */
  const idle = new Map<string, Set<Link>>();
  const open = async (peer: PeerId, signal: AbortSignal, isBulk: boolean): Promise<Link> => {
    const [link] = idle.get(`${peer} ${isBulk}`) ?? [];
    if (link !== undefined) return (idle.get(`${peer} ${isBulk}`)!.delete(link), link);
    const opened = new Link(
      deps,
      await deps.net.bulk.open(peer, purpose, signal, isBulk ? undefined : "libp2p"),
    );
    opened.channel.onClose(() => idle.get(`${peer} ${isBulk}`)?.delete(opened));
    return opened;
  };
  const call: KeeperCalls["call"] = async (peer, request, signal, isBulk = false) => {
    const link = await open(peer, signal, isBulk);
    try {
      const exchanged = link
        .send(request)
        .then(() => link.receive(() => keeperLimits.messageBytesMax));
      const response = await raceSignal(exchanged, signal);
      if (response === undefined)
        throw new CoterieError("UNREACHABLE", "the channel ended before the answer");
      link.closeAfter(keeperLimits.idleChannelMs);
      const key = `${peer} ${isBulk}`;
      if (!link.signal.aborted) idle.set(key, (idle.get(key) ?? new Set()).add(link));
      return response;
    } catch (error) {
      link.channel.abort(toCoterieError(error));
      throw error;
    }
  };
  const turns = new Map<PeerId, Semaphore>();
  return {
    call(peer, request, signal, isBulk) {
      if (!turns.has(peer)) turns.set(peer, new Semaphore(keeperLimits.callsPerPeerMax));
      return turns.get(peer)!.run(() => call(peer, request, signal, isBulk), signal);
    },
    serve(handler) {
      const links = new Set<Link>();
      const respond = async (link: Link): Promise<void> => {
        const { peer } = link.channel;
        const { messageBytesMax, smallMessageBytesMax } = keeperLimits;
        const bytesMax = (): number =>
          deps.isWriter(peer) ? messageBytesMax : smallMessageBytesMax;
        for (let request; (request = await link.receive(bytesMax));)
          await link.send(await handler(peer, request, link.signal));
        await link.channel.end();
      };
      const stop = deps.net.bulk.on(purpose, {
        channelsMax: keeperLimits.channelsMax,
        channelsPerPeerMax: 4 * keeperLimits.callsPerPeerMax,
        handle(channel) {
          const link = new Link(deps, channel);
          links.add(link);
          channel.onClose(() => links.delete(link));
          respond(link).catch((error: unknown) => abortCall(deps, channel, error));
        },
      });
      return () => {
        stop();
        for (const { channel } of [...links, ...idle.values().flatMap((some) => some)])
          channel.abort(new CoterieError("UNREACHABLE", "it has stopped"));
      };
    },
  };
}
