/** A probe sends one kind of traffic in one direction, and retries until it arrives or the deadline passes. */
import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { toCoterieError } from "../../../src/core/errors.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";

export type Direction = { readonly from: LiveNode; readonly to: LiveNode };

/** Resolves with the `performance.now()` of the arrival. Rejects with the reason once `deadline` aborts. */
export type Probe = (direction: Direction, deadline: AbortSignal) => Promise<number>;

const pauseMsMin = 100;
const pauseMsMax = 500;
/** The wait for a slow attempt is a quarter of the time so far, within these bounds, so that retries do not swamp a busy machine. */
const overlapMsMin = 1_000;
const overlapMsMax = 5_000;
const attemptMsMax = 15_000;

/**
 * Repeats an attempt until one succeeds. A slow attempt keeps running beside the next one, so that neither a dead connection nor a
 * busy machine decides the result. At the deadline, this rejects with `failure` and the last error.
 */
export async function retry<T>(
  failure: string,
  deadline: AbortSignal,
  attempt: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const succeeded = new AbortController();
  const ended = AbortSignal.any([deadline, succeeded.signal]);
  setMaxListeners(0, ended);
  const results: T[] = [];
  let message = failure;
  const tryOnce = async (): Promise<void> => {
    const signal = AbortSignal.any([ended, AbortSignal.timeout(attemptMsMax)]);
    try {
      results.push(await attempt(signal));
      succeeded.abort();
    } catch (error) {
      if (!signal.aborted) message = `${failure}: ${toCoterieError(error).message}`;
    }
  };
  const pause = (ms: number): Promise<void> =>
    delay(ms, undefined, { signal: ended }).catch(() => undefined);
  const startedAtMs = performance.now();
  for (let count = 1; !ended.aborted; count++) {
    const paced = pause(Math.min(pauseMsMax, count * pauseMsMin));
    const overlapMs = Math.max(overlapMsMin, (performance.now() - startedAtMs) / 4);
    await Promise.race([tryOnce(), pause(Math.min(overlapMsMax, overlapMs))]);
    await paced;
  }
  if (results.length === 0) throw new Error(message);
  return results[0]!;
}

/** A name and payload that no earlier probe has used, so that nothing stored can pass for it. */
export function freshToken(): string {
  return `probe-${randomUUID()}`;
}
