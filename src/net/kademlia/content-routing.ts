/**
 * Publishes and finds provider records in the DHT. A few nodes closest to a hash keep its records in memory for 48 hours,
 * unless they run out of room (`bounded-datastore.ts`). These nodes can leave, so each record is published again at intervals, one at a
 * time, and sooner after a failure. The DHT accepts SHA-256 multihashes.
 */
import { CID } from "multiformats/cid";
import { decode as decodeMultihash } from "multiformats/hashes/digest";
import { badFormat, bytesKey } from "../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { sha256 } from "../../core/identity.ts";
import type { Audience, Clock, Log, Metrics, PeerId, Providers, Random } from "../../core/ports.ts";
import type { BlindLinks } from "../blind-links.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { DialLimiter } from "../connections/dialer.ts";
import { netLimits } from "../limits.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { addProvider, closestTo, getProviders } from "./provider-records.ts";
import { ProviderSteps } from "./provider-steps.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { ProviderStep } from "../types.ts";

type ContentRoutingDeps = {
  readonly node: Libp2pNode;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly budget: DialLimiter;
  readonly peers: ConnectedPeers;
  readonly members: MemberRing;
  readonly links: Pick<BlindLinks, "isClear">;
  connect(peer: PeerId, signal: AbortSignal): Promise<unknown>;
};

type ProvidedKey = { readonly key: CID; readonly audience: Audience; dueMs: number };

const rawCodec = 0x55;

export class ContentRouting implements Providers {
  readonly #deps: ContentRoutingDeps;
  readonly #entries = new Map<string, ProvidedKey>();
  readonly #stopping = new AbortController();
  #cancel: (() => void) | undefined;

  constructor(deps: ContentRoutingDeps) {
    this.#deps = deps;
  }

  #scheduleCheck(): void {
    if (this.#entries.size === 0 || this.#stopping.signal.aborted) return;
    this.#cancel ??= this.#deps.clock.after(
      netLimits.reprovideCheckMs,
      () => void this.#reprovideDue(),
    );
  }

  stop(): void {
    this.#stopping.abort();
    this.#cancel?.();
  }

  /** Throws `OVERLOADED` over the limit, and `UNREACHABLE` if the DHT fails; it is retried in the background. */
  async provide(
    hash: Uint8Array,
    signal: AbortSignal,
    audience: Audience = "closest",
  ): Promise<void> {
    const key = cidOfHash(hash);
    const name = bytesKey(hash);
    if (!this.#entries.has(name) && this.#entries.size >= netLimits.providedMax) {
      throw new CoterieError(
        "OVERLOADED",
        `at most ${netLimits.providedMax} roots can be provided`,
      );
    }
    const entry = { key, audience, dueMs: 0 };
    this.#entries.set(name, entry);
    this.#scheduleCheck();
    await this.#announce(entry, signal);
  }

  withdraw(hash: Uint8Array): void {
    if (this.#entries.delete(bytesKey(hash))) this.#forget(cidOfHash(hash));
  }

  /** kad-dht keeps a record of its own, which it would serve and publish again for ever. Those on other nodes expire. */
  #forget(key: CID): void {
    const { node, log } = this.#deps;
    node.contentRouting.cancelReprovide(key).catch((error: unknown) => {
      log.debug("cannot remove a provider record", { reason: toCoterieError(error).message });
    });
  }

  /** As `RunningNet.traceProviders`. */
  async trace(hash: Uint8Array, signal: AbortSignal): Promise<ProviderStep[]> {
    const { node, clock } = this.#deps;
    const firstPeers = node.services.dht.routingTable.closestPeers(sha256(hash)).map(String);
    const recorder = new ProviderSteps({ self: node.peerId.toString(), clock, hash, firstPeers });
    await Array.fromAsync(this.find(hash, signal, recorder));
    return [...recorder.steps];
  }

  async *find(
    hash: Uint8Array,
    signal: AbortSignal,
    recorder?: ProviderSteps,
  ): AsyncGenerator<PeerId> {
    // With nobody to ask, kad-dht would wait for a peer until the deadline.
    if (this.#membersFor(cidOfHash(hash), "closest").length === 0) return;
    const until = [signal, this.#stopping.signal, AbortSignal.timeout(netLimits.findProvidersMs)];
    const seen = new Set([this.#deps.node.peerId.toString()]);
    for await (const peer of this.#search(cidOfHash(hash), AbortSignal.any(until), recorder)) {
      if (seen.has(peer)) continue;
      seen.add(peer);
      yield peer;
      if (seen.size > netLimits.providersMax) return;
    }
    if (signal.aborted) throw new CoterieError("ABORTED", "the search was cancelled");
  }

  /** Also asks the closest members directly: routing tables are sparse, so a lookup can miss them. */
  async *#search(key: CID, signal: AbortSignal, recorder?: ProviderSteps): AsyncGenerator<PeerId> {
    const { node, log, budget, connect } = this.#deps;
    const onError = (error: unknown): PeerId[] => {
      log.debug("a search for providers ended early", { reason: toCoterieError(error).message });
      return [];
    };
    const answers = this.#membersFor(key, "closest").map((peer) =>
      connect(peer, signal)
        .then(() =>
          getProviders(node, peer, key.multihash.bytes, signal, recorder?.watch("closest")),
        )
        .catch(onError),
    );
    const options = { signal, ...recorder?.watch("lookup") };
    const end = budget.lookup();
    try {
      for await (const { id } of node.contentRouting.findProviders(key, options))
        yield id.toString();
    } catch (error) {
      onError(error);
    } finally {
      end();
    }
    for (const answer of answers) yield* await answer;
  }

  #membersFor(key: CID, audience: Exclude<Audience, "nobody">): PeerId[] {
    const { node, peers, members, links } = this.#deps;
    const candidates = new Set([...peers.names(), ...(audience === "closest" ? members.live : [])]);
    candidates.delete(node.peerId.toString());
    return closestTo(key.multihash.bytes, candidates.values().filter(links.isClear));
  }

  /** kad-dht silently drops the record of a provider without addresses. */
  #canPublish(): boolean {
    const { links, node, peers } = this.#deps;
    return peers.names().some(links.isClear) && node.getMultiaddrs().length > 0;
  }

  async #announce(entry: ProvidedKey, signal: AbortSignal): Promise<void> {
    const { node, clock, random } = this.#deps;
    const { key, audience } = entry;
    // Renewing the local record also keeps kad-dht from publishing it to twenty peers.
    await node.services.dht.providers.addProvider(key, node.peerId);
    // The root may have been withdrawn before kad-dht wrote its record.
    if (!this.#entries.has(bytesKey(key.multihash.bytes))) return this.#forget(key);
    if (audience !== "nobody") {
      if (!this.#canPublish()) return; // The record stays due.
      entry.dueMs = clock.monotonicMs() + netLimits.reprovideRetryMs;
      await this.#publish(key, this.#membersFor(key, audience), signal);
    }
    entry.dueMs = clock.monotonicMs() + netLimits.reprovideMs * (0.75 + random.float() / 2);
  }

  /** Throws `UNREACHABLE` if none of the members got the record. */
  async #publish(key: CID, members: readonly PeerId[], given: AbortSignal): Promise<void> {
    const { node, metrics, connect } = this.#deps;
    const until = [given, this.#stopping.signal, AbortSignal.timeout(netLimits.provideMs)];
    const signal = AbortSignal.any(until);
    const results = await Promise.allSettled(
      members.map(async (peer) => {
        await connect(peer, signal);
        await addProvider(node, peer, key.multihash.bytes, signal);
      }),
    );
    const failures = results.filter((result) => result.status === "rejected");
    if (failures.length < members.length) return metrics.count("net.provides");
    metrics.count("net.provides_failed");
    const { message } = toCoterieError(failures[0]?.reason);
    throw new CoterieError("UNREACHABLE", `cannot provide: ${message}`);
  }

  async #reprovideDue(): Promise<void> {
    const { clock, log } = this.#deps;
    const { signal } = this.#stopping;
    const canPublish = this.#canPublish();
    for (const [name, entry] of this.#entries) {
      if (entry.dueMs > clock.monotonicMs() || !this.#entries.has(name)) continue;
      if (entry.audience !== "nobody" && !canPublish) continue;
      await this.#announce(entry, signal).catch((error: unknown) => {
        log.debug("cannot publish a provider record again", {
          reason: toCoterieError(error).message,
        });
      });
      if (signal.aborted) return;
    }
    this.#cancel = undefined;
    this.#scheduleCheck();
  }
}

function cidOfHash(hash: Uint8Array): CID {
  try {
    return CID.createV1(rawCodec, decodeMultihash(hash));
  } catch {
    return badFormat("not a multihash");
  }
}
