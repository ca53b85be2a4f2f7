/** Chooses the members that this node probes, and asks for connections to them and to its own probers. */
import { limits } from "../core/limits.ts";
import type { PeerId, Random } from "../core/ports.ts";
import type { EffectList } from "./effects.ts";
import type { MemberTable } from "./member-table.ts";
import type { Prober } from "./probe.ts";
import type { RollCall } from "./roll-call.ts";
import type { Canvass } from "./canvass.ts";

type PartnersDeps = {
  readonly members: MemberTable;
  readonly prober: Prober;
  readonly canvass: Canvass;
  readonly rollCall: RollCall;
  readonly effects: EffectList;
  readonly random: Random;
  readonly slowdown: () => number;
  readonly isDialDeferred: (peer: PeerId) => boolean;
};

/** Changes within this time share one choice. */
const changeMs = 100;

export class Partners {
  readonly #deps: PartnersDeps;
  /** The members that this node probes regularly. */
  targets: readonly PeerId[] = [];
  #dueMs = Number.POSITIVE_INFINITY;
  #wantedConnections = "";

  constructor(deps: PartnersDeps) {
    this.#deps = deps;
  }

  chooseSoon(nowMs: number): void {
    this.#dueMs = Math.min(this.#dueMs, nowMs + changeMs * this.#deps.slowdown());
  }

  nextMs(): number {
    return this.#dueMs;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    const { members, prober, canvass, rollCall, random, isDialDeferred } = this.#deps;
    if (rollCall.isOpen(nowMs)) canvass.begin();
    const canvassed = canvass.chooseTargets(nowMs);
    this.#dueMs = canvass.nextMs();
    let regular = members.live.targets().map(({ peer }) => peer);
    if (regular.some(isDialDeferred)) {
      // The former targets stay, since their new probers may not have dialled them either.
      const former = this.targets.filter((peer) => members.get(peer)?.status === "alive");
      regular = [...new Set([...regular, ...former])].filter((peer) => !isDialDeferred(peer));
      this.#dueMs = Math.min(this.#dueMs, nowMs + limits.probeIntervalMs);
    }
    this.targets = regular;
    const called = canvassed.filter(
      ({ peer, status }) => status === "alive" && !isDialDeferred(peer),
    );
    prober.setTargets(new Set([...regular, ...called.map(({ peer }) => peer)]), nowMs, random);
    const probers = members.live.probers().map(({ peer }) => peer);
    this.#keepConnected(
      [...regular, ...probers],
      canvassed.map(({ peer }) => peer),
    );
  }

  #keepConnected(partners: readonly PeerId[], canvassed: readonly PeerId[]): void {
    const peers = [...new Set([...partners, ...canvassed])].toSorted();
    const wanted = [peers, canvassed].join(" ");
    if (wanted === this.#wantedConnections) return;
    this.#wantedConnections = wanted;
    this.#deps.effects.add({ kind: "keepConnected", peers, canvassed });
  }
}
