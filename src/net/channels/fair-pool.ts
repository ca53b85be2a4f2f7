/**
 * Shares a limited number of places, so that a few users who hold all they can get do not keep the others out. In a full
 * pool, a new item replaces the oldest one of the user with the most, unless its own user would then hold as many.
 */
import type { Clock, Metrics } from "../../core/ports.ts";

/** Begins the counters of new items that found no free place; the name of the pool follows. */
export const poolFullPrefix = "pool_full.";

type FairPoolOptions<T> = {
  /** `coterie doctor` shows it. */
  readonly name: string;
  readonly itemsMax: number;
  readonly itemsPerUserMax?: number;
  /** In a full pool, the oldest item is replaced for every user once it is older than this. */
  readonly staleMs?: number;
  readonly clock: Clock;
  readonly metrics: Metrics;
  /** Closes an item that was replaced. */
  close(item: T): void;
};

type PooledItem<T> = { readonly user: string; readonly item: T; readonly sinceMs: number };

export class FairPool<T> {
  readonly #options: FairPoolOptions<T>;
  /** The oldest item of each user first. */
  readonly #users = new Map<string, Map<T, PooledItem<T>>>();
  #size = 0;

  constructor(options: FairPoolOptions<T>) {
    this.#options = options;
  }

  /** True if `add` would accept an item of this user. */
  hasRoom(user: string): boolean {
    const hasRoom = this.#roomFor(user) !== undefined;
    if (!hasRoom) this.#countFull();
    return hasRoom;
  }

  /** Returns false if there is no room. Call `delete` when the item is closed. */
  add(user: string, item: T): boolean {
    const room = this.#roomFor(user);
    this.#countFull();
    if (room === undefined) return false;
    if (room !== "free") {
      this.delete(room.user, room.item);
      this.#options.close(room.item);
    }
    const items = this.#users.getOrInsert(user, new Map());
    const sinceMs = this.#options.clock.monotonicMs();
    items.set(item, { user, item, sinceMs });
    this.#size++;
    return true;
  }

  delete(user: string, item: T): void {
    const items = this.#users.get(user);
    if (items?.delete(item)) this.#size--;
    if (items?.size === 0) this.#users.delete(user);
  }

  items(): T[] {
    return [...this.#users.values()].flatMap((items) => [...items.keys()]);
  }

  itemsOf(user: string): T[] {
    return [...(this.#users.get(user)?.keys() ?? [])];
  }

  /** Returns the item to replace, if the pool is full. */
  #roomFor(user: string): PooledItem<T> | "free" | undefined {
    const { itemsMax, itemsPerUserMax = Infinity } = this.#options;
    const count = this.#users.get(user)?.size ?? 0;
    if (count >= itemsPerUserMax) return undefined;
    return this.#size < itemsMax ? "free" : this.#replaceable(count);
  }

  /** For a user that has `count` items. */
  #replaceable(count: number): PooledItem<T> | undefined {
    const { clock, staleMs = Infinity } = this.#options;
    const users = [...this.#users.values()].flatMap((items) => {
      const [oldest] = items.values();
      return oldest === undefined ? [] : [{ oldest, size: items.size }];
    });
    const [first] = users.toSorted((a, b) => a.oldest.sinceMs - b.oldest.sinceMs);
    if (first && clock.monotonicMs() - first.oldest.sinceMs > staleMs) return first.oldest;
    const [largest] = users.toSorted((a, b) => b.size - a.size);
    return largest && largest.size > count + 1 ? largest.oldest : undefined;
  }

  #countFull(): void {
    const { itemsMax, metrics, name } = this.#options;
    if (this.#size >= itemsMax) metrics.count(poolFullPrefix + name);
  }
}
