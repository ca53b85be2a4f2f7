/** The latest vote that this node has seen of each voter. Questions carry it, so that a voter notices a rollback (voter-clock.ts). */
import { BinaryWriter } from "../../../../core/codec.ts";
import type { Clock, Store } from "../../../../core/ports.ts";
import { readNumber, unlessReadOnly } from "../../../../state/storage/metadata.ts";
import { metaKey } from "../../../../state/storage/tables.ts";
import { councilLimits } from "../limits.ts";

export class VoteWitness {
  readonly #clock: Clock;
  readonly #store: Store;
  /** By the ids of the voters' stores. */
  readonly #unsaved = new Map<string, number>();
  #savedMs = Number.NEGATIVE_INFINITY;

  constructor({ clock, store }: { readonly clock: Clock; readonly store: Store }) {
    this.#clock = clock;
    this.#store = store;
  }

  lastVoteOf(voter: string): number {
    return this.#unsaved.get(voter) ?? Number(readNumber(this.#store, rowKey(voter)));
  }

  note(voter: string, votedAt: number): void {
    if (votedAt <= this.lastVoteOf(voter)) return;
    this.#unsaved.set(voter, votedAt);
    if (this.#clock.monotonicMs() - this.#savedMs >= councilLimits.witnessMs) this.save();
  }

  save(): void {
    this.#savedMs = this.#clock.monotonicMs();
    if (this.#unsaved.size === 0) return;
    unlessReadOnly(() => {
      this.#store.transaction((tx) => {
        for (const [voter, votedAt] of this.#unsaved)
          tx.put(rowKey(voter), new BinaryWriter().u64(BigInt(votedAt)).finish());
      });
      this.#unsaved.clear();
    });
  }
}

function rowKey(voter: string): Uint8Array {
  return metaKey(`votes/1/${voter}`);
}
