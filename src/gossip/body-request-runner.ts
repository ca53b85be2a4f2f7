/** Fetches batch bodies from peers as `BodyRequests` decides, and serves the bodies in the message cache to others. */
import { bytesKey } from "../core/codec.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { PenaltyReason } from "../core/peer-penalties.ts";
import type { Clock, FrameChannel, Log, Metrics, Net, PeerId } from "../core/ports.ts";
import { OutboundStreams } from "../core/stream-pool.ts";
import { type BodyRequestEffect, BodyRequests, type WantedBody } from "./body-requests.ts";
import { gossipLimits } from "./limits.ts";
import { MessageCache } from "./message-cache.ts";
import { decodeBodyRequest, encodeBodyResponse } from "./messages.ts";

export type BodyRequestRunnerDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly net: Net;
  readonly penalize: (peer: PeerId, reason: PenaltyReason) => void;
};

/** `unsent` if no peer sent the body in time, `refused` if too many requests are pending. */
export type MissingBody = "unsent" | "refused";

export class BodyRequestRunner {
  readonly #deps: BodyRequestRunnerDeps;
  readonly #requests: BodyRequests;
  readonly #cache = new MessageCache();
  readonly #outboundStreams: OutboundStreams;
  readonly #inboundStreams = new Set<FrameChannel>();
  /** The results that callers of `request` wait for, by the key of the body. */
  readonly #results = new Map<string, PromiseWithResolvers<Uint8Array | MissingBody>>();
  #cancelTick: (() => void) | undefined;
  #stopped = false;
  #bytesIn = 0;
  #bytesOut = 0;

  constructor(deps: BodyRequestRunnerDeps) {
    this.#deps = deps;
    this.#requests = new BodyRequests(
      (effect) => this.#perform(effect),
      (peer) => deps.net.roundTripMs(peer),
    );
    this.#outboundStreams = new OutboundStreams({
      clock: deps.clock,
      open: (peer, signal) => deps.net.openPull(peer, signal),
      onFrame: (peer, frame) => this.#onFrame(peer, frame),
      onLost: (peer, failure) => this.#onStreamLost(peer, failure),
    });
  }

  start(): void {
    this.#deps.net.onPull((channel) => void this.#serve(channel));
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelTick?.();
    const reason = new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
    this.#outboundStreams.abortAll(reason);
    for (const channel of this.#inboundStreams) channel.abort(reason);
    for (const { resolve } of this.#results.values()) resolve("refused");
    this.#results.clear();
  }

  /** Bytes of body responses received and sent. */
  traffic(): { bytesIn: number; bytesOut: number } {
    return { bytesIn: this.#bytesIn, bytesOut: this.#bytesOut };
  }

  /** Makes a body available to peers for a while. */
  cacheBody(hash: Uint8Array, body: Uint8Array): void {
    if (this.#stopped) return;
    const nowMs = this.#deps.clock.monotonicMs();
    this.#cache.put(bytesKey(hash), body, nowMs);
    this.#scheduleTick(nowMs + gossipLimits.messageCacheMs);
  }

  request(wanted: WantedBody): Promise<Uint8Array | MissingBody> {
    const { clock, metrics } = this.#deps;
    const key = bytesKey(wanted.hash);
    const pending = this.#results.get(key);
    if (pending !== undefined) return pending.promise; // Another batch has the same body.
    if (this.#stopped || !this.#requests.request(wanted, clock.monotonicMs())) {
      metrics.count("gossip.body_requests_refused");
      return Promise.resolve("refused");
    }
    const result = Promise.withResolvers<Uint8Array | MissingBody>();
    this.#results.set(key, result);
    this.#tick();
    return result.promise;
  }

  onPeerLost(peer: PeerId): void {
    const reason = new CoterieError("UNREACHABLE", "the connection is closed");
    this.#outboundStreams.abort(peer, reason);
    this.#requests.onStreamLost(peer, this.#deps.clock.monotonicMs());
  }

  #perform(effect: BodyRequestEffect): void {
    const { metrics, penalize } = this.#deps;
    switch (effect.kind) {
      case "request":
        this.#outboundStreams.send(effect.peer, effect.hash);
        return;
      case "reset":
        metrics.count("gossip.body_streams_reset");
        this.#outboundStreams.abort(effect.peer, new CoterieError("ABORTED", effect.reason));
        return;
      case "done":
        if (effect.body === undefined) metrics.count("gossip.body_requests_failed");
        this.#results.get(effect.key)?.resolve(effect.body ?? "unsent");
        this.#results.delete(effect.key);
        return;
      case "penalize":
        penalize(effect.peer, { code: effect.error.code, reason: effect.error.message });
    }
  }

  #onFrame(peer: PeerId, frame: Uint8Array): void {
    this.#bytesIn += frame.length;
    this.#requests.onFrame(peer, frame, this.#deps.clock.monotonicMs());
    this.#tick();
  }

  #onStreamLost(peer: PeerId, { message: reason }: CoterieError): void {
    this.#deps.log.debug("body request stream lost", { peer, reason });
    this.#requests.onStreamLost(peer, this.#deps.clock.monotonicMs());
    this.#tick();
  }

  /** Answers requests one at a time, under the transport's back-pressure. */
  async #serve(channel: FrameChannel): Promise<void> {
    const { clock, penalize, log } = this.#deps;
    const { peer } = channel;
    if (this.#stopped) {
      channel.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
      return;
    }
    this.#inboundStreams.add(channel);
    try {
      for await (const frame of channel.frames) {
        const key = bytesKey(decodeBodyRequest(frame));
        const body = this.#cache.takeFor(peer, key, clock.monotonicMs());
        for (const response of encodeBodyResponse(body)) {
          await channel.send(response);
          this.#bytesOut += response.length;
        }
      }
      await channel.close();
    } catch (thrown) {
      const error = toCoterieError(thrown);
      if (error.code === "BAD_FORMAT") penalize(peer, { code: error.code, reason: error.message });
      log.debug("inbound body request stream lost", { peer, reason: error.message });
      channel.abort(error);
    } finally {
      this.#inboundStreams.delete(channel);
    }
  }

  /** Handles timeouts, closes idle streams and expires cached bodies. */
  #tick(): void {
    if (this.#stopped) return;
    const nowMs = this.#deps.clock.monotonicMs();
    const nextMs = Math.min(
      this.#requests.tick(nowMs),
      this.#cache.expire(nowMs) ?? Number.POSITIVE_INFINITY,
      this.#outboundStreams.closeIdle(gossipLimits.bodyRequestIdleMs),
    );
    this.#cancelTick?.();
    this.#cancelTick = undefined;
    this.#scheduleTick(nextMs);
  }

  #scheduleTick(atMs: number): void {
    if (atMs === Number.POSITIVE_INFINITY || this.#cancelTick !== undefined) return;
    const { clock } = this.#deps;
    this.#cancelTick = clock.after(Math.max(1, atMs - clock.monotonicMs()), () => {
      this.#cancelTick = undefined;
      this.#tick();
    });
  }
}
