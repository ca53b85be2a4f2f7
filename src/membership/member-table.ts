/**
 * The failure detector's state of each member: its latest record and its status. A record with a higher incarnation
 * replaces the old one together with any suspicion. A suspicion that is not refuted in time turns into `failed`; only the
 * local monotonic clock decides that, so a changed wall clock has no effect.
 */
import { equals } from "uint8arrays/equals";
import { publicKeyOf } from "../core/ids.ts";
import type { PeerId, Random } from "../core/ports.ts";
import type { MemberStatus } from "./effects.ts";
import { membershipLimits } from "./limits.ts";
import { LiveMembers } from "./live-members.ts";
import { encodeMemberUpdate, type MemberRecord, type MemberUpdate } from "./messages.ts";
import type { Deadline, Patience } from "./patience.ts";
import { Refutations } from "./refutations.ts";
import { TableDigests } from "./table-digests.ts";

export type MemberState = {
  readonly peer: PeerId;
  readonly publicKey: Uint8Array;
  /** Undefined while this process has not received one. */
  record: MemberRecord | undefined;
  /** When that record arrived, or else when the member was listed. */
  learnedMs: number;
  status: MemberStatus;
  /** For a suspect: when it counts as failed. */
  deadline: Deadline | undefined;
  /** Undefined until a record of it is replaced. */
  refutations?: Refutations;
  /** For a failed member: when to ask others about it again, and the last interval between two such questions. */
  recheckMs: number;
  recheckIntervalMs: number;
};

function newState(peer: PeerId, publicKey: Uint8Array, nowMs: number): MemberState {
  return {
    peer,
    publicKey,
    record: undefined,
    learnedMs: nowMs,
    status: "suspect",
    deadline: undefined,
    recheckMs: Number.POSITIVE_INFINITY,
    recheckIntervalMs: 0,
  };
}

export class MemberTable {
  /** Members that are alive or suspected: they probe and are probed. */
  readonly live: LiveMembers<MemberState>;
  /** Of all updates. The detector adds that of this node. */
  readonly digests: TableDigests = new TableDigests();
  readonly #states = new Map<PeerId, MemberState>();
  /** Those with a `deadline`. */
  readonly #suspects = new Set<MemberState>();
  /** When to look at their deadlines again. */
  #expiryMs = Number.NEGATIVE_INFINITY;
  readonly #failed = new Set<MemberState>();
  /** Those that are not members, oldest first. */
  readonly #unlisted = new Set<MemberState>();
  readonly #patience: Patience;
  readonly #onStatus: (state: MemberState) => void;

  constructor(self: Uint8Array, patience: Patience, onStatus: (state: MemberState) => void) {
    this.live = new LiveMembers(self);
    this.#patience = patience;
    this.#onStatus = onStatus;
  }

  get(peer: PeerId): MemberState | undefined {
    return this.#states.get(peer);
  }

  suspectedOrFailed(): MemberState[] {
    return [...this.#suspects, ...this.#failed];
  }

  /** What to send about a member; undefined without a record. Others hear that a member is suspected, never that it failed. */
  updateOf(peer: PeerId): MemberUpdate | undefined {
    const state = this.#states.get(peer);
    if (state?.record === undefined) return undefined;
    const suspected = state.status === "suspect" || state.status === "failed";
    return { record: state.record, suspected };
  }

  /** True if this node would send the same update. */
  matches(update: MemberUpdate): boolean {
    const known = this.updateOf(update.record.peer);
    return known !== undefined && equals(encodeMemberUpdate(known), encodeMemberUpdate(update));
  }

  /** Returns up to `max` updates. If there are more, it starts at a random one, so that repeated calls return all. */
  updates(max: number, random: Random): MemberUpdate[] {
    const all = [...this.#states.keys()].flatMap((peer) => this.updateOf(peer) ?? []);
    if (all.length <= max) return all;
    const start = Math.floor(random.float() * all.length);
    return [...all.slice(start), ...all.slice(0, start)].slice(0, max);
  }

  isMember(peer: PeerId): boolean {
    const state = this.#states.get(peer);
    return state !== undefined && !this.#unlisted.has(state);
  }

  /** Adds and removes members. New ones start as suspects and have a while to be heard from. */
  changeMembers(present: readonly PeerId[], absent: readonly PeerId[], nowMs: number): void {
    for (const state of absent.flatMap((peer) => this.#states.get(peer) ?? [])) {
      this.#unlisted.add(state);
      this.#index(state);
    }
    for (const peer of present) {
      const state = this.#states.get(peer);
      if (state === undefined) this.#add(newState(peer, publicKeyOf(peer), nowMs));
      else if (this.#unlisted.delete(state)) this.#index(state);
    }
    this.#evictNonMembers();
  }

  /**
   * Stores a verified record that is newer than the known one. A member that is already suspected
   * under it is never shown as alive in between.
   */
  put(record: MemberRecord, isSuspected: boolean, nowMs: number): void {
    const { peer, publicKey, offline } = record;
    const status = offline ? "offline" : isSuspected ? "suspect" : "alive";
    const state = this.#states.get(peer);
    if (state === undefined) {
      const added: MemberState = { ...newState(peer, publicKey, nowMs), record, status };
      this.#unlisted.add(added);
      this.#add(added);
      this.#evictNonMembers();
      return;
    }
    if (state.record !== undefined) {
      state.refutations ??= new Refutations();
      const step = record.incarnation - state.record.incarnation;
      if (!state.record.offline && !offline) state.refutations.onRenewed(nowMs, step);
      if (state.status === "suspect" && !isSuspected) state.refutations.onCleared(nowMs);
    }
    state.record = record;
    state.learnedMs = nowMs;
    // A member that is offline by its metadata may be returning, even if its offline record never arrived.
    const isNews = state.status === status && this.#unlisted.has(state);
    this.#setStatus(state, status);
    if (isNews) this.#onStatus(state);
  }

  suspect(state: MemberState): void {
    this.#setStatus(state, "suspect");
  }

  /** Treats the members that are alive as not heard from yet. Without their records, this suspicion cannot spread. */
  forgetAlive(): void {
    for (const state of this.live.successors()) {
      if (state.status !== "alive") continue;
      state.record = undefined;
      this.suspect(state);
    }
  }

  /** Marks members as failed whose suspicion was not refuted in time. Returns true if there were any. */
  expire(nowMs: number): boolean {
    if (nowMs < this.#expiryMs) return false;
    const failedBefore = this.#failed.size;
    // No new suspicion is shorter, and patience may have run low by then.
    this.#expiryMs = nowMs + membershipLimits.suspicionMs;
    for (const state of this.#suspects) {
      const busyUntilMs = state.refutations?.busyUntilMs ?? 0;
      const endMs = Math.max(nowMs + this.#patience.msUntil(state.deadline!), busyUntilMs);
      if (nowMs < endMs) {
        this.#expiryMs = Math.min(this.#expiryMs, endMs);
        continue;
      }
      state.recheckIntervalMs = membershipLimits.suspectNotifyMs;
      state.recheckMs = nowMs + state.recheckIntervalMs;
      this.#setStatus(state, "failed");
    }
    return this.#failed.size > failedBefore;
  }

  /** When to call `expire`. */
  nextMs(): number {
    return this.#suspects.size === 0 ? Number.POSITIVE_INFINITY : this.#expiryMs;
  }

  #add(state: MemberState): void {
    this.#states.set(state.peer, state);
    this.#setDeadline(state);
    this.#index(state);
    this.#onStatus(state);
  }

  #setStatus(state: MemberState, status: MemberStatus): void {
    const isChanged = state.status !== status;
    state.status = status;
    this.#setDeadline(state);
    this.#index(state);
    if (isChanged) this.#onStatus(state);
  }

  /** Without a record, this node and the member have yet to find each other. */
  #setDeadline(state: MemberState): void {
    const runningMsMin = state.record === undefined ? membershipLimits.unheardMs : 0;
    state.deadline = state.status === "suspect" ? this.#patience.deadline(runningMsMin) : undefined;
  }

  /** Call this after each change to a state. */
  #index(state: MemberState): void {
    const { status, deadline } = state;
    if (deadline === undefined) this.#suspects.delete(state);
    else this.#suspects.add(state);
    if (status === "failed") this.#failed.add(state);
    else this.#failed.delete(state);
    const isLive = status === "alive" || status === "suspect";
    if (isLive && !this.#unlisted.has(state)) this.live.add(state);
    else this.live.delete(state);
    this.digests.set(state, this.updateOf(state.peer));
  }

  /** Anyone can sign records under new keys, so only a limited number of non-members is kept. */
  #evictNonMembers(): void {
    for (const state of this.#unlisted) {
      if (this.#unlisted.size <= membershipLimits.unlistedMembersMax) return;
      this.#states.delete(state.peer);
      this.digests.set(state, undefined);
      for (const set of [this.#unlisted, this.#suspects, this.#failed]) set.delete(state);
    }
  }
}
