import { toCoterieError } from "../../../core/errors.ts";
import type { PeerId, ValidationResult } from "../../../core/ports.ts";
import { TokenBuckets } from "../../../core/token-bucket.ts";
import { removedError } from "../../../trust/removed.ts";
import type { Roster } from "../../../trust/roster.ts";
import { untrustedError } from "../../../trust/untrusted.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { Audience } from "./audience.ts";
import { pack, unpack } from "./bundle.ts";
import { encodeUserEvent, eventsTopic, type UserEvent, verifyUserEvent } from "./event.ts";
import { EventQueue, type QueuedEvent } from "./event-queue.ts";
import { eventLimits } from "./limits.ts";
import { Outbox } from "./outbox.ts";
import { numberedSalts, Sequencer } from "./sequence.ts";

type Subscriber = {
  readonly topic: string;
  readonly queue: EventQueue;
  readonly onEvent: ((isQueued: boolean) => void) | undefined;
  /** The authors whose loss of messages it has yet to be told of. */
  readonly losses: Set<PeerId>;
};

export class UserEvents {
  readonly #context: EventsContext;
  readonly #gossipTopic: string;
  readonly #subscribers = new Set<Subscriber>();
  readonly #outbox: Outbox;
  readonly #salts: Generator<Uint8Array, never>;
  readonly #sequencer: Sequencer<readonly UserEvent[]>;
  readonly #authors = new TokenBuckets({
    burst: eventLimits.authorBurst,
    perSecond: eventLimits.authorPerSecond,
  });
  readonly #peers = new TokenBuckets({
    burst: eventLimits.peerBurst,
    perSecond: eventLimits.peerPerSecond,
  });

  constructor(context: EventsContext) {
    const { admission, clock, members, metrics, net, network, node, random } = context;
    this.#context = context;
    this.#gossipTopic = eventsTopic(network.id);
    this.#salts = numberedSalts(clock, random);
    const audience = new Audience({
      clock,
      members,
      neighbours: () => net.connected(),
      isTrusted: (peer) => admission.roster.isMember(peer) && !admission.roster.isUntrusted(peer),
    });
    this.#outbox = new Outbox({
      clock,
      mayBundle: () => audience.readsBundles,
      onAccepted: (event) => this.#deliver(event),
      send: (events) => this.#send(events),
    });
    this.#sequencer = new Sequencer({
      clock,
      metrics,
      deliver: (events) => events.forEach((event) => this.#deliver(event)),
      onLoss: (author) => this.#subscribers.forEach(({ losses }) => losses.add(author)),
    });
    node.subscribe(this.#gossipTopic, (data, from) => this.#receive(data, from));
  }

  /**
   * Waits until the event is in the next message, and resolves with the number of peers that events are sent to. Subscribers on this
   * node have it by then. Throws `REFUSED` for events that others would drop.
   */
  async publish(topic: string, data: Uint8Array, signal?: AbortSignal): Promise<number> {
    const { admission, identity, node } = this.#context;
    if (admission.roster.standingOf(identity.peer)?.kind === "removed")
      throw removedError("publish events");
    if (admission.roster.isUntrusted(identity.peer)) throw untrustedError("publish events");
    await this.#outbox.add({ topic, author: identity.peer, data }, signal);
    return node.countRecipients(this.#gossipTopic);
  }

  /** The events of one topic from now on, in pages. A slow reader misses those that exceed its queue. */
  async *subscribe(topic: string, signal: AbortSignal): AsyncGenerator<QueuedEvent[], void> {
    const queue = new EventQueue();
    const stop = this.listen(topic, queue);
    try {
      for (;;) yield queue.remove((await queue.peek(eventLimits.pageEventsMax, signal)).length);
    } finally {
      stop();
    }
  }

  /**
   * Fills the queue until the returned function is called.
   * @internal
   */
  listen(topic: string, queue: EventQueue, onEvent?: (isQueued: boolean) => void): () => void {
    const subscriber: Subscriber = { topic, queue, onEvent, losses: new Set() };
    this.#subscribers.add(subscriber);
    return () => this.#subscribers.delete(subscriber);
  }

  /** Sends the events that `publish` has accepted. */
  stop(): Promise<void> {
    this.#sequencer.flush();
    return this.#outbox.stop();
  }

  async #send(events: readonly UserEvent[]): Promise<void> {
    const { identity, log, metrics, network, node } = this.#context;
    try {
      const bytes = encodeUserEvent(pack(events), network.id, identity, this.#salts.next().value);
      // If large messages went only to the mesh, small ones would overtake them all the time.
      await node.publish(this.#gossipTopic, bytes, "flood");
    } catch (error) {
      metrics.count("events.unsent");
      log.warn("could not send events", { reason: toCoterieError(error).message });
    }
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
        // an honest node never sends so much
        return from === author
          ? this.#refuseFlood(from, "author_over_rate")
          : this.#ignore("author_over_rate");
      }
      return this.#accept(verified.event, verified.salt);
    }
    const { result, reason } = verified;
    metrics.count(`events.${result}`);
    log.debug("dropped an event", { from, reason });
    return result;
  }

  #accept(packed: UserEvent, salt: Uint8Array): ValidationResult {
    let events: UserEvent[];
    try {
      events = unpack(packed);
    } catch {
      return this.#ignore("bad_bundle"); // A 0.9.0 relay cannot validate bundles, so no peer is penalized.
    }
    this.#sequencer.add(packed.author, salt, events);
    return "accept";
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
    let copy: UserEvent | undefined;
    for (const { topic, queue, onEvent, losses } of this.#subscribers) {
      if (topic !== event.topic) continue;
      // A view would keep its whole bundle in memory, beyond the bound of the queue.
      copy ??= { ...event, data: new Uint8Array(event.data) };
      const isQueued = queue.put(losses.has(event.author) ? { ...copy, afterLoss: true } : copy);
      if (isQueued) losses.delete(event.author);
      else this.#context.metrics.count("events.slow_subscriber");
      onEvent?.(isQueued);
    }
  }
}

type EventsContext = Pick<
  FeatureContext,
  "clock" | "identity" | "log" | "members" | "metrics" | "network" | "node" | "random"
> & {
  readonly net: Pick<FeatureContext["net"], "connected">;
  readonly admission: { readonly roster: Pick<Roster, "isMember" | "isUntrusted" | "standingOf"> };
};
