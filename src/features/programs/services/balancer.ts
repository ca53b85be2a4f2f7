/**
 * Selects a provider of a service for each request.
 *
 * 1. Healthy providers that this request has not tried yet come first. Without any, unhealthy ones are tried: what this node
 *    believes about them may be wrong.
 * 2. A provider that fails several times in a row is ejected for a while. At most half of the providers are ejected, and never
 *    the last one: when all of them seem to fail, the cause is more likely on this node.
 * 3. A provider that joins while others serve, or returns after an ejection, starts with a small share (slow start).
 *
 * Policies: `round-robin` is nginx's smooth weighted round robin. `latency` draws two providers and takes the one with the
 * lower moving average times open requests (power of two choices, Mitzenmacher 2001; peak EWMA of Finagle). `hash` is weighted
 * rendezvous hashing (Schindelhauer and Schomaker 2005): when a provider leaves, only its own clients move.
 */
import { hash } from "node:crypto";
import type { PeerId, Random } from "../../../core/ports.ts";
import { serviceLimits } from "./limits.ts";
import { ProviderLoad } from "./provider-load.ts";

export const balancerPolicies = ["round-robin", "least-connections", "latency", "hash"] as const;
export type BalancerPolicy = (typeof balancerPolicies)[number];

export type PickOptions = {
  readonly policy: BalancerPolicy;
  /** `hash` sends all requests of a client to the same provider. */
  readonly client: string;
};

export type ProviderInfo = {
  readonly peer: PeerId;
  readonly weight: number;
  /** Its member is alive, and its own health checks pass. */
  readonly healthy: boolean;
};

/** The answer began after `ms`, or there is none. */
export type RequestOutcome =
  | { readonly kind: "ok"; readonly ms: number }
  | { readonly kind: "failed" };

export type ProviderStats = {
  readonly open: number;
  readonly requests: number;
  readonly failures: number;
  readonly ejected: boolean;
  readonly latencyMs: number | undefined;
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
};

/** Share of the providers that may be ejected at the same time. */
const ejectedShareMax = 0.5;

/** Selects providers of one service. Performs no I/O: providers, outcomes and the time are passed in. */

export class Balancer {
  readonly #random: Random;
  readonly #loads = new Map<PeerId, ProviderLoad>();
  #providers: readonly ProviderInfo[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  /** Replaces the list of providers. Statistics of removed ones are dropped. */
  setProviders(providers: readonly ProviderInfo[], nowMs: number): void {
    const isFirstList = this.#loads.size === 0;
    const kept = new Set(providers.map(({ peer }) => peer));
    for (const peer of this.#loads.keys()) if (!kept.has(peer)) this.#loads.delete(peer);
    for (const { peer, weight } of providers) {
      const load = this.#loads.get(peer);
      if (load === undefined) {
        this.#loads.set(peer, new ProviderLoad(weight, isFirstList ? undefined : nowMs));
      } else load.weight = weight;
    }
    this.#providers = providers;
  }

  /** Undefined when all providers are excluded, or there are none. */
  pick(
    options: PickOptions,
    excluded: Pick<Set<PeerId>, "has">,
    nowMs: number,
  ): PeerId | undefined {
    const untried = this.#providers.filter(({ peer }) => !excluded.has(peer));
    const healthy = untried.filter((provider) => {
      return provider.healthy && this.#loads.get(provider.peer)?.isEjected(nowMs) !== true;
    });
    const candidates = (healthy.length > 0 ? healthy : untried).flatMap(({ peer }) => {
      const load = this.#loads.get(peer);
      return load === undefined ? [] : [{ peer, load }];
    });
    return candidates.length === 0
      ? undefined
      : pickProvider(candidates, options, this.#random, nowMs);
  }

  requestStarted(peer: PeerId): void {
    const load = this.#loads.get(peer);
    if (load === undefined) return;
    load.open++;
    load.requests++;
  }

  /** Called once per request, before `requestEnded`. */
  recordOutcome(peer: PeerId, outcome: RequestOutcome, nowMs: number): void {
    const load = this.#loads.get(peer);
    if (load === undefined) return;
    if (outcome.kind === "ok") {
      load.succeeded(outcome.ms, nowMs);
      return;
    }
    load.failed();
    if (load.consecutiveFailures >= serviceLimits.ejectAfterFailures && this.#mayEject(nowMs))
      load.eject(nowMs);
  }

  requestEnded(peer: PeerId): void {
    const load = this.#loads.get(peer);
    if (load !== undefined && load.open > 0) load.open--;
  }

  stats(peer: PeerId, nowMs: number): ProviderStats | undefined {
    const load = this.#loads.get(peer);
    if (load === undefined) return undefined;
    const { open, requests, failures, latencyMs, latencies } = load;
    return {
      open,
      requests,
      failures,
      ejected: load.isEjected(nowMs),
      latencyMs,
      p50Ms: latencies.quantile(0.5),
      p99Ms: latencies.quantile(0.99),
    };
  }

  #mayEject(nowMs: number): boolean {
    const ejected = [...this.#loads.values()].filter((load) => load.isEjected(nowMs)).length;
    return ejected + 1 <= Math.floor(this.#loads.size * ejectedShareMax);
  }
}

type Candidate = { readonly peer: PeerId; readonly load: ProviderLoad };

/** `candidates` must not be empty. */
function pickProvider(
  candidates: readonly Candidate[],
  { policy, client }: PickOptions,
  random: Random,
  nowMs: number,
): PeerId {
  if (policy === "round-robin") return roundRobin(candidates, nowMs);
  if (policy === "hash")
    return lowestCost(candidates, ({ peer, load }) => hashCost(peer, client, load));
  if (policy === "least-connections") {
    return lowestCost(candidates, ({ load }) => (load.open + 1) / load.effectiveWeight(nowMs));
  }
  return lowestCost(randomTwo(candidates, random), ({ load }) => latencyCost(load, nowMs));
}

function roundRobin(candidates: readonly Candidate[], nowMs: number): PeerId {
  let total = 0;
  for (const { load } of candidates) {
    const share = load.effectiveWeight(nowMs);
    load.currentWeight += share;
    total += share;
  }
  const next = candidates.reduce((best, one) =>
    one.load.currentWeight > best.load.currentWeight ? one : best,
  );
  next.load.currentWeight -= total;
  return next.peer;
}

/** A provider without samples costs least, so it is tried first; slow start keeps it from receiving all requests. */
function latencyCost(load: ProviderLoad, nowMs: number): number {
  return (load.decayedLatencyMs(nowMs) * (load.open + 1) + load.open) / load.effectiveWeight(nowMs);
}

function randomTwo(candidates: readonly Candidate[], random: Random): readonly Candidate[] {
  if (candidates.length <= 2) return candidates;
  const first = Math.floor(random.float() * candidates.length);
  const step = 1 + Math.floor(random.float() * (candidates.length - 1));
  return [candidates[first]!, candidates[(first + step) % candidates.length]!];
}

function hashCost(peer: PeerId, client: string, load: ProviderLoad): number {
  const digest = hash("sha256", `${peer} ${client}`, "buffer");
  const uniform = (digest.readUIntBE(0, 6) + 1) / 2 ** 48;
  return -Math.log(uniform) / load.weight;
}

function lowestCost(
  candidates: readonly Candidate[],
  cost: (candidate: Candidate) => number,
): PeerId {
  let [best] = candidates;
  let bestCost = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const candidateCost = cost(candidate);
    if (candidateCost >= bestCost) continue;
    best = candidate;
    bestCost = candidateCost;
  }
  return best!.peer;
}
