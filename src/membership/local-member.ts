/**
 * This node's own member record and its incarnation number. As in SWIM, only the member itself can refute a suspicion, by
 * publishing a record with a higher incarnation. The number is saved before it is published, so it never goes back after a
 * restart.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import type { Identity } from "../core/identity.ts";
import { freeingSpace } from "../core/headroom.ts";
import type { Store } from "../core/ports.ts";
import { metaKey } from "../state/storage/tables.ts";
import { membershipLimits } from "./limits.ts";
import { type MemberRecord, type MemberUpdate, signRecord, verifyRecord } from "./messages.ts";

export class LocalMember {
  readonly #identity: Identity;
  readonly #network: Uint8Array;
  #record: MemberRecord;
  /** Highest incarnation that must be exceeded, if others know one that this node did not publish or that is suspected. */
  #contested: number | undefined;
  #refuteNotBeforeMs = Number.NEGATIVE_INFINITY;
  #askNotBeforeMs = Number.NEGATIVE_INFINITY;

  /** `incarnation` is the last one that this node used; 0 if there was none. */
  constructor(identity: Identity, network: Uint8Array, incarnation: number) {
    this.#identity = identity;
    this.#network = network;
    this.#record = this.#sign(incarnation + 1, false);
  }

  /** What to publish about this node. */
  get update(): MemberUpdate {
    return { record: this.#record, suspected: false };
  }

  /**
   * Takes an update about this node from others. Returns false for a forged record. A record at or below an incarnation
   * that will be refuted anyway is not verified: that would cost more than sending it.
   */
  receive({ record, suspected }: MemberUpdate): boolean {
    const { incarnation, offline } = this.#record;
    const isOlder = record.incarnation < incarnation;
    const isCurrent =
      record.incarnation === incarnation && record.offline === offline && !suspected;
    const isContested = this.#contested !== undefined && record.incarnation <= this.#contested;
    if (isOlder || isCurrent || isContested) return true;
    if (!verifyRecord(record, this.#network)) return false;
    if (!offline) this.#contested = Math.max(this.#contested ?? 0, record.incarnation);
    return true;
  }

  /** When to call `refute`; infinity if there is nothing to refute. */
  nextMs(): number {
    return this.#contested === undefined ? Number.POSITIVE_INFINITY : this.#refuteNotBeforeMs;
  }

  /**
   * Raises the incarnation if there is something to refute; returns whether it did. Rate-limited, or two copies of a node
   * would outbid each other without end.
   */
  refute(nowMs: number): boolean {
    if (this.#contested === undefined || nowMs < this.#refuteNotBeforeMs) return false;
    const highest = Math.max(this.#contested, this.#record.incarnation);
    this.#contested = undefined;
    this.#refuteNotBeforeMs = nowMs + membershipLimits.refuteMs;
    this.#record = this.#sign(highest + 1, false);
    return true;
  }

  /** Takes the large step that marks this node as swamped (refutations.ts). Returns false if the last one is still recent. */
  askForPatience(nowMs: number): boolean {
    if (nowMs < this.#askNotBeforeMs) return false;
    const { swampedIncarnationStep, swampedMemberMs } = membershipLimits;
    this.#askNotBeforeMs = nowMs + swampedMemberMs / 2;
    this.#record = this.#sign(this.#record.incarnation + swampedIncarnationStep, false);
    return true;
  }

  get isOffline(): boolean {
    return this.#record.offline;
  }

  setOffline(offline: boolean): void {
    this.#contested = undefined;
    this.#record = this.#sign(this.#record.incarnation + 1, offline);
  }

  /** A thief of the key can use up all incarnations. The last one is then kept. */
  #sign(next: number, offline: boolean): MemberRecord {
    const incarnation = Math.min(next, Number.MAX_SAFE_INTEGER);
    return signRecord({ incarnation, offline }, this.#identity, this.#network);
  }
}

const incarnationKey = metaKey("incarnation");

/** The last incarnation that this node used; 0 if there was none. */
export function readIncarnation(store: Store): number {
  const row = store.get(incarnationKey);
  return row === undefined ? 0 : new BinaryReader(row).varint();
}

export function writeIncarnation(store: Store, incarnation: number): void {
  const row = new BinaryWriter().varint(incarnation).finish();
  store.transaction((tx) => tx.put(incarnationKey, row), freeingSpace);
}
