/** The daemon's relay pruning, one `RelayPruner` per node. */
import type { Clock } from "../../../../src/core/ports.ts";
import { RelayPruner } from "../../../../src/gossip/relay-pruner.ts";
import type { Mesh, Message } from "./mesh.ts";

/** The pruner's only timer starts reconciliation, which does not run beside gossip here. */
const clock = { after: () => () => undefined } as unknown as Clock;

export class Pruners {
  /** Relays that were left out so far. */
  pruned = 0;
  readonly #pruners: RelayPruner[];

  constructor(nodes: number, mesh: Mesh) {
    this.#pruners = Array.from({ length: nodes }, (_, node) => {
      const meshPeers = (): string[] => Array.from(mesh.peersOf(node), String);
      return new RelayPruner({ clock, meshPeers, onEnded: () => undefined });
    });
  }

  /** Call this for the first copy that a node receives. */
  isRedundant(node: number, { publisher, sources }: Message, writtenMs: number): boolean {
    const senders = sources.get(node);
    if (senders === undefined) return false;
    const pruner = this.#pruners[node]!;
    const isRedundant = pruner.isRedundant(String(publisher), writtenMs, () => senders.map(String));
    if (isRedundant) this.pruned++;
    return isRedundant;
  }
}
