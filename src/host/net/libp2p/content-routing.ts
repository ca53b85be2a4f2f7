/**
 * Publishes and finds provider records in the DHT. The K nodes closest to a hash keep its records in memory for 48 hours.
 * These nodes can leave, so each record is published again at intervals, one at a time, and sooner after a failure. The
 * DHT accepts SHA-256 multihashes.
 */
import { CID } from "multiformats/cid";
import { decode as decodeMultihash } from "multiformats/hashes/digest";
import { badFormat, bytesKey } from "../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId, Providers, Random } from "../../../core/ports.ts";
import type { DialLimiter } from "../connections/dialer.ts";
import { netLimits } from "../limits.ts";
import type { Libp2pNode } from "./libp2p.ts";
import { timeoutSignal } from "../timeout-signal.ts";

type ContentRoutingDeps = {
  readonly node: Libp2pNode;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly budget: DialLimiter;
};

type ProvidedKey = { readonly key: CID; dueMs: number };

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
  async provide(hash: Uint8Array, signal: AbortSignal): Promise<void> {
    const key = cidOfHash(hash);
    const name = bytesKey(hash);
    if (!this.#entries.has(name) && this.#entries.size >= netLimits.providedMax) {
      throw new CoterieError(
        "OVERLOADED",
        `at most ${netLimits.providedMax} roots can be provided`,
      );
    }
    const entry = { key, dueMs: 0 };
    this.#entries.set(name, entry);
    this.#scheduleCheck();
    if (this.#deps.node.getConnections().length === 0) return; // it is due, and announced later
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

  async *find(hash: Uint8Array, signal: AbortSignal): AsyncGenerator<PeerId> {
    const { node, log, budget } = this.#deps;
    const until = [signal, this.#stopping.signal, timeoutSignal(netLimits.findProvidersMs)];
    const key = cidOfHash(hash);
    const found = node.contentRouting.findProviders(key, { signal: AbortSignal.any(until) });
    const end = budget.lookup();
    let count = 0;
    try {
      for await (const { id } of found) {
        if (id.equals(node.peerId)) continue;
        yield id.toString();
        if (++count >= netLimits.providersMax) return;
      }
    } catch (error) {
      if (signal.aborted) throw new CoterieError("ABORTED", "the search was cancelled");
      log.debug("a search for providers ended early", { reason: toCoterieError(error).message });
    } finally {
      end();
    }
  }

  async #announce(entry: ProvidedKey, signal: AbortSignal): Promise<void> {
    const { node, clock, random, metrics, budget } = this.#deps;
    const until = [signal, this.#stopping.signal, timeoutSignal(netLimits.provideMs)];
    entry.dueMs = clock.monotonicMs() + netLimits.reprovideRetryMs;
    const end = budget.lookup();
    try {
      await node.contentRouting.provide(entry.key, { signal: AbortSignal.any(until) });
    } catch (error) {
      metrics.count("net.provides_failed");
      throw new CoterieError("UNREACHABLE", `cannot provide: ${toCoterieError(error).message}`);
    } finally {
      end();
      // it was withdrawn meanwhile, perhaps before kad-dht wrote its record
      if (!this.#entries.has(bytesKey(entry.key.multihash.bytes))) this.#forget(entry.key);
    }
    metrics.count("net.provides");
    entry.dueMs = clock.monotonicMs() + netLimits.reprovideMs * (0.75 + random.float() / 2);
  }

  async #reprovideDue(): Promise<void> {
    const { clock, log } = this.#deps;
    const { signal } = this.#stopping;
    for (const [name, entry] of this.#entries) {
      if (entry.dueMs > clock.monotonicMs() || !this.#entries.has(name)) continue;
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
