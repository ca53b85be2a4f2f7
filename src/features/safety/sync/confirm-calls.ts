/**
 * Carries the questions of writes that wait for copies. Opening a channel costs more than such a
 * question, so these calls follow one another on a channel that stays open for a moment.
 */
import { raceSignal, withDeadline } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { encodeFrame, readFrames } from "../../../core/framing.ts";
import type { BulkChannel, MemberCalls, PeerId } from "../../../core/ports.ts";
import {
  abortCall,
  type CallContext,
  callFraming,
  callLimits,
  nextMessage,
} from "../../framework/member-calls.ts";

const purpose = "/coterie/confirm/1.0.0";
/** The server waits longer, so it does not close a channel that is about to be used. */
const idleMs = 5_000;

type OpenChannel = { readonly channel: BulkChannel; readonly read: () => Promise<Uint8Array> };

export class ConfirmCalls implements MemberCalls {
  readonly #context: CallContext;
  readonly #audits: MemberCalls;
  readonly #idle = new Map<PeerId, OpenChannel & { readonly cancelClose: () => void }>();

  /** A member that has no channel left for these calls answers the same questions through `audits`. */
  constructor(context: CallContext, audits: MemberCalls) {
    this.#context = context;
    this.#audits = audits;
  }

  async call(peer: PeerId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const { clock } = this.#context;
    try {
      return await withDeadline(clock, callLimits.callMsMax, signal, (inTime) =>
        this.#exchange(peer, request, inTime),
      );
    } catch (error) {
      const { code } = toCoterieError(error);
      if (code !== "REFUSED" && code !== "OVERLOADED") throw error;
      return this.#audits.call(peer, request, signal);
    }
  }

  serve(handler: MemberCalls["call"]): () => void {
    const stopped = new AbortController();
    const stopAccepting = this.#context.net.bulk.on(purpose, {
      channelsMax: callLimits.servedMax,
      channelsPerPeerMax: callLimits.callsPerPeerMax,
      handle: (channel) => void this.#respond(withReader(channel), handler, stopped.signal),
    });
    return () => {
      stopAccepting();
      stopped.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
    };
  }

  async #exchange(peer: PeerId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const open = this.#takeIdle(peer) ?? (await this.#open(peer, signal));
    try {
      // A failed write also fails the read, which has the member's reason.
      open.channel.write(encodeFrame(request, callFraming)).catch(() => undefined);
      const response = await raceSignal(open.read(), signal);
      this.#closeIdle(peer);
      const cancelClose = this.#context.clock.after(idleMs, () => this.#closeIdle(peer));
      this.#idle.set(peer, { ...open, cancelClose });
      return response;
    } catch (error) {
      open.channel.abort(toCoterieError(error));
      throw error;
    }
  }

  async #open(peer: PeerId, signal: AbortSignal): Promise<OpenChannel> {
    const channel = await this.#context.net.bulk.open(peer, purpose, signal, "libp2p");
    channel.onClose(() => {
      if (this.#idle.get(peer)?.channel === channel) this.#takeIdle(peer);
    });
    return withReader(channel);
  }

  #takeIdle(peer: PeerId): OpenChannel | undefined {
    const idle = this.#idle.get(peer);
    this.#idle.delete(peer);
    idle?.cancelClose();
    return idle;
  }

  #closeIdle(peer: PeerId): void {
    this.#takeIdle(peer)?.channel.abort(new CoterieError("ABORTED", "the channel is idle"));
  }

  async #respond(
    { channel, read }: OpenChannel,
    handler: MemberCalls["call"],
    stopped: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#context;
    const late = (): void => channel.abort(new CoterieError("TIMEOUT", "the call took too long"));
    for (;;) {
      const cancel = clock.after(idleMs + callLimits.callMsMax, late);
      try {
        const request = await read();
        await clock.sleep(0); // Gossip that came with the question is applied first.
        stopped.throwIfAborted();
        await channel.write(
          encodeFrame(await handler(channel.peer, request, stopped), callFraming),
        );
      } catch (error) {
        return abortCall(this.#context, channel, error);
      } finally {
        cancel();
      }
    }
  }
}

function withReader(channel: BulkChannel): OpenChannel {
  const messages = readFrames(channel, callFraming);
  return { channel, read: () => nextMessage(messages) };
}
