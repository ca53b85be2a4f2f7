/**
 * Lets the first question about a public write bring its batches along, so that one round trip is enough. The member answers from its
 * store as always, so a batch that it does not take is only a miss. Layout: docs/reference/formats/wire.md, "Audits".
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import type { PeerId } from "../core/ports.ts";
import type { Answerer } from "./data-set.ts";
import { durabilityLimits } from "./limits.ts";

export const deliveryId = "state/delivery";

/** Leaves out the bundles that do not fit. Gossip brings those. */
export function encodeDelivery(question: Uint8Array, bundles: Iterable<Uint8Array>): Uint8Array {
  const out = new BinaryWriter().prefixed(question);
  let room: number = durabilityLimits.deliveryBytesMax;
  for (const bundle of bundles) if ((room -= bundle.length) >= 0) out.prefixed(bundle);
  return out.finish();
}

export function deliveryAnswerer(
  data: Answerer,
  take: (bundles: readonly Uint8Array[], from: PeerId) => void,
): Answerer {
  return {
    id: deliveryId,
    mayAsk: (peer) => data.mayAsk(peer),
    async answer(peer, delivery, signal) {
      const reader = new BinaryReader(delivery);
      const question = reader.prefixed(delivery.length);
      const bundles: Uint8Array[] = [];
      while (reader.remaining > 0) bundles.push(reader.prefixed(durabilityLimits.deliveryBytesMax));
      take(bundles, peer);
      return await data.answer(peer, question, signal);
    },
  };
}
