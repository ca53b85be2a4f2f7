import type { PeerId } from "../../core/ports.ts";

/** `live` is alive or suspect; `absent` is failed or offline. */
export type Presence = "live" | "absent";

/** The members, this node included, sorted by peer id. That is also the order of their keys. */
export class MemberRing {
  readonly #presence = new Map<PeerId, Presence>();
  readonly #sorted: Record<Presence, PeerId[]> = { live: [], absent: [] };

  get live(): readonly PeerId[] {
    return this.#sorted.live;
  }

  get absent(): readonly PeerId[] {
    return this.#sorted.absent;
  }

  presenceOf(peer: PeerId): Presence | undefined {
    return this.#presence.get(peer);
  }

  /** Undefined removes the peer. Returns false if nothing changed. */
  set(peer: PeerId, presence: Presence | undefined): boolean {
    const before = this.#presence.get(peer);
    if (before === presence) return false;
    if (before !== undefined) this.#sorted[before].splice(rankIn(this.#sorted[before], peer), 1);
    if (presence === undefined) return this.#presence.delete(peer);
    this.#sorted[presence].splice(rankIn(this.#sorted[presence], peer), 0, peer);
    this.#presence.set(peer, presence);
    return true;
  }

  /** The live members before and after a live one. */
  around(peer: PeerId): [PeerId, PeerId] {
    const { live } = this;
    const rank = rankIn(live, peer);
    return [live.at(rank - 1) ?? peer, live[(rank + 1) % live.length] ?? peer];
  }

  /** Up to `count` of the absent members between a live one and the next. */
  absentAfter(peer: PeerId, count: number): PeerId[] {
    const { absent } = this;
    const [, next] = this.around(peer);
    const from = rankIn(absent, peer);
    const to = rankIn(absent, next) + (next > peer ? 0 : absent.length);
    const length = Math.min(count, to - from);
    return Array.from({ length }, (_, index) => absent[(from + index) % absent.length]!);
  }

  /** The number of steps between two peers, over live members and the shorter way round. */
  distance(a: PeerId, b: PeerId): number {
    const steps = Math.abs(rankIn(this.live, a) - rankIn(this.live, b));
    return Math.min(steps, this.live.length - steps);
  }
}

/** The number of smaller ids. */
function rankIn(sorted: readonly PeerId[], peer: PeerId): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < peer) low = middle + 1;
    else high = middle;
  }
  return low;
}
