import { CoterieError } from "../../../core/errors.ts";
import type { PeerId, ValidationResult } from "../../../core/ports.ts";
import { TokenBucket, TokenBuckets } from "../../../core/token-bucket.ts";
import { removedError } from "../../../trust/removed.ts";
import type { Roster } from "../../../trust/roster.ts";
import { untrustedError } from "../../../trust/untrusted.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { encodeUserEvent, eventsTopic, type UserEvent, verifyUserEvent } from "./event.ts";
import { EventQueue, type QueuedEvent } from "./event-queue.ts";
import { eventLimits } from "./limits.ts";

export class UserEvents {
  readonly #context: EventsContext;
  readonly #subscribers = new Set<(event: UserEvent) => void>();
  readonly #published = new TokenBucket({
    burst: eventLimits.publishBurst,
    perSecond: eventLimits.publishPerSecond,
  });
  readonly #authors = new TokenBuckets({
    burst: eventLimits.authorBurst,
    perSecond: eventLimits.authorPerSecond,
  });
  readonly #peers = new TokenBuckets({
    burst: eventLimits.peerBurst,
    perSecond: eventLimits.peerPerSecond,
  });

  constructor(context: EventsContext) {
    this.#context = context;
    context.node.subscribe(eventsTopic(context.network.id), (data, from) => {
      return this.#receive(data, from);
    });
  }

  /**
   * Resolves with the number of peers that the event was sent to. Subscribers on this node receive it too. Throws `OVERLOADED`
   * or `REFUSED` for events that others would drop.
   */
  async publish(topic: string, data: Uint8Array): Promise<number> {
    const { admission, clock, identity, network, node, random } = this.#context;
    if (admission.roster.standingOf(identity.peer)?.kind === "removed")
      throw removedError("publish events");
    if (admission.roster.isUntrusted(identity.peer)) throw untrustedError("publish events");
    if (!this.#published.take(clock.monotonicMs())) {
      const { publishPerSecond } = eventLimits;
      const message = `a node can publish at most ${publishPerSecond} events a second`;
      throw new CoterieError("OVERLOADED", message, { hint: "publish fewer, larger events" });
    }
    const sentAtMs = clock.wallMs();
    const salt = random.bytes(8);
    const bytes = encodeUserEvent({ topic, data, sentAtMs }, network.id, identity, salt);
    const peers = await node.publish(eventsTopic(network.id), bytes);
    this.#deliver({ topic, author: identity.peer, sentAtMs, data });
    return peers;
  }

  /** The events of one topic from now on. A slow reader misses those that exceed its queue. */
  async *subscribe(topic: string, signal: AbortSignal): AsyncGenerator<QueuedEvent, void> {
    const queue = new EventQueue();
    const stop = this.listen(topic, queue);
    try {
      for (;;) {
        const [event] = await queue.peek(1, signal);
        queue.remove(1);
        yield event!;
      }
    } finally {
      stop();
    }
  }

  /**
   * Fills the queue until the returned function is called.
   * @internal
   */
  listen(topic: string, queue: EventQueue, onEvent?: (isQueued: boolean) => void): () => void {
    const receive = (event: UserEvent): void => {
      if (event.topic !== topic) return;
      const isQueued = queue.put(event);
      if (!isQueued) this.#context.metrics.count("events.slow_subscriber");
      onEvent?.(isQueued);
    };
    this.#subscribers.add(receive);
    return () => this.#subscribers.delete(receive);
  }

  #receive(data: Uint8Array, from: PeerId): ValidationResult {
    const { admission, clock, log, metrics, network } = this.#context;
    const nowMs = clock.monotonicMs();
    if (!this.#peers.take(from, nowMs)) return this.#refuseFlood(from, "peer_over_rate");
    const verified = verifyUserEvent(data, network.id, clock.wallMs());
    if ("event" in verified) {
      const { author } = verified.event;
      if (!admission.roster.isMember(author)) return this.#ignore("no_member");
      if (admission.roster.isUntrusted(author)) return this.#ignore("untrusted");
      if (!this.#authors.take(author, nowMs)) {
        // an honest node refuses to publish so much
        return from === author
          ? this.#refuseFlood(from, "author_over_rate")
          : this.#ignore("author_over_rate");
      }
      this.#deliver(verified.event);
      return "accept";
    }
    const { result, reason } = verified;
    metrics.count(`events.${result}`);
    log.debug("dropped an event", { from, reason });
    return result;
  }

  #refuseFlood(from: PeerId, counter: string): ValidationResult {
    const reason = "it far exceeded the event rate limit";
    this.#context.node.penalize(from, { code: "OVERLOADED", reason });
    return this.#ignore(counter);
  }

  #ignore(counter: string): ValidationResult {
    this.#context.metrics.count(`events.${counter}`);
    return "ignore";
  }

  #deliver(event: UserEvent): void {
    for (const receive of this.#subscribers) receive(event);
  }
}

type EventsContext = Pick<
  FeatureContext,
  "clock" | "identity" | "log" | "metrics" | "network" | "node" | "random"
> & {
  readonly admission: { readonly roster: Pick<Roster, "isMember" | "isUntrusted" | "standingOf"> };
};
