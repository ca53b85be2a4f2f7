/**
 * The oracle. It knows what users stored, saw and erased, and nothing of the merge rules. A value can be had again unless a user who had
 * seen it erased it, and the days of history have passed. A rollback destroys a disk, so a promise lasts only while a disk remembers it.
 */
import { isShown, type Key, type Shown, type Token } from "./tokens.ts";

/** What the user of one disk has seen, and when they erased some of it. */
export type Memory = {
  readonly seen: Set<Token>;
  readonly erasedAtMs: Map<Token, number>;
  /** What their imports took away, although it was stored after the export. */
  readonly reverted: Set<Token>;
};

/** `shown`: every member shows it. `named`: or else `status` names a command that brings it back. `history`: or else an undo does. */
export type Promised = "shown" | "named" | "history";

export class Ledger {
  readonly memories: Memory[];
  readonly #authors = new Map<Token, number>();
  /** The tokens that a user who had seen them has erased, restored or given up. */
  readonly #settled = new Set<Token>();

  constructor(laptops: number) {
    this.memories = Array.from({ length: laptops }, () => ({
      seen: new Set(),
      erasedAtMs: new Map(),
      reverted: new Set(),
    }));
  }

  tokensOf(key: Key): Token[] {
    return [...this.#authors.keys()].filter((token) => token.key === key);
  }

  stored(laptop: number, token: Token): void {
    this.#authors.set(token, laptop);
    this.memories[laptop]!.seen.add(token);
  }

  saw(laptop: number, shown: Shown): void {
    for (const token of this.#authors.keys())
      if (isShown(shown, token)) this.memories[laptop]!.seen.add(token);
  }

  /** An import or an undo has written these again. One that a rollback has taken from its author is now the work of this user. */
  rewrote(laptop: number, tokens: readonly Token[]): void {
    for (const token of tokens)
      if (!this.memories[this.#authors.get(token)!]!.seen.has(token)) this.stored(laptop, token);
  }

  /** `aimedAt` are the tokens whose place the user has written to or cleared. */
  erased(
    laptop: number,
    aimedAt: readonly Token[],
    [before, after]: readonly [Shown, Shown],
    nowMs: number,
  ): void {
    const { seen, erasedAtMs, reverted } = this.memories[laptop]!;
    for (const token of aimedAt) reverted.delete(token);
    for (const token of aimedAt.filter((each) => seen.has(each) && !isShown(after, each))) {
      const wasOwed = this.#authors.get(token) === laptop && !this.#settled.has(token);
      if (isShown(before, token) || wasOwed) erasedAtMs.set(token, nowMs);
      this.#settled.add(token);
    }
  }

  /** The user has dealt with the notices of a key. */
  answered(laptop: number, key: Key): void {
    for (const token of this.tokensOf(key)) this.memories[laptop]!.reverted.delete(token);
  }

  /** The user has restored or dismissed these, which ends the promise for their own. */
  decided(laptop: number, tokens: readonly Token[]): void {
    for (const token of tokens) if (this.#authors.get(token) === laptop) this.#settled.add(token);
  }

  /** The user has undone the import that added these. */
  unimported(tokens: readonly Token[]): void {
    for (const token of tokens) this.#settled.add(token);
  }

  promises(historySinceMs: number): Map<Token, Promised> {
    const promises = new Map<Token, Promised>();
    for (const [token, author] of this.#authors) {
      const isRecent = ({ erasedAtMs }: Memory): boolean =>
        (erasedAtMs.get(token) ?? -Infinity) > historySinceMs;
      if (token.key.addOnly) {
        if (this.memories.some(({ seen }) => seen.has(token))) promises.set(token, "shown");
      } else if (!this.#settled.has(token) && this.memories[author]!.seen.has(token))
        promises.set(token, "named");
      else if (this.memories.some(({ reverted }) => reverted.has(token)))
        promises.set(token, "named");
      else if (this.memories.some(isRecent)) promises.set(token, "history");
    }
    return promises;
  }
}

export const copyOf = ({ seen, erasedAtMs, reverted }: Memory): Memory => ({
  seen: new Set(seen),
  erasedAtMs: new Map(erasedAtMs),
  reverted: new Set(reverted),
});
