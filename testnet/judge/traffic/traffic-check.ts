/**
 * Checks that each kind of traffic flows between members. Equal state does not show that, since reconciliation gets there when all else
 * is broken.
 */
import { setMaxListeners } from "node:events";
import { toCoterieError } from "../../../src/core/errors.ts";
import { probeEvent, probePut } from "./gossip-probes.ts";
import type { PairProbes } from "./pair-probes.ts";
import type { Direction, Probe } from "./probe.ts";

export type TrafficKind = "event" | "put" | "private" | "folder" | "share" | "service";

export type TrafficResult = {
  readonly kind: TrafficKind;
  readonly from: number;
  readonly to: number;
  /** The time from the start of the check until the traffic arrived, or until the probe gave up. */
  readonly tookMs: number;
  /** Why the traffic did not arrive; null if it did. */
  readonly failure: string | null;
};

export type Probes = ReadonlyMap<TrafficKind, Probe>;

export const gossipProbes: Probes = new Map([
  ["event", probeEvent],
  ["put", probePut],
]);

export function allProbes(pairs: PairProbes): Probes {
  const kinds = ["private", "folder", "share", "service"] as const;
  return new Map([
    ...gossipProbes,
    ...kinds.map((kind) => [kind, pairs[kind].bind(pairs)] as const),
  ]);
}

/** Runs all probes in all directions at once. */
export function checkTraffic(
  probes: Probes,
  directions: readonly Direction[],
  timeoutMs: number,
): Promise<TrafficResult[]> {
  const startedAtMs = performance.now();
  const deadline = AbortSignal.timeout(timeoutMs);
  setMaxListeners(0, deadline);
  const results = directions.flatMap((direction) =>
    [...probes].map(async ([kind, probe]): Promise<TrafficResult> => {
      const subject = { kind, from: direction.from.node.index, to: direction.to.node.index };
      try {
        const arrivedAtMs = await probe(direction, deadline);
        return { ...subject, tookMs: arrivedAtMs - startedAtMs, failure: null };
      } catch (error) {
        const failure = toCoterieError(error).message;
        return { ...subject, tookMs: performance.now() - startedAtMs, failure };
      }
    }),
  );
  return Promise.all(results);
}

export function trafficName({ kind, from, to }: TrafficResult): string {
  return `${kind} ${from}>${to}`;
}

/** One line for each kind and direction that failed. */
export function trafficFailures(results: readonly TrafficResult[]): string[] {
  return results
    .filter(({ failure }) => failure !== null)
    .map((result) => `${trafficName(result)}: ${result.failure}`);
}

export function slowestOf(results: readonly TrafficResult[]): TrafficResult | undefined {
  return results.toSorted((a, b) => b.tookMs - a.tookMs)[0];
}
