/**
 * The changes to `@libp2p/yamux` 8.0:
 * 1. A new stream sends its first frame in a microtask. If the connection has died by then, the error cannot be caught and
 *    ends the process. Here the frame is dropped; the end of the connection, which follows, ends its streams.
 * 2. Window updates are fewer, and the windows of bulk streams share a budget (window-updates.ts).
 * 3. A stream for a single protocol does not wait until the peer confirms it (protocol-request.ts).
 * 4. Streams that a peer opens together are accepted in several turns of the event loop. Accepting 160 in one turn takes up to
 *    60 ms of CPU time on a busy machine.
 * 5. yamux forgets a ping whose signal aborts, and closes the connection when the answer comes. Here the ping stays open.
 * 6. yamux has no rate limit for streams or pings, so a peer could keep the event loop busy with them.
 * 7. Streams share a `SendWindow`. Otherwise each could put 1 MiB in front of a probe, which takes 33 s at 256 kbit/s.
 * 8. Small frames are sent together (joined-frames.ts).
 */
import type { AbortOptions, MessageStream, Stream, StreamMuxerFactory } from "@libp2p/interface";
import type { AbstractStream } from "@libp2p/utils";
import { yamux, type YamuxMuxerInit } from "@libp2p/yamux";
import { raceSignal } from "../../../core/concurrency.ts";
import type { Clock } from "../../../core/ports.ts";
import { TokenBucket, type TokenRate } from "../../../core/token-bucket.ts";
import { bulkProtocol } from "../../channels/bulk-handshake.ts";
import { WindowBudget } from "../../connections/receive-window.ts";
import { SendWindow } from "../../connections/send-window.ts";
import { netLimits } from "../../limits.ts";
import { joinFrames, setJoining } from "./joined-frames.ts";
import { delayEnd, TurnQueue } from "./library-streams.ts";
import { acceptProtocol, requestProtocol } from "./protocol-request.ts";
import { manageWindow } from "./window-updates.ts";

export function patchedYamux(init: YamuxMuxerInit, clock: Clock): () => StreamMuxerFactory {
  const makeFactory = yamux(init);
  const turns = new TurnQueue(clock, netLimits.libraryTurnMs);
  const budget = new WindowBudget();
  return () => {
    const factory = makeFactory();
    const createMuxer = factory.createStreamMuxer.bind(factory);
    factory.createStreamMuxer = (connection: MessageStream) => {
      const muxer = createMuxer(connection);
      const send = muxer.send.bind(muxer);
      muxer.send = (data) => {
        try {
          return send(data);
        } catch (error) {
          if (error instanceof Error && error.name === "StreamStateError") return false;
          throw error;
        }
      };
      joinFrames(muxer, connection);
      const inside = muxer as unknown as YamuxMuxerInternals;
      const window = new SendWindow({
        clock,
        roundTripMs: () => inside.getRTT(),
        async ping() {
          const sinceMs = clock.monotonicMs();
          if (inside.activePing) await inside.ping(); // joins that ping, which is ahead of the data
          await inside.ping();
          return clock.monotonicMs() - sinceMs;
        },
      });
      const createStream = muxer.createStream.bind(muxer);
      muxer.createStream = async (options) => {
        options?.signal?.throwIfAborted();
        const stream = await createStream(options);
        manageWindow(stream, budget, clock);
        sendWithin(window, stream);
        setJoining(stream, options?.protocol === bulkProtocol);
        if (options?.protocol !== undefined) requestProtocol(stream, options.protocol);
        return stream;
      };
      const dispatch = inside.safeDispatchEvent.bind(muxer);
      inside.safeDispatchEvent = (type, event) => {
        if (type !== "stream") return dispatch(type, event);
        const stream = event!.detail as Stream;
        let isAccepted = false;
        const end = delayEnd(stream, () => !isAccepted);
        void turns.run(() => {
          // The peer may have reset the stream meanwhile.
          if (stream.status === "open") {
            acceptProtocol(stream, bulkProtocol);
            dispatch(type, event);
          }
          // libp2p reads what has arrived in a microtask
          queueMicrotask(() => {
            isAccepted = true;
            end();
          });
        });
        return true;
      };
      const limited = <Argument>(
        rate: TokenRate,
        handle: (argument: Argument) => void,
      ): ((argument: Argument) => void) => {
        const bucket = new TokenBucket(rate);
        return (argument) => {
          // yamux closes the connection then, and ignores the frames that it has received
          if (!bucket.take(clock.monotonicMs())) throw new Error("too many streams or pings");
          handle(argument);
        };
      };
      // not by the event `stream`: a listener from before libp2p's own would take early streams from it
      const onRemoteStream = inside.onRemoteStream.bind(muxer);
      inside.onRemoteStream = limited(streamRate, (stream) => {
        manageWindow(stream, budget, clock);
        sendWithin(window, stream);
        onRemoteStream(stream);
      });
      inside.handlePing = limited(pingRate, inside.handlePing.bind(muxer));
      const ping = inside.ping.bind(muxer);
      inside.ping = ({ signal } = {}) =>
        signal === undefined ? ping() : raceSignal(ping(), signal);
      return muxer;
    };
    return factory;
  };
}

/** Of one connection. yamux has no limit for streams that are opened and reset, nor for pings, each of which it answers. */
const streamRate = {
  burst: netLimits.streamsOpenedBurst,
  perSecond: netLimits.streamsOpenedPerSecond,
};
const pingRate = { burst: netLimits.pingsBurst, perSecond: netLimits.pingsPerSecond };

/** Members of yamux's muxer and stream that their interfaces do not declare. */
type YamuxMuxerInternals = {
  safeDispatchEvent(type: string, event?: { readonly detail: unknown }): boolean;
  onRemoteStream(stream: Stream): void;
  readonly activePing?: object;
  getRTT(): number;
  handlePing(header: object): void;
  ping(options?: AbortOptions): Promise<number>;
};
type YamuxStreamInternals = {
  readonly sendWindowCapacity: number;
} & Pick<AbstractStream, "sendData" | "onMuxerDrain">;

function sendWithin(window: SendWindow, stream: Stream): void {
  const inside = stream as unknown as YamuxStreamInternals;
  const sendData = inside.sendData.bind(stream);
  const resume = (): void => inside.onMuxerDrain();
  inside.sendData = (data) => {
    const bytes = window.take(Math.min(data.byteLength, inside.sendWindowCapacity), resume);
    if (bytes === data.byteLength) return sendData(data);
    return { ...sendData(data.sublist(0, bytes)), canSendMore: false };
  };
}
