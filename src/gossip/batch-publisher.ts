/** Publishes this node's batches by gossip, and falls back on reconciliation if no neighbour takes them. */
import { toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Log, Net, PeerId } from "../core/ports.ts";
import type { LocalBatch } from "../state/author/author.ts";
import type { StateGossip } from "./state-gossip.ts";

type PublisherDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly net: Pick<Net, "connected">;
  readonly gossip: Pick<StateGossip, "publish">;
  /** Holds batches while their timestamps may still move; see reconciliation/clock-correction.ts. */
  readonly clocks: { readonly isReady: boolean; hold(batch: LocalBatch): void };
  readonly isClear: (peer: PeerId) => boolean;
  /** Lets reconciliation announce the change. */
  readonly onUnpublished: () => void;
};

/** A new neighbour subscribes within a moment, on a busy machine within seconds. The time doubles. */
const firstRetryMs = 200;
const retryMsMax = 2_000;

/** Tries again while no neighbour subscribes to the topic yet. Never rejects. */
export async function publishBatch(
  deps: PublisherDeps,
  batch: LocalBatch,
  retryMs = firstRetryMs,
): Promise<void> {
  const { clock, clocks, gossip, isClear, log, net } = deps;
  const isSmall = batch.bundle.length <= limits.gossipFloodBytesMax;
  if (!clocks.isReady) {
    if (isSmall) clocks.hold(batch);
    return;
  }
  let peers = 0;
  try {
    peers = await gossip.publish(batch);
  } catch (error) {
    const { message: reason } = toCoterieError(error);
    log.warn("could not publish a batch", { reason });
  }
  if (peers > 0 || !net.connected().some(isClear)) return;
  if (!isSmall || retryMs > retryMsMax) return deps.onUnpublished();
  clock.after(retryMs, () => {
    if (net.connected().length > 0) void publishBatch(deps, batch, retryMs * 2);
  });
}
