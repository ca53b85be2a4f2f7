/**
 * The *start writer* is a temporary writer id that signs counters and records from a start until the store has caught up with its
 * *rollback peers*, the members that can have entries which it has forgotten. Any start may be from a snapshot, and a writer's entry replaces
 * its earlier one:
 *
 *     a snapshot has the count 5, and the node then adds 4       the members have 9
 *     if the snapshot starts, and its lasting writer adds 1      its entry says 6, and replaces the 9
 *     if a temporary writer id adds the 1 instead                its entry says 1, beside the 9
 *
 * That costs one entry for each key that the process writes meanwhile.
 */
import { equals } from "uint8arrays/equals";
import type { PeerId, StoreReader } from "../../core/ports.ts";
import { readConfirmation } from "../deletions/confirmations.ts";
import { timestampMs } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";
import type { RunWriter } from "./run-writer.ts";

export class StartWriter {
  /** Its clock is never checked, so that a laptop adds no entry each time it wakes. */
  readonly temporary: RunWriter;
  readonly #store: StoreReader;
  /** The lasting writer, for as long as it may have forgotten entries. */
  #inDoubt: Uint8Array | undefined;
  /** The members whose states have equalled this one since the start. */
  readonly #equalled = new Set<PeerId>();

  /** `inherited` is the writer that an earlier process used, if there was one. */
  constructor(store: StoreReader, temporary: RunWriter, inherited: Uint8Array | undefined) {
    this.#store = store;
    this.temporary = temporary;
    this.#inDoubt = inherited;
  }

  onEqual(peer: PeerId): void {
    if (this.#inDoubt !== undefined) this.#equalled.add(peer);
  }

  choose(lasting: Uint8Array, wallMs: number, rollbackPeers: () => readonly PeerId[]): Uint8Array {
    if (this.#inDoubt === undefined || !equals(lasting, this.#inDoubt)) return lasting;
    if (rollbackPeers().some((peer) => this.#isAwaited(peer, wallMs))) return this.temporary.bytes;
    this.#inDoubt = undefined;
    return lasting;
  }

  /** Once one member has answered, those that are long gone do not count, or each start would add entries for good. */
  #isAwaited(peer: PeerId, wallMs: number): boolean {
    if (this.#equalled.size === 0) return true;
    const metMs = timestampMs(readConfirmation(this.#store, peer).stamp);
    return !this.#equalled.has(peer) && wallMs - metMs < stateLimits.rollbackWitnessMs;
  }
}
