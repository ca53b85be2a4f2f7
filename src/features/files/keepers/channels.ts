/** Carries the calls between holders and keepers, whose messages can be large and slow. */
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { BulkChannel, PeerId } from "../../../core/ports.ts";
import { Semaphores } from "../../../core/semaphore.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import {
  type BulkCalls,
  type CallContext,
  type CallLink,
  memberCalls,
} from "../../framework/member-calls.ts";
import { keeperLimits } from "./limits.ts";
import { Link, type LinkDeps } from "./link.ts";
import { responseBytesMax } from "./protocol.ts";

export type ChannelsDeps = CallContext &
  LinkDeps &
  Pick<FeatureContext, "log"> & {
    /** True for members whose requests may be large. */
    isWriter(peer: PeerId): boolean;
  };

export function keeperChannels(deps: ChannelsDeps): BulkCalls {
  const { callsPerPeerMax } = keeperLimits;
  // A turn outlasts its channel, so a member that hangs up and asks again cannot pile up work.
  const answerTurns = new Semaphores<PeerId>(callsPerPeerMax);
  return memberCalls(deps, {
    purpose: "/coterie/keeper/1.0.0",
    keepOpen: true,
    link: (channel) => callLink(deps, channel, answerTurns),
    callsPerPeerMax,
    // A caller has idle channels of both kinds, and others that are still closing.
    channelsPerPeerMax: 4 * callsPerPeerMax,
  });
}

function callLink(deps: ChannelsDeps, channel: BulkChannel, turns: Semaphores<PeerId>): CallLink {
  const { messageBytesMax, smallMessageBytesMax } = keeperLimits;
  const { peer } = channel;
  const link = new Link(deps, channel);
  // The caller only learns that the channel was lost.
  const logAndThrow = (error: unknown): never => {
    const { code, message } = toCoterieError(error);
    if (code !== "BAD_FORMAT")
      deps.log.warn("could not answer a request for a sealed copy", { peer, reason: message });
    throw error;
  };
  return {
    async ask(request) {
      await link.send(request);
      const length = await link.nextLength();
      if (length === undefined)
        throw new CoterieError("UNREACHABLE", "the channel ended before the answer");
      return link.receive(length, responseBytesMax(request));
    },
    async answer(respond) {
      const length = await link.nextLength();
      if (length === undefined) return false;
      const receiveAndRespond = async (): Promise<void> => {
        const bytesMax = deps.isWriter(peer) ? messageBytesMax : smallMessageBytesMax;
        const request = await link.receive(length, bytesMax);
        await link.send(await respond(request).catch(logAndThrow));
      };
      await turns.run(peer, receiveAndRespond, link.signal);
      return true;
    },
  };
}
