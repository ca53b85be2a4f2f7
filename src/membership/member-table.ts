/**
 * The failure detector's state of each member: its latest record and its status. A record with a higher incarnation
 * replaces the old one together with any suspicion. A suspicion that is not refuted in time turns into `failed`; only the
 * local monotonic clock decides that, so a changed wall clock has no effect.
 */
import { publicKeyOf } from "../core/ids.ts";
import type { PeerId, Random } from "../core/ports.ts";
import type { MemberStatus } from "./effects.ts";
import { membershipLimits } from "./limits.ts";
import type { MemberRecord, MemberUpdate } from "./messages.ts";

export type MemberState = {
  readonly peer: PeerId;
  readonly publicKey: Uint8Array;
  /** Undefined while this process has not received one. */
  record: MemberRecord | undefined;
  status: MemberStatus;
  /** When the suspicion turns into `failed`. */
  suspicionEndMs: number | undefined;
  /** For a failed member: when to ask others about it again, and the last interval between two such questions. */
  recheckMs: number;
  recheckIntervalMs: number;
};

const noRecheck = { recheckMs: Number.POSITIVE_INFINITY, recheckIntervalMs: 0 } as const;

export class MemberTable {
  readonly #states = new Map<PeerId, MemberState>();
  /** Those with a `suspicionEndMs`. */
  readonly #suspects = new Set<MemberState>();
  #members: ReadonlySet<PeerId> = new Set();
  readonly #onStatus: (state: MemberState) => void;

  constructor(onStatus: (state: MemberState) => void) {
    this.#onStatus = onStatus;
  }

  get(peer: PeerId): MemberState | undefined {
    return this.#states.get(peer);
  }

  all(): Iterable<MemberState> {
    return this.#states.values();
  }

  /** What to send about a member; undefined without a record. Others hear that a member is suspected, never that it failed. */
  updateOf(peer: PeerId): MemberUpdate | undefined {
    const state = this.#states.get(peer);
    if (state?.record === undefined) return undefined;
    const suspected = state.status === "suspect" || state.status === "failed";
    return { record: state.record, suspected };
  }

  /** True if this node would send the same update. */
  matches({ record, suspected }: MemberUpdate): boolean {
    const known = this.updateOf(record.peer);
    return known?.record.incarnation === record.incarnation && known.suspected === suspected;
  }

  /** Returns up to `max` updates. If there are more, it starts at a random one, so that repeated calls return all. */
  updates(max: number, random: Random): MemberUpdate[] {
    const all = [...this.#states.keys()].flatMap((peer) => this.updateOf(peer) ?? []);
    if (all.length <= max) return all;
    const start = Math.floor(random.float() * all.length);
    return [...all.slice(start), ...all.slice(0, start)].slice(0, max);
  }

  isMember(peer: PeerId): boolean {
    return this.#members.has(peer);
  }

  /** Members that are alive or suspected: they probe and are probed. */
  live(): MemberState[] {
    return [...this.#states.values()].filter(
      ({ peer, status }) => this.#members.has(peer) && (status === "alive" || status === "suspect"),
    );
  }

  /** Replaces the list of members. New ones start as suspects and have a while to be heard from. */
  setMembers(peers: readonly PeerId[], nowMs: number): void {
    this.#members = new Set(peers);
    for (const peer of peers) {
      if (this.#states.has(peer)) continue;
      this.#add({
        peer,
        publicKey: publicKeyOf(peer),
        record: undefined,
        status: "suspect",
        suspicionEndMs: nowMs + membershipLimits.unheardMs,
        ...noRecheck,
      });
    }
    this.#evictNonMembers();
  }

  /**
   * Stores a verified record that is newer than the known one. `suspicionEndMs` is set if the member is already suspected
   * under it: stored in one step, such a member is never shown as alive in between.
   */
  put(record: MemberRecord, suspicionEndMs: number | undefined): void {
    const { peer, publicKey, offline } = record;
    const status = offline ? "offline" : suspicionEndMs === undefined ? "alive" : "suspect";
    const state = this.#states.get(peer);
    if (state === undefined) {
      this.#add({ peer, publicKey, record, status, suspicionEndMs, ...noRecheck });
      this.#evictNonMembers();
      return;
    }
    state.record = record;
    this.#setStatus(state, status, suspicionEndMs);
  }

  suspect(state: MemberState, untilMs: number): void {
    this.#setStatus(state, "suspect", untilMs);
  }

  /** Marks members as failed whose suspicion was not refuted in time. */
  expire(nowMs: number): void {
    for (const state of this.#suspects) {
      if (nowMs < (state.suspicionEndMs ?? Number.POSITIVE_INFINITY)) continue;
      state.recheckIntervalMs = membershipLimits.suspectNotifyMs;
      state.recheckMs = nowMs + state.recheckIntervalMs;
      this.#setStatus(state, "failed", undefined);
    }
  }

  /** When to call `expire`. */
  nextMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { suspicionEndMs } of this.#suspects) {
      if (suspicionEndMs !== undefined) nextMs = Math.min(nextMs, suspicionEndMs);
    }
    return nextMs;
  }

  /** Extends all suspicions after this process was paused: no refutation could arrive meanwhile. */
  extendSuspicions(byMs: number): void {
    for (const state of this.#suspects) {
      if (state.suspicionEndMs !== undefined) state.suspicionEndMs += byMs;
    }
  }

  /** Lets no suspicion end before `untilMs`. */
  holdSuspicions(untilMs: number): void {
    for (const state of this.#suspects) {
      if (state.suspicionEndMs !== undefined && state.suspicionEndMs < untilMs) {
        state.suspicionEndMs = untilMs;
      }
    }
  }

  #add(state: MemberState): void {
    this.#states.set(state.peer, state);
    if (state.suspicionEndMs !== undefined) this.#suspects.add(state);
    this.#onStatus(state);
  }

  #setStatus(state: MemberState, status: MemberStatus, suspicionEndMs: number | undefined): void {
    state.suspicionEndMs = suspicionEndMs;
    if (suspicionEndMs === undefined) this.#suspects.delete(state);
    else this.#suspects.add(state);
    if (state.status === status) return;
    state.status = status;
    this.#onStatus(state);
  }

  /** Anyone can sign records under new keys, so only a limited number of non-members is kept. */
  #evictNonMembers(): void {
    let excess = this.#states.size - this.#members.size - membershipLimits.unlistedMembersMax;
    for (const [peer, state] of this.#states) {
      if (excess <= 0) return;
      if (this.#members.has(peer)) continue;
      this.#states.delete(peer);
      this.#suspects.delete(state);
      excess--;
    }
  }
}
