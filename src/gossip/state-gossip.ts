/**
 * Spreads batches of the replicated state by gossipsub. Small batches travel in the message. For larger ones only an IHAVE
 * message spreads, as in Plumtree: a node that receives it requests the body from the sender, validates it, and only then
 * relays the IHAVE. So every peer that relays one can be asked for the body, and a body reaches each node about once.
 *
 * What gossip does not deliver, reconciliation does.
 */
import { equals } from "uint8arrays/equals";
import { badFormat } from "../core/codec.ts";
import { toCoterieError } from "../core/errors.ts";
import { sha256 } from "../core/identity.ts";
import { peerIdOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { PeerId, PubSub, ValidationResult } from "../core/ports.ts";
import type { LocalBatch } from "../state/author/author.ts";
import {
  type BatchHead,
  decodeBatchHead,
  joinBatch,
  peekBundle,
  splitBatch,
} from "../state/format/bundle.ts";
import { headerHash, verifyHeader } from "../state/format/header.ts";
import { timestampLimit, timestampMs } from "../state/hybrid-clock.ts";
import { BodyRequestRunner, type BodyRequestRunnerDeps } from "./body-request-runner.ts";
import { gossipLimits } from "./limits.ts";
import {
  decodeBundleMessage,
  decodeBatchAnnouncement,
  encodeBundleMessage,
  encodeBatchAnnouncement,
  type BatchAnnouncement,
  isBatchAnnouncement,
  stateTopic,
} from "./messages.ts";
import { GossipReceiver, type GossipReceiverDeps } from "./receiver.ts";
import { RelayPruner } from "./relay-pruner.ts";

export type StateGossipDeps = BodyRequestRunnerDeps &
  GossipReceiverDeps & {
    readonly pubsub: PubSub;
    readonly network: Uint8Array;
    /** Called if a peer announced a batch that could not be fetched: reconcile with it. */
    readonly onMissedBatch: (peer: PeerId) => void;
    /** Called if neighbours may lack batches that this node did not relay. */
    readonly onUnrelayed: () => void;
  };

export class StateGossip {
  readonly #deps: StateGossipDeps;
  readonly #receiver: GossipReceiver;
  readonly #bodyRequests: BodyRequestRunner;
  readonly #topic: string;
  readonly #pruner: RelayPruner;

  constructor(deps: StateGossipDeps) {
    this.#deps = deps;
    this.#receiver = new GossipReceiver(deps);
    this.#bodyRequests = new BodyRequestRunner(deps);
    this.#topic = stateTopic(deps.network);
    this.#pruner = new RelayPruner({
      clock: deps.clock,
      meshPeers: () => deps.pubsub.meshPeers(this.#topic),
      onEnded: deps.onUnrelayed,
    });
  }

  start(): void {
    this.#bodyRequests.start();
  }

  stop(): void {
    this.#receiver.stop();
    this.#bodyRequests.stop();
  }

  /** Bytes of bodies that were requested from peers and by peers. */
  bodyTraffic(): { bytesIn: number; bytesOut: number } {
    return this.#bodyRequests.traffic();
  }

  onPeerLost(peer: PeerId): void {
    this.#bodyRequests.onPeerLost(peer);
    this.#pruner.forget(peer);
  }

  /** Resolves with the number of peers that the batch was sent to. */
  async publish({ bundle }: LocalBatch): Promise<number> {
    const { pubsub } = this.#deps;
    const { head, body } = splitBatch(bundle);
    const message = encodeBundleMessage(bundle);
    if (message !== undefined && bundle.length - head.length <= gossipLimits.gossipInlineBytesMax) {
      return pubsub.publish(this.#topic, message);
    }
    const hash = sha256(body);
    this.#bodyRequests.cacheBody(hash, body);
    return pubsub.publish(
      this.#topic,
      encodeBatchAnnouncement({ head, size: body.length, hash }),
      "mesh",
    );
  }

  /** See `GossipReceiver.takeDelivered`. */
  takeDelivered(bundles: readonly Uint8Array[], from: PeerId): void {
    this.#receiver.takeDelivered(bundles, from);
  }

  /** Handles a message; parameters as of `TopicValidator`. */
  receive(
    data: Uint8Array,
    from: PeerId,
    sources: () => readonly PeerId[],
  ): ValidationResult | Promise<ValidationResult> {
    const bundle = decodeBundleMessage(data);
    if (bundle !== undefined) return this.#onBundle(bundle, from, sources);
    if (isBatchAnnouncement(data)) return this.#onIHave(data, from, sources);
    this.#deps.metrics.count("gossip.unknown_message");
    return "ignore";
  }

  #onBundle(
    bundle: Uint8Array,
    from: PeerId,
    sources: () => readonly PeerId[],
  ): ValidationResult | Promise<ValidationResult> {
    const prune = (result: ValidationResult): ValidationResult =>
      this.#prune(result, bundle, from, sources);
    const result = this.#receiver.receive(bundle, from);
    return typeof result === "string" ? prune(result) : result.then(prune);
  }

  /** Keeps gossipsub from relaying an accepted batch, or its announcement, to peers that get it anyway. */
  #prune(
    result: ValidationResult,
    bundle: Uint8Array,
    from: PeerId,
    sources: () => readonly PeerId[],
  ): ValidationResult {
    if (result !== "accept") return result;
    const { author, stamp } = peekBundle(bundle)!;
    if (peerIdOf(author) !== from || !this.#pruner.isRedundant(from, timestampMs(stamp), sources))
      return result;
    this.#deps.metrics.count("gossip.relays_pruned");
    return "ignore";
  }

  #onIHave(
    data: Uint8Array,
    from: PeerId,
    sources: () => readonly PeerId[],
  ): ValidationResult | Promise<ValidationResult> {
    let iHave: BatchAnnouncement;
    let batchHead: BatchHead;
    const { metrics, clock, rateLimiter, onMissedBatch } = this.#deps;
    try {
      iHave = decodeBatchAnnouncement(data);
      batchHead = decodeBatchHead(iHave.head);
      if (!rateLimiter.admitFrom(from, batchHead.header.count, clock.monotonicMs())) {
        metrics.count("gossip.peer_over_rate");
        onMissedBatch(from);
        return "ignore";
      }
      this.#verifyHead(batchHead, iHave.size);
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      return this.#receiver.reject(from, { code, reason });
    }
    const ignoredAs = this.#reasonToIgnore(batchHead);
    if (ignoredAs === undefined) return this.#fetchBody(iHave, from, sources);
    metrics.count(`gossip.${ignoredAs}`);
    if (ignoredAs !== "future") onMissedBatch(from);
    return "ignore";
  }

  /** Throws if every node would find the IHAVE message invalid. */
  #verifyHead({ header, encoded, signature }: BatchHead, size: number): void {
    if (!equals(header.network, this.#deps.network)) badFormat("a batch of another network");
    if (size === 0 || size > limits.syncBundleBytesMax) badFormat("body size out of range");
    if (!verifyHeader(encoded, header.author, signature)) badFormat("wrong signature");
  }

  /**
   * Returns the name of a counter if the body is not to be fetched now: its author is over the rate limit, or its timestamp is
   * ahead of the local clock or long past. Reconciliation handles those.
   */
  #reasonToIgnore({ header, encoded }: BatchHead): string | undefined {
    const { stamp } = header;
    const { rateLimiter, clock, state } = this.#deps;
    const wallMs = clock.wallMs();
    if (stamp > timestampLimit(state.clock.timeMs(wallMs))) return "future";
    if (wallMs - timestampMs(stamp) > gossipLimits.freshMs) return "stale";
    const batch = { header, hash: headerHash(encoded) };
    return rateLimiter.admitAuthor(batch, clock.monotonicMs()) ? undefined : "author_over_rate";
  }

  async #fetchBody(
    iHave: BatchAnnouncement,
    from: PeerId,
    sources: () => readonly PeerId[],
  ): Promise<ValidationResult> {
    // copies, so that the whole message is not kept in memory meanwhile
    const head = new Uint8Array(iHave.head);
    const hash = new Uint8Array(iHave.hash);
    const body = await this.#bodyRequests.request({ hash, size: iHave.size, from, sources });
    if (typeof body === "string") {
      const { clock, rateLimiter, onMissedBatch } = this.#deps;
      if (body === "unsent") rateLimiter.chargeUnsentBody(from, clock.monotonicMs());
      onMissedBatch(from);
      return "ignore";
    }
    let bundle: Uint8Array;
    try {
      bundle = joinBatch(head, body);
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      return this.#receiver.reject(from, { code, reason });
    }
    const result = this.#receiver.validate(bundle, from);
    if (result === "accept") this.#bodyRequests.cacheBody(hash, body);
    return this.#prune(result, bundle, from, sources);
  }
}
