import { backoffDelayMs } from "../../../core/backoff.ts";
import { serviceLimits } from "./limits.ts";

/** Time constant of the moving average, which therefore does not depend on the rate of requests. */
const latencyDecayMs = 5_000;
/** Share of its weight with which a new provider starts. */
const slowStartShare = 0.1;

/** Statistics of one provider of one service, from the requests of this node. */
export class ProviderLoad {
  weight: number;
  open = 0;
  requests = 0;
  failures = 0;
  /** Requests in a row that failed to connect or to get an answer. */
  consecutiveFailures = 0;
  ejectedUntilMs = 0;
  /** Position of smooth weighted round robin. */
  currentWeight = 0;
  readonly latencies = new Histogram();
  #ejections = 0;
  /** Undefined for a provider without slow start. */
  #slowStartSinceMs: number | undefined;
  #latencyMs: number | undefined;
  #sampledAtMs = 0;

  constructor(weight: number, slowStartSinceMs: number | undefined) {
    this.weight = weight;
    this.#slowStartSinceMs = slowStartSinceMs;
  }

  get latencyMs(): number | undefined {
    return this.#latencyMs;
  }

  /** Fades without new samples; otherwise one slow answer would keep requests away for ever. */
  decayedLatencyMs(nowMs: number): number {
    return (this.#latencyMs ?? 0) * this.#kept(nowMs);
  }

  /** The weight, reduced during slow start. */
  effectiveWeight(nowMs: number): number {
    if (this.#slowStartSinceMs === undefined) return this.weight;
    const progress = (nowMs - this.#slowStartSinceMs) / serviceLimits.slowStartMs;
    if (progress >= 1) this.#slowStartSinceMs = undefined;
    return this.weight * Math.min(1, Math.max(slowStartShare, progress));
  }

  isEjected(nowMs: number): boolean {
    return nowMs < this.ejectedUntilMs;
  }

  succeeded(ms: number, nowMs: number): void {
    this.consecutiveFailures = 0;
    this.#ejections = 0;
    this.latencies.add(ms);
    const keep = this.#latencyMs === undefined ? 0 : this.#kept(nowMs);
    this.#latencyMs = keep * (this.#latencyMs ?? 0) + (1 - keep) * ms;
    // a second sample at the same moment would otherwise not count at all
    if (keep === 1) this.#latencyMs = 0.9 * this.#latencyMs + 0.1 * ms;
    this.#sampledAtMs = nowMs;
  }

  #kept(nowMs: number): number {
    return Math.exp((this.#sampledAtMs - nowMs) / latencyDecayMs);
  }

  failed(): void {
    this.failures++;
    this.consecutiveFailures++;
  }

  /** Twice as long each time, until a request succeeds. Slow start follows. */
  eject(nowMs: number): void {
    const forMs = backoffDelayMs(
      this.#ejections++,
      serviceLimits.ejectFirstMs,
      serviceLimits.ejectMsMax,
    );
    this.ejectedUntilMs = nowMs + forMs;
    this.#slowStartSinceMs = this.ejectedUntilMs;
    this.consecutiveFailures = 0;
  }
}

const bucketCount = 64;
const firstBucketMs = 0.1;
const bucketGrowth = 1.25;
const samplesMax = 20_000;

/**
 * A histogram of durations in 64 buckets from 0.1 ms to several minutes, each 25 % wider than the one before; quantiles are
 * that accurate. Counts are halved every `samplesMax` samples, so that recent ones weigh more.
 */
export class Histogram {
  readonly #counts = new Float64Array(bucketCount);
  #total = 0;

  add(ms: number): void {
    const bucket = Math.ceil(
      Math.log(Math.max(ms, firstBucketMs) / firstBucketMs) / Math.log(bucketGrowth),
    );
    const index = Math.min(bucketCount - 1, Math.max(0, bucket));
    this.#counts[index] = (this.#counts[index] ?? 0) + 1;
    this.#total++;
    if (this.#total >= samplesMax) this.#halve();
  }

  /** An upper bound of the quantile `q` (0 to 1), in ms; undefined without samples. */
  quantile(q: number): number | undefined {
    if (this.#total === 0) return undefined;
    let left = this.#total * q;
    for (const [index, count] of this.#counts.entries()) {
      left -= count;
      if (left <= 0) return firstBucketMs * bucketGrowth ** index;
    }
    return firstBucketMs * bucketGrowth ** (bucketCount - 1);
  }

  #halve(): void {
    this.#total = 0;
    for (const [index, count] of this.#counts.entries()) {
      this.#counts[index] = count / 2;
      this.#total += count / 2;
    }
  }
}
