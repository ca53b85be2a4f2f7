import { call, node } from "../protocol.ts";
import type { Bug } from "./bugs.ts";

const flushIntervalMs = 250;
const fullBatchSize = 10;

/** Sends items to peers in `gossip` messages, and resends them until they are acknowledged. */
export function createOutbox<Item>(bug?: Bug) {
  /** How often each unacknowledged item was sent, by peer. */
  const queues: Record<string, Map<Item, number>> = {};
  const queueOf = (peer: string) => (queues[peer] ??= new Map<Item, number>());

  async function sendNow(peer: string, items: Item[]): Promise<void> {
    const queue = queueOf(peer);
    for (const item of items) {
      const attempts = (queue.get(item) ?? 0) + 1;
      queue.set(item, attempts);
      if (bug === "no-retry" || bug === "replicates-once") queue.delete(item);
      if (bug === "few-retries" && attempts === 3) queue.delete(item);
    }
    await call(peer, { type: "gossip", from: node.id, items });
    if (bug === "ack-clears-queue") queue.clear();
    for (const item of items) queue.delete(item);
  }

  setInterval(() => {
    const sizeMin = bug === "full-batches-only" ? fullBatchSize : 1;
    for (const [peer, queue] of Object.entries(queues)) {
      if (queue.size >= sizeMin) void sendNow(peer, [...queue.keys()]);
    }
  }, flushIntervalMs).unref();

  return { sendNow, sendSoon: (peer: string, item: Item) => void queueOf(peer).set(item, 0) };
}
