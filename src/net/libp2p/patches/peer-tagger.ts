import type { KadDHT } from "@libp2p/kad-dht";

type WithTagger = { routingTable: { closestPeerTagger: { start(): void } } };

/**
 * Stops kad-dht from tagging its closest peers every five seconds. Only libp2p's own redialling and pruning read the tags, and Coterie
 * replaces both. `kadDHT` does not pass on the option for the interval. Call it before the node starts.
 */
export function skipPeerTagger(dht: KadDHT): void {
  (dht as unknown as WithTagger).routingTable.closestPeerTagger.start = () => undefined;
}
