/**
 * Carries the calls between holders and keepers. Unlike those of member-calls.ts, a message can be large and slow. A channel serves one call
 * at a time, and stays open for the next.
 */
import { raceSignal } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { MemberCalls, PeerId } from "../../../core/ports.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { abortCall } from "../../framework/member-calls.ts";
import { keeperLimits } from "./limits.ts";
import { Link, type LinkDeps } from "./link.ts";
import { type KeeperCalls, responseBytesMax } from "./protocol.ts";

const purpose = "/coterie/keeper/1.0.0";

export type ChannelsDeps = LinkDeps &
  Pick<FeatureContext, "log" | "net" | "node"> & {
    /** True for members whose requests may be large. */
    isWriter(peer: PeerId): boolean;
  };

type Idle = { readonly link: Link; readonly isBulk: boolean; readonly cancelClose: () => void };

export function keeperChannels(deps: ChannelsDeps): KeeperCalls {
  const idle = new Set<Idle>();
  const open = async (peer: PeerId, signal: AbortSignal, isBulk: boolean): Promise<Link> => {
    for (const each of idle) {
      if (each.link.channel.peer !== peer || each.isBulk !== isBulk) continue;
      idle.delete(each);
      each.cancelClose();
      if (!each.link.signal.aborted) return each.link;
    }
    const transport = isBulk ? undefined : "libp2p";
    return new Link(deps, await deps.net.bulk.open(peer, purpose, signal, transport));
  };
  const close = (each: Idle): void => {
    idle.delete(each);
    each.cancelClose();
    each.link.channel.abort(new CoterieError("UNREACHABLE", "the channel is no longer needed"));
  };
  const keep = (link: Link, isBulk: boolean): void => {
    const cancelClose = deps.clock.after(keeperLimits.idleChannelMs, () => close(each));
    const each = { link, isBulk, cancelClose };
    idle.add(each);
  };
  const turnsOf = turnsByPeer();
  return {
    call: (peer, request, signal, isBulk = false) =>
      turnsOf(peer).run(async () => {
        const link = await open(peer, signal, isBulk);
        try {
          const response = await raceSignal(exchange(link, request), signal);
          keep(link, isBulk);
          return response;
        } catch (error) {
          link.channel.abort(toCoterieError(error));
          throw error;
        }
      }, signal),
    serve(handler) {
      const stop = serve(deps, handler);
      return () => {
        stop();
        idle.forEach(close);
      };
    },
  };
}

function turnsByPeer(): (peer: PeerId) => Semaphore {
  const turns = new Map<PeerId, Semaphore>();
  return (peer) => {
    if (!turns.has(peer)) turns.set(peer, new Semaphore(keeperLimits.callsPerPeerMax));
    return turns.get(peer)!;
  };
}

async function exchange(link: Link, request: Uint8Array): Promise<Uint8Array> {
  await link.send(request);
  const length = await link.nextLength();
  if (length === undefined)
    throw new CoterieError("UNREACHABLE", "the channel ended before the answer");
  return link.receive(length, responseBytesMax(request));
}

function serve(deps: ChannelsDeps, handler: MemberCalls["call"]): () => void {
  const { callsPerPeerMax, channelsMax, messageBytesMax, smallMessageBytesMax } = keeperLimits;
  const links = new Set<Link>();
  // A turn outlasts its channel, so a member that hangs up and asks again cannot pile up work.
  const turnsOf = turnsByPeer();
  const answer = async (link: Link, length: number): Promise<void> => {
    const { peer } = link.channel;
    const bytesMax = deps.isWriter(peer) ? messageBytesMax : smallMessageBytesMax;
    const request = await link.receive(length, bytesMax);
    const response = await handler(peer, request, link.signal).catch((error: unknown) => {
      // The caller only learns that the channel was lost.
      const { code, message } = toCoterieError(error);
      if (code !== "BAD_FORMAT")
        deps.log.warn("could not answer a request for a sealed copy", { peer, reason: message });
      throw error;
    });
    await link.send(response);
  };
  const respond = async (link: Link): Promise<void> => {
    for (;;) {
      const length = await link.nextLength();
      if (length === undefined) return link.channel.end();
      await turnsOf(link.channel.peer).run(() => answer(link, length), link.signal);
    }
  };
  const stop = deps.net.bulk.on(purpose, {
    channelsMax,
    // A caller has idle channels of both kinds, and others that are still closing.
    channelsPerPeerMax: 4 * callsPerPeerMax,
    handle(channel) {
      const link = new Link(deps, channel);
      links.add(link);
      channel.onClose(() => links.delete(link));
      respond(link).catch((error: unknown) => abortCall(deps, channel, error));
    },
  });
  return () => {
    stop();
    for (const { channel } of links)
      channel.abort(new CoterieError("UNREACHABLE", "it has stopped"));
  };
}
