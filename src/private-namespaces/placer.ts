/**
 * Brings this node's copies of sharded scopes in line with the placement. Nodes can disagree on who is down, so no decision here is
 * trusted with data: a copy goes only with receipts, see `HeldScope.handOff`.
 */
import { Alarm } from "../core/alarm.ts";
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log, Metrics, PeerId, ScopeStores } from "../core/ports.ts";
import type { MemberList } from "../membership/members.ts";
import type { CopyNeeds } from "./copy-needs.ts";
import type { Downtimes } from "./downtimes.ts";
import type { ScopeId } from "./genesis.ts";
import type { HeldScope } from "./held-scope.ts";
import { scopeLimits } from "./limits.ts";
import { chosenHolders, type Offer, offerScope, type PlacementFacts } from "./placement.ts";
import type { Policies } from "./policies.ts";
import type { Policy } from "./policy.ts";

type PlacerDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly self: PeerId;
  readonly members: MemberList;
  readonly policies: Policies;
  /** @internal */
  readonly needs: CopyNeeds;
  /** @internal */
  readonly downtimes: Downtimes;
  readonly stores: ScopeStores;
  readonly held: ReadonlyMap<ScopeId, HeldScope>;
  /** @internal The copies that count against the limit. */
  readonly heldCount: () => number;
  readonly take: (policy: Policy) => void;
  readonly drop: (id: ScopeId) => Promise<void>;
};

/** Offers and policies arrive in bursts, and a copy that is taken in the middle of one may be surplus at its end. */
const settleMs = 1_000;
/** While a member is down, or a copy waits to leave. */
const recheckMs = 3_000;

export class Placer implements PlacementFacts {
  readonly #deps: PlacerDeps;
  readonly #leaving = new Set<ScopeId>();
  readonly #alarm: Alarm;
  #isStopped = false;

  constructor(deps: PlacerDeps) {
    this.#deps = deps;
    this.#alarm = new Alarm(deps.clock, () => this.#update());
  }

  readonly offerOf = (peer: PeerId): Offer | undefined => {
    const room = this.#deps.policies.offerRegister(peer, "room");
    return room && { hasRoom: room["free"] === true, isDraining: this.isDraining(peer) };
  };

  readonly isDown = (peer: PeerId): boolean => this.#deps.members.isDown(peer);

  /** After a start, an earlier failure counts only once the failure detector has confirmed it. */
  readonly downForMs = (peer: PeerId): number =>
    this.isDown(peer) ? this.#deps.downtimes.totalMs(peer) : 0;

  isDraining(peer: PeerId): boolean {
    return this.#deps.policies.offerRegister(peer, "drain")?.["on"] === true;
  }

  chosen(policy: Policy): PeerId[] {
    return chosenHolders(policy, this);
  }

  /** Resolves once it is on disk. */
  async setDraining(on: boolean): Promise<void> {
    await this.#deps.policies.write([{ scope: offerScope, name: "drain", fields: { on } }]);
  }

  onMembers(peers: readonly PeerId[]): void {
    this.#deps.downtimes.onMembers(peers);
  }

  updateSoon(delayMs = settleMs): void {
    this.#alarm.after(delayMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#alarm.stop();
  }

  #update(): void {
    const { downtimes, policies, self } = this.#deps;
    const sharded = policies.all().filter((policy) => policy.rankedWriters.includes(self));
    const holders = new Set(
      policies.all().flatMap((each) => (each.sharding ? each.holders() : [])),
    );
    downtimes.save(downtimes.peers().filter((peer) => holders.has(peer)));
    if (sharded.length === 0) return;
    this.#attempt(this.#offer());
    for (const policy of sharded) this.#attempt(this.#place(policy));
    const isAwaited = (peer: PeerId): boolean =>
      sharded.some(({ sharding }) => this.downForMs(peer) < sharding!.replaceAfterMs);
    if (downtimes.peers().filter(this.isDown).some(isAwaited)) this.updateSoon(recheckMs);
    else if (this.offerOf(self)?.hasRoom === false) this.updateSoon(scopeLimits.roomCheckMs);
  }

  #attempt(work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (this.#isStopped) return;
      const { message: reason } = toCoterieError(error);
      this.#deps.log.warn("could not move a copy of a namespace; will retry", { reason });
      this.updateSoon(recheckMs);
    });
  }

  get #hasRoom(): boolean {
    const { heldCount, stores } = this.#deps;
    const freeBytes = stores.freeBytes?.() ?? Infinity;
    return heldCount() < scopeLimits.heldMax && freeBytes >= scopeLimits.roomBytesMin;
  }

  async #offer(): Promise<void> {
    const { policies, self } = this.#deps;
    const free = this.#hasRoom;
    if (this.offerOf(self)?.hasRoom === free) return;
    await policies.write([{ scope: offerScope, name: "room", fields: { free } }]);
  }

  async #place(policy: Policy): Promise<void> {
    const { held, members, needs, self, take } = this.#deps;
    const chosen = this.chosen(policy);
    const isKept = policy.joined.get(self)?.keepsCopy === true || needs.has(policy);
    const isSource = (peer: PeerId): boolean =>
      policy.isReadyWriter(peer) && members.status(peer) === "alive";
    const copy = held.get(policy.id);
    if (isKept || chosen.includes(self)) {
      const canFill = policy.holders().some((peer) => peer !== self && isSource(peer));
      if (copy === undefined && canFill && this.#hasRoom) take(policy);
    } else if (copy !== undefined && needs.areKnown && !this.#leaving.has(policy.id)) {
      const isReplaced = chosen.length === policy.sharding!.copies && chosen.every(isSource);
      if (isReplaced && this.offerOf(self) !== undefined) await this.#leave(copy, chosen);
    }
  }

  async #leave(copy: HeldScope, chosen: readonly PeerId[]): Promise<void> {
    const { drop, log, metrics } = this.#deps;
    if (this.#leaving.size >= scopeLimits.handoffsMax) return; // the end of one brings the next
    this.#leaving.add(copy.id);
    try {
      if (!(await copy.handOff(chosen)) || this.#isStopped) return this.updateSoon(recheckMs);
      await drop(copy.id);
      metrics.count("scopes.handed_off");
      log.info("handed a copy of a namespace over", { id: copy.id });
      this.updateSoon(0);
    } finally {
      this.#leaving.delete(copy.id);
    }
  }
}
