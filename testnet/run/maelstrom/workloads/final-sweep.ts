/** Plans the final reads of a workload of transactions: each node reads every written key, including those that have retired. */

/** `seq-kv` may need many reads to return its newest state, so each node first gets this many that do not count. */
const warmUpReads = 20;
/** A read may abort, so a node gets this many passes over the keys that it has not answered. */
const passesMax = 5;

type Replica = {
  /** The clients of a node share its batches. */
  readonly batches: Generator<unknown[]>;
  readonly unread: Set<unknown>;
};

export class FinalSweep {
  readonly #batchSize: number;
  readonly #keys = new Set<unknown>();
  readonly #replicas = new Map<number, Replica>();

  constructor(batchSize: number) {
    this.#batchSize = batchSize;
  }

  add(key: unknown): void {
    this.#keys.add(key);
  }

  /** Yields the keys that a client of the node reads next. */
  batches(node: number): Generator<unknown[]> {
    return this.#replicas.getOrInsertComputed(node, () => {
      const unread = new Set(this.#keys);
      return { batches: this.#plan(unread), unread };
    }).batches;
  }

  markRead(node: number, keys: readonly unknown[]): void {
    for (const key of keys) this.#replicas.get(node)!.unread.delete(key);
  }

  *#plan(unread: ReadonlySet<unknown>): Generator<unknown[]> {
    let keys = [...unread];
    if (keys.length === 0) return;
    for (let reads = 0; reads < warmUpReads; reads++) yield keys.slice(0, 1);
    for (let passes = 0; passes < passesMax; passes++) {
      for (let at = 0; at < keys.length; at += this.#batchSize)
        yield keys.slice(at, at + this.#batchSize);
      keys = [...unread];
    }
  }
}
