/** One member's part in all councils, put together. The daemon and the tests in virtual time supply the network. */
import type { PeerId } from "../../../core/ports.ts";
import { Collector } from "./collector.ts";
import { CouncilHealth } from "./council-health.ts";
import { Councils, type CouncilsDeps } from "./councils.ts";
import { Leases } from "./leases/leases.ts";
import { votersOf } from "./voters.ts";

export class CouncilNode {
  readonly councils: Councils;
  readonly leases: Leases;
  readonly health: CouncilHealth;
  readonly #collector: Collector;
  readonly #connected = new Set<PeerId>();
  readonly #witness: CouncilsDeps["witness"];

  constructor(deps: CouncilsDeps & { isRemoved(peer: PeerId): boolean }) {
    const councils = new Councils(deps);
    this.councils = councils;
    this.leases = new Leases({ ...deps, self: deps.net.self });
    this.health = new CouncilHealth({ ...deps, councils });
    this.#collector = new Collector({ ...deps, councils });
    this.#witness = deps.witness;
    this.onDirectoryChanged();
  }

  onDirectoryChanged(): void {
    this.councils.follow();
    this.health.probe();
    this.#collector.onVotersChanged();
  }

  /** Call it when something about the member has changed. */
  onMember(peer: PeerId, isConnected: boolean): void {
    if (!isConnected) return void this.#connected.delete(peer);
    if (this.#connected.has(peer)) return;
    this.#connected.add(peer);
    const voters = this.councils.all().flatMap((council) => votersOf(council.voters));
    if (voters.every((voter) => voter.peer !== peer)) return;
    this.health.probe(peer);
    this.#collector.onVotersChanged();
  }

  stop(): void {
    this.health.stop();
    this.#collector.stop();
    this.#witness.save();
  }
}
