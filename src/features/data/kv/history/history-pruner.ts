import { backoffDelayMs } from "../../../../core/backoff.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { FeatureContext } from "../../../framework/feature.ts";

/** A full disk gets the space of large erasures back within this time. */
const intervalMs = 60_000;
/** The first intervals are short, since the time switched off counts as soon as a neighbour has confirmed it. */
const firstIntervalMs = 2_000;
const pauseMs = 10;

/**
 * Removes old versions from the history of each store now and then. Each round also reads the retention clock, which needs that to count
 * running time. Returns a function that stops it.
 */
export function pruneHistories({ clock, log, node, state }: FeatureContext): () => void {
  let rounds = 0;
  const prune = (): void => {
    const states = [state, ...Array.from(node.scopes.held(), (held) => held.current.state)];
    const unfinished = states.filter(({ history }) => {
      try {
        return history.prune(node.retention.nowMs());
      } catch (error) {
        log.warn("could not prune the history of keys", { reason: toCoterieError(error).message });
        return false;
      }
    });
    const delayMs =
      unfinished.length > 0 ? pauseMs : backoffDelayMs(rounds++, firstIntervalMs, intervalMs);
    cancel = clock.after(delayMs, prune);
  };
  let cancel = clock.after(pauseMs, prune);
  return () => cancel();
}
