/** Random changes to the block index, against a model that keeps no counts. */
import { expect, test } from "vitest";
import { BlockIndex } from "../../../../../src/features/files/shares/blocks/block-index.ts";
import { blockKeyBytes } from "../../../../../src/features/files/transfer/cid.ts";
import type { RetentionReason } from "../../../../../src/features/files/shares/blocks/index-rows.ts";
import {
  type BlockLocation,
  recordBytes,
} from "../../../../../src/features/files/shares/blocks/pack-files.ts";
import { Prng } from "../../../../../sim/engine/prng.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";

/** The links of each block, by its number. */
const dag = [[], [], [0], [0, 1], [2, 3]];
const ids = [...dag.keys()];
const keyOf = (id: number): Uint8Array => new Uint8Array(blockKeyBytes).fill(id);
const choices: RetentionReason[][] = [[], [], [], ["cached"], ["pinned"], ["cached", "pinned"]];

class Model {
  readonly index = new BlockIndex(memoryStore());
  readonly places = new Map<number, BlockLocation>();
  readonly #roots = new Map<number, { reasons: RetentionReason[]; usedAt: number }>();
  readonly #writtenIn = new Map<number, number>();
  /** The second halves of moves and collections, which other changes may overtake. */
  readonly #begun: (() => void)[] = [];
  #serial = 0;
  #session = 1;

  step(prng: Prng): void {
    const id = prng.pick(ids);
    prng.pick([
      () => this.#write(id),
      () => this.#touch(id),
      () => this.#setRoot(id, prng.pick(choices)),
      () => this.#damage(id),
      () => this.#beginMove(id),
      () => this.#beginCollection(),
      () => this.#begun.shift()?.(),
      () => this.#begun.pop()?.(),
      () => void this.#session++,
    ])();
  }

  releaseAll(): void {
    for (const id of ids) this.#setRoot(id, []);
    this.#session++;
    for (const _ of ids) {
      this.#beginCollection();
      this.#begun.pop()!();
    }
  }

  /** Texts, since they compare much faster. */
  check(): void {
    const { index, places } = this;
    const found = [ids.map((id) => index.block(keyOf(id))?.place), index.oldestCached()?.[0]];
    const cached = [...this.#roots].filter(([, { reasons }]) => reasons.join() === "cached");
    const [oldest] = cached.toSorted(([, a], [, b]) => a.usedAt - b.usedAt);
    const live = [...places.values()].reduce((sum, { length }) => sum + recordBytes(length), 0);
    expect(JSON.stringify([...found, index.liveBytes, [...index.roots()].length])).toBe(
      JSON.stringify([
        ids.map((id) => places.get(id)),
        oldest?.[0],
        live,
        [...this.#roots.values()].filter(({ reasons }) => reasons.length > 0).length,
      ]),
    );
  }

  #nextPlace(id: number): BlockLocation {
    return { pack: this.#serial % 2, at: 100 * this.#serial++, length: id };
  }

  #write(id: number): void {
    const place = this.#nextPlace(id);
    this.index.commit([
      { key: keyOf(id), links: dag[id]!.map(keyOf), place, epoch: this.#session },
    ]);
    if (!this.places.has(id)) this.places.set(id, place);
    this.#writtenIn.set(id, this.#session);
  }

  #touch(id: number): void {
    if (!this.places.has(id)) return;
    this.index.commit([{ key: keyOf(id), epoch: this.#session }]);
    this.#writtenIn.set(id, this.#session);
  }

  #setRoot(id: number, reasons: RetentionReason[]): void {
    const root = { reasons, usedAt: this.#serial++ };
    this.index.updateRoot(keyOf(id), () => ({ ...root, complete: true, bytes: 1 }));
    this.#roots.set(id, root);
  }

  /** An inner block is repaired at once: only a recount frees the blocks under a lost one. */
  #damage(id: number): void {
    const place = this.places.get(id);
    if (place === undefined) return;
    this.index.markMissing(keyOf(id), place);
    this.places.delete(id);
    this.#writtenIn.delete(id);
    if (dag[id]!.length > 0) this.#write(id);
  }

  #beginMove(id: number): void {
    const from = this.places.get(id);
    if (from === undefined) return;
    this.#begun.push(() => {
      const place = this.#nextPlace(id);
      this.index.commit([{ key: keyOf(id), links: [], place, from, epoch: undefined }]);
      if (this.places.get(id) === from) this.places.set(id, place);
    });
  }

  #beginCollection(): void {
    const examined = this.index.candidates(this.#session, undefined, 100).keys.map((key) => {
      const { refs = 0, place } = this.index.block(key) ?? {};
      return { key, place, links: refs > 0 ? undefined : dag[key[0]!]!.map(keyOf) };
    });
    this.#begun.push(() => {
      const gone = this.index.collect(examined, this.#session).map((key) => key[0]!);
      for (const id of gone) this.places.delete(id);
      expect(gone.filter((id) => this.#isNeeded(id))).toHaveLength(0);
    });
  }

  #isNeeded(id: number): boolean {
    const isLinked = [...this.places.keys()].some((other) => dag[other]!.includes(id));
    const isRoot = (this.#roots.get(id)?.reasons.length ?? 0) > 0;
    return isLinked || isRoot || this.#writtenIn.get(id) === this.#session;
  }
}

test("only garbage is collected, and in the end all of it, however steps overtake each other", () => {
  for (let seed = 0; seed < 25; seed++) {
    const prng = new Prng(seed);
    const model = new Model();
    for (let step = 0; step < 100; step++) {
      model.step(prng);
      model.check();
    }
    expect(model.places.size).toBeGreaterThan(0);
    model.releaseAll();
    model.check();
    expect([...model.index.blocks()]).toEqual([]);
  }
});
