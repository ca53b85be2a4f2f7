/**
 * Requests to other members. A channel carries one call at a time. By default each call has a channel of its own, on which either side
 * sends its message and ends.
 */
import { raceSignal, withDeadline } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { encodeFrame, type Framing, readFrames } from "../../core/framing.ts";
import type { BulkChannel, Clock, MemberCalls, PeerId } from "../../core/ports.ts";
import { Semaphores } from "../../core/semaphore.ts";
import { TokenBuckets } from "../../core/token-bucket.ts";
import { runsVersionBefore } from "../../membership/versions.ts";
import type { FeatureContext } from "./feature.ts";

export type CallContext = Pick<FeatureContext, "clock" | "members" | "net" | "node">;

export type CallProtocol = {
  readonly purpose: string;
  /** The first release that answers it, if `oldestRelease` does not. */
  readonly since?: string;
  readonly framing?: Partial<Framing>;
  /** Lets the next call use the same channel, since opening one costs more than a small call. `callLimits.rate` then does not apply. */
  readonly keepOpen?: boolean;
  /** Replaces the framing and the deadlines, so the link itself must abort a channel that has stalled. */
  readonly link?: (channel: BulkChannel) => CallLink;
  readonly callsPerPeerMax?: number;
  readonly channelsPerPeerMax?: number;
};

/** Moves the messages of one channel. */
export interface CallLink {
  ask(request: Uint8Array): Promise<Uint8Array>;
  /** Answers the next request. Resolves with false if no other can follow. */
  answer(respond: (request: Uint8Array) => Promise<Uint8Array>): Promise<boolean>;
}

/** With `isBulk`, the messages are large enough to be worth a socket of their own. */
export type BulkCalls = Pick<MemberCalls, "serve"> & {
  call(
    peer: PeerId,
    request: Uint8Array,
    signal: AbortSignal,
    isBulk?: boolean,
  ): Promise<Uint8Array>;
};

export const callLimits = {
  messageBytesMax: 128 * 1024,
  callMsMax: 20_000,
  /** How long a caller keeps an unused channel. The server waits longer, so it does not close one that is about to be used. */
  idleMs: 5_000,
  /** Further calls to a member wait. A node serves twice as many channels, since they take a moment to close. */
  callsPerPeerMax: 4,
  channelsPerPeerMax: 8,
  servedMax: 128,
  /** Of the calls by one member; further ones are delayed. */
  rate: { burst: 500, perSecond: 200 },
} as const;

export function memberCalls(context: CallContext, protocol: CallProtocol): BulkCalls {
  const caller = new Caller(context, protocol);
  return {
    call: (peer, request, signal, isBulk = false) => caller.call(peer, request, signal, isBulk),
    serve(handler) {
      const stop = serve(context, protocol, handler);
      return () => {
        stop();
        caller.closeIdle();
      };
    },
  };
}

type Outbound = {
  readonly channel: BulkChannel;
  readonly link: CallLink;
  readonly isBulk: boolean;
  /** Set while the channel is idle. */
  cancelClose?: (() => void) | undefined;
};

class Caller {
  readonly #context: CallContext;
  readonly #protocol: CallProtocol;
  readonly #turns: Semaphores<PeerId>;
  /** The open channels of a protocol with `keepOpen`. */
  readonly #kept = new Set<Outbound>();

  constructor(context: CallContext, protocol: CallProtocol) {
    this.#context = context;
    this.#protocol = protocol;
    this.#turns = new Semaphores(protocol.callsPerPeerMax ?? callLimits.callsPerPeerMax);
  }

  call(
    peer: PeerId,
    request: Uint8Array,
    signal: AbortSignal,
    isBulk: boolean,
  ): Promise<Uint8Array> {
    const send = async (inTime: AbortSignal): Promise<Uint8Array> => {
      const outbound = this.#takeIdle(peer, isBulk) ?? (await this.#open(peer, inTime, isBulk));
      return this.#exchange(outbound, request, inTime);
    };
    const sendInTime = (): Promise<Uint8Array> =>
      this.#protocol.link
        ? send(signal)
        : withDeadline(this.#context.clock, callLimits.callMsMax, signal, send);
    return this.#turns.run(peer, sendInTime, signal);
  }

  closeIdle(): void {
    for (const outbound of this.#kept) if (outbound.cancelClose) this.#close(outbound);
  }

  #takeIdle(peer: PeerId, isBulk: boolean): Outbound | undefined {
    for (const outbound of this.#kept) {
      const { cancelClose, channel } = outbound;
      if (!cancelClose || channel.peer !== peer || outbound.isBulk !== isBulk) continue;
      cancelClose();
      outbound.cancelClose = undefined;
      return outbound;
    }
    return undefined;
  }

  async #open(peer: PeerId, signal: AbortSignal, isBulk: boolean): Promise<Outbound> {
    const { clock, net } = this.#context;
    const { keepOpen, purpose } = this.#protocol;
    const channel = await net.bulk.open(peer, purpose, signal, isBulk ? undefined : "libp2p");
    const outbound: Outbound = { channel, link: linkOf(clock, this.#protocol, channel), isBulk };
    if (keepOpen) this.#kept.add(outbound);
    channel.onClose(() => this.#forget(outbound));
    return outbound;
  }

  async #exchange(
    outbound: Outbound,
    request: Uint8Array,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { clock, members } = this.#context;
    const { channel, link } = outbound;
    try {
      const response = await raceSignal(link.ask(request), signal);
      if (this.#kept.has(outbound))
        outbound.cancelClose = clock.after(callLimits.idleMs, () => this.#close(outbound));
      return response;
    } catch (thrown) {
      const error = toCoterieError(thrown);
      const { since } = this.#protocol;
      channel.abort(error);
      // a current version refuses too, while it starts or stops
      if (error.code === "REFUSED" && since && runsVersionBefore(members, channel.peer, since))
        throw new CoterieError("NO_ROUTE", `it runs a version before ${since}`);
      throw error;
    }
  }

  #close(outbound: Outbound): void {
    this.#forget(outbound);
    outbound.channel.abort(new CoterieError("ABORTED", "the channel is idle"));
  }

  #forget(outbound: Outbound): void {
    this.#kept.delete(outbound);
    outbound.cancelClose?.();
  }
}

/** Once it is stopped, a call with its own channel is still answered, but channels that are kept open are aborted. */
function serve(
  context: CallContext,
  protocol: CallProtocol,
  handler: MemberCalls["call"],
): () => void {
  const { clock, net } = context;
  const rates = new TokenBuckets(callLimits.rate);
  const kept = new Set<BulkChannel>();
  const answerAll = async (channel: BulkChannel): Promise<void> => {
    const { peer } = channel;
    const link = linkOf(clock, protocol, channel);
    const closed = new AbortController();
    if (protocol.keepOpen) kept.add(channel);
    channel.onClose(() => {
      kept.delete(channel);
      closed.abort(new CoterieError("UNREACHABLE", "the caller is gone"));
    });
    const respond = async (request: Uint8Array): Promise<Uint8Array> => {
      const waitMs = protocol.keepOpen ? 0 : rates.borrow(peer, clock.monotonicMs(), 1);
      if (waitMs > 0) await clock.sleep(waitMs, closed.signal);
      return handler(peer, request, closed.signal);
    };
    while (!closed.signal.aborted) if (!(await link.answer(respond))) return channel.end();
  };
  const stopAccepting = net.bulk.on(protocol.purpose, {
    channelsMax: callLimits.servedMax,
    channelsPerPeerMax: protocol.channelsPerPeerMax ?? callLimits.channelsPerPeerMax,
    handle: (channel) =>
      void answerAll(channel).catch((thrown: unknown) => abortCall(context, channel, thrown)),
  });
  return () => {
    stopAccepting();
    for (const channel of kept)
      channel.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
  };
}

/** Ends a call that could not be answered, and penalizes the caller if it was malformed. */
export function abortCall(
  { node }: Pick<CallContext, "node">,
  channel: BulkChannel,
  thrown: unknown,
): void {
  const error = toCoterieError(thrown);
  if (error.code === "BAD_FORMAT")
    node.penalize(channel.peer, { code: error.code, reason: error.message });
  channel.abort(error);
}

/** By default a message is one frame. */
function linkOf(clock: Clock, protocol: CallProtocol, channel: BulkChannel): CallLink {
  if (protocol.link) return protocol.link(channel);
  const { keepOpen = false } = protocol;
  const framing: Framing = {
    length: "u32",
    bytesMax: callLimits.messageBytesMax,
    tooLarge: "the message is too large",
    ...protocol.framing,
  };
  const messages = readFrames(channel, framing);
  const answerMsMax = callLimits.callMsMax + (keepOpen ? callLimits.idleMs : 0);
  const late = (): void => channel.abort(new CoterieError("TIMEOUT", "the call took too long"));
  let cancelDeadline: (() => void) | undefined;
  channel.onClose(() => cancelDeadline?.());
  return {
    async ask(request) {
      const written = channel.write(encodeFrame(request, framing));
      // A failed write also fails the read, which has the member's reason.
      (keepOpen ? written : written.then(() => channel.end())).catch(() => undefined);
      const { done, value } = await messages.next();
      if (done) throw new CoterieError("UNREACHABLE", "the channel ended before its message");
      return value;
    },
    async answer(respond) {
      cancelDeadline?.();
      cancelDeadline = clock.after(answerMsMax, late);
      const { done, value } = await messages.next();
      if (done) return false;
      await channel.write(encodeFrame(await respond(value), framing));
      return keepOpen;
    },
  };
}
