/**
 * Implements `PubSub` with gossipsub. The message handler runs as a topic validator: once per message, before the message
 * is relayed. The peers that send the same message are recorded, because each of
 * them has the content that the message announces. Small messages go to all subscribers, for low latency; larger ones go
 * only to mesh peers, to save bandwidth.
 */
import { TopicValidatorResult } from "@chainsafe/libp2p-gossipsub";
import type { RPC } from "@chainsafe/libp2p-gossipsub/message";
import type { PeerId as Libp2pPeerId } from "@libp2p/interface";
import QuickLRU from "quick-lru";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type {
  GossipReach,
  MessageValidator,
  Log,
  Metrics,
  PeerId,
  PubSub,
  ValidationResult,
} from "../../core/ports.ts";
import { type GossipRouter, messageId, messageIdText, topicScoreParams } from "./gossipsub.ts";
import { patchRouter } from "./patches/gossipsub.ts";

const validatorResults: Readonly<Record<ValidationResult, TopicValidatorResult>> = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject,
};

/** Without traffic, a heartbeat only expires caches and backoffs. */
const quietHeartbeatTicks = 15;

type Libp2pPubSubDeps = {
  readonly router: GossipRouter;
  readonly metrics: Metrics;
  readonly log: Log;
  /** Drops a peer's connections. */
  disconnect(peer: Libp2pPeerId): void;
};

export class Libp2pPubSub implements PubSub {
  readonly #router: GossipRouter;
  readonly #metrics: Metrics;
  readonly #log: Log;
  readonly #disconnect: (peer: Libp2pPeerId) => void;
  readonly #topics = new Set<string>();
  /** The senders of the latest messages, by message id. */
  readonly #senders = new QuickLRU<string, Set<PeerId>>({ maxSize: 1_024 });
  #receive: MessageValidator = () => "ignore";
  #ticksToHeartbeat = 0;

  constructor(deps: Libp2pPubSubDeps) {
    this.#router = deps.router;
    this.#metrics = deps.metrics;
    this.#log = deps.log;
    this.#disconnect = deps.disconnect;
    this.#observeRouter();
  }

  subscribe(topic: string): void {
    if (this.#topics.has(topic)) return;
    this.#topics.add(topic);
    this.#router.score.params.topics[topic] = topicScoreParams;
    this.#router.topicValidators.set(topic, (from, message) =>
      this.#validate(topic, message.data, from.toString()),
    );
    this.#router.subscribe(topic);
  }

  async publish(topic: string, data: Uint8Array, reach: GossipReach = "all"): Promise<number> {
    if (data.length > limits.gossipMessageBytesMax) {
      throw new CoterieError(
        "TOO_LARGE",
        `a gossip message has at most ${limits.gossipMessageBytesMax} bytes; this one has ${data.length}`,
      );
    }
    // the router would mark it as seen, and drop each retry as a duplicate
    if (this.countRecipients(topic) === 0) return 0;
    this.#ticksToHeartbeat = 0;
    const floodPublish =
      reach === "flood" || (reach === "all" && data.length <= limits.gossipFloodBytesMax);
    const options = { floodPublish };
    const { recipients } = await (this.#router as Publisher).publish(topic, data, options);
    this.#metrics.count("gossip.published");
    return recipients.length;
  }

  onMessage(handler: MessageValidator): void {
    this.#receive = handler;
  }

  meshPeers(topic: string): readonly PeerId[] {
    return this.#router.getMeshPeers(topic);
  }

  topics(): { topic: string; meshPeers: number; subscribers: number }[] {
    return [...this.#topics].map((topic) => ({
      topic,
      meshPeers: this.#router.getMeshPeers(topic).length,
      subscribers: this.#router.getSubscribers(topic).length,
    }));
  }

  /** Call it every second. Runs the router's heartbeat after traffic and while a mesh lacks peers, otherwise rarely. */
  tick(): void {
    if (--this.#ticksToHeartbeat > 0 && !this.#lacksMeshPeers()) return;
    this.#ticksToHeartbeat = quietHeartbeatTicks;
    this.#router.heartbeat().catch((error: unknown) => {
      this.#log.debug("a gossip heartbeat failed", { reason: toCoterieError(error).message });
    });
  }

  #lacksMeshPeers(): boolean {
    const router = this.#router;
    for (const [topic, { size }] of router.mesh) {
      if (size < router.opts.Dlo && size < router.getSubscribers(topic).length) return true;
    }
    return false;
  }

  /** A peer's subscription can arrive before the stream to it is open. */
  countRecipients(topic: string): number {
    const { topics, streamsOutbound } = this.#router;
    let count = 0;
    for (const peer of topics.get(topic) ?? []) if (streamsOutbound.has(peer)) count++;
    return count;
  }

  #validate(
    topic: string,
    data: Uint8Array,
    from: PeerId,
  ): TopicValidatorResult | Promise<TopicValidatorResult> {
    if (data.length > limits.gossipMessageBytesMax) {
      this.#metrics.count("gossip.oversize");
      return TopicValidatorResult.Reject;
    }
    this.#metrics.count("gossip.received");
    // not a Buffer, whose slice() does not copy
    const plain = new Uint8Array(data.buffer, data.byteOffset, data.length);
    const senders = new Set([from]);
    this.#senders.set(messageIdText(messageId({ topic, data })), senders);
    const result = this.#callReceiver(topic, plain, from, () => [...senders]);
    if (typeof result === "string") return this.#result(result);
    return result
      .catch((error: unknown) => this.#failed(error))
      .then((later) => this.#result(later));
  }

  #callReceiver(
    topic: string,
    data: Uint8Array,
    from: PeerId,
    sources: () => readonly PeerId[],
  ): ValidationResult | Promise<ValidationResult> {
    try {
      return this.#receive(topic, data, from, sources);
    } catch (error) {
      return this.#failed(error);
    }
  }

  #failed(error: unknown): ValidationResult {
    this.#metrics.count("gossip.receiver_failed");
    this.#log.error("the handler of gossip messages failed", {
      reason: toCoterieError(error).message,
    });
    return "ignore";
  }

  #result(result: ValidationResult): TopicValidatorResult {
    if (result !== "accept") this.#metrics.count(`gossip.${result}`);
    return validatorResults[result];
  }

  #observeRouter(): void {
    patchRouter(this.#router, {
      onDuplicate: (from, id) => {
        this.#metrics.count("gossip.duplicates");
        this.#senders.peek(id)?.add(from);
      },
      onMalformed: () => this.#metrics.count("gossip.malformed"),
      onOversize: (peer) => {
        this.#metrics.count("gossip.oversize");
        this.#disconnect(peer);
      },
      filter: (from, rpc) => {
        this.#ticksToHeartbeat = 0;
        return this.#filterMessages(from, rpc);
      },
    });
  }

  #filterMessages(from: Libp2pPeerId, rpc: RPC): RPC {
    if (rpc.messages.length === 0) return rpc;
    const messages = rpc.messages.filter((message) => this.#isValid(message));
    if (messages.length < rpc.messages.length) {
      this.#log.debug("dropped gossip messages", { from: from.toString() });
    }
    return { ...rpc, messages };
  }

  #isValid(message: RPC.Message): boolean {
    if (!this.#topics.has(message.topic)) {
      this.#metrics.count("gossip.unsubscribed");
      return false;
    }
    const signed = message.signature ?? message.seqno ?? message.key ?? message.from;
    if (signed === undefined) return true;
    this.#metrics.count("gossip.malformed");
    return false;
  }
}

/** `publish` with an option that its interface does not declare. */
type Publisher = {
  publish(
    topic: string,
    data: Uint8Array,
    options: { floodPublish: boolean },
  ): Promise<{ recipients: Libp2pPeerId[] }>;
};
