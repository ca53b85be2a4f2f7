/** Requests to other members. Each has a channel of its own, on which either side sends its message and ends. */
import { raceSignal, withDeadline } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { encodeFrame, type Framing, readFrames } from "../../core/framing.ts";
import type { BulkChannel, MemberCalls, PeerId } from "../../core/ports.ts";
import { Semaphore } from "../../core/semaphore.ts";
import { TokenBuckets } from "../../core/token-bucket.ts";
import { runsVersionBefore } from "../../membership/versions.ts";
import type { FeatureContext } from "./feature.ts";

export type CallContext = Pick<FeatureContext, "clock" | "members" | "net" | "node">;

/** `since` is the first release that answers it, if 0.8.0 does not. */
export type CallProtocol = {
  readonly purpose: string;
  readonly since?: string;
  readonly messageBytesMax?: number;
};

export const callLimits = {
  messageBytesMax: 128 * 1024,
  callMsMax: 20_000,
  /** Further calls to a member wait. A node serves twice as many, since channels take a moment to close. */
  callsPerPeerMax: 4,
  servedMax: 128,
  /** Of the calls by one member; further ones are delayed. */
  rate: { burst: 500, perSecond: 200 },
} as const;

export const callFraming: Framing = {
  length: "u32",
  bytesMax: callLimits.messageBytesMax,
  tooLarge: "the message is too large",
};

const framingOf = ({ messageBytesMax: bytesMax }: CallProtocol): Framing =>
  bytesMax === undefined ? callFraming : { ...callFraming, bytesMax };

export function memberCalls(context: CallContext, protocol: CallProtocol): MemberCalls {
  const { clock, net } = context;
  const queues = new Map<PeerId, { readonly turns: Semaphore; calls: number }>();
  return {
    async call(peer, request, signal) {
      const queue = queues.get(peer) ?? {
        turns: new Semaphore(callLimits.callsPerPeerMax),
        calls: 0,
      };
      queues.set(peer, queue);
      queue.calls++;
      const send = (inTime: AbortSignal): Promise<Uint8Array> =>
        exchange(context, protocol, { peer, request, signal: inTime });
      try {
        return await queue.turns.run(
          () => withDeadline(clock, callLimits.callMsMax, signal, send),
          signal,
        );
      } finally {
        if (--queue.calls === 0) queues.delete(peer);
      }
    },
    serve(handler) {
      const rates = new TokenBuckets(callLimits.rate);
      const paced: typeof handler = async (peer, request, signal) => {
        const waitMs = rates.borrow(peer, clock.monotonicMs(), 1);
        if (waitMs > 0) await clock.sleep(waitMs, signal);
        return handler(peer, request, signal);
      };
      return net.bulk.on(protocol.purpose, {
        channelsMax: callLimits.servedMax,
        channelsPerPeerMax: 2 * callLimits.callsPerPeerMax,
        handle: (channel) => void respond(context, channel, paced, framingOf(protocol)),
      });
    },
  };
}

async function exchange(
  { members, net }: CallContext,
  protocol: CallProtocol,
  { peer, request, signal }: { peer: PeerId; request: Uint8Array; signal: AbortSignal },
): Promise<Uint8Array> {
  const [{ purpose, since }, framing] = [protocol, framingOf(protocol)];
  const channel = await net.bulk.open(peer, purpose, signal, "libp2p");
  try {
    // a failed write also fails the read, which has the member's reason
    sendMessage(channel, request, framing).catch(() => undefined);
    return await raceSignal(readMessage(channel, framing), signal);
  } catch (thrown) {
    const error = toCoterieError(thrown);
    channel.abort(error);
    // a current version refuses too, while it starts or stops
    if (error.code !== "REFUSED" || !since || !runsVersionBefore(members, peer, since)) throw error;
    throw new CoterieError("NO_ROUTE", `it runs a version before ${since}`);
  }
}

async function respond(
  context: CallContext,
  channel: BulkChannel,
  handler: MemberCalls["call"],
  framing: Framing,
): Promise<void> {
  const { clock } = context;
  const { peer } = channel;
  const closed = new AbortController();
  channel.onClose(() => closed.abort(new CoterieError("UNREACHABLE", "the caller is gone")));
  const late = (): void => channel.abort(new CoterieError("TIMEOUT", "the call took too long"));
  channel.onClose(clock.after(callLimits.callMsMax, late));
  try {
    const answer = await handler(peer, await readMessage(channel, framing), closed.signal);
    await sendMessage(channel, answer, framing);
  } catch (thrown) {
    abortCall(context, channel, thrown);
  }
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

async function sendMessage(
  channel: BulkChannel,
  message: Uint8Array,
  framing: Framing,
): Promise<void> {
  await channel.write(encodeFrame(message, framing));
  await channel.end();
}

/** It does not wait for the end of the channel, which a caller sends a round trip later. */
async function readMessage(channel: BulkChannel, framing: Framing): Promise<Uint8Array> {
  const messages = readFrames(channel, framing);
  try {
    return await nextMessage(messages);
  } finally {
    await messages.return();
  }
}

export async function nextMessage(messages: AsyncIterator<Uint8Array>): Promise<Uint8Array> {
  const next = await messages.next();
  if (next.done !== true) return next.value;
  throw new CoterieError("UNREACHABLE", "the channel ended before its message");
}
