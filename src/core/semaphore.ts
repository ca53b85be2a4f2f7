/** Limits how much work runs at the same time; the rest waits in order. */
export class Semaphore {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(max: number) {
    this.#free = max;
  }

  /** Rejects with the signal's reason if it aborts before the work has begun. */
  async run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    if (this.#free > 0) this.#free--;
    else await this.#turn(signal);
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }

  #turn(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        signal?.removeEventListener("abort", leave);
        resolve();
      };
      const leave = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(begin), 1);
        reject(signal?.reason);
      };
      this.#waiting.push(begin);
      signal?.addEventListener("abort", leave, { once: true });
    });
  }
}

/** A semaphore for each key, which exists only while it has work. */
export class Semaphores<Key> {
  readonly #max: number;
  readonly #byKey = new Map<Key, { readonly turns: Semaphore; users: number }>();

  constructor(max: number) {
    this.#max = max;
  }

  async run<T>(key: Key, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const entry = this.#byKey.getOrInsertComputed(key, () => ({
      turns: new Semaphore(this.#max),
      users: 0,
    }));
    entry.users++;
    try {
      return await entry.turns.run(work, signal);
    } finally {
      if (--entry.users === 0) this.#byKey.delete(key);
    }
  }
}
