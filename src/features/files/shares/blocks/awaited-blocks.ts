import { shareBytes } from "../../transfer/buffer-pool.ts";

type Reader = (bytes: Uint8Array | undefined) => void;

/** Hands arriving blocks to those who wait for them, which saves reading and checking them again. */
export class AwaitedBlocks {
  readonly #readers = new Map<string, Set<Reader>>();

  /** Resolves with the block, or with undefined once `until` aborts. */
  async wait(name: string, until: AbortSignal): Promise<Uint8Array | undefined> {
    if (until.aborted) return undefined;
    const { promise, resolve } = Promise.withResolvers<Uint8Array | undefined>();
    const giveUp = (): void => resolve(undefined);
    const readers = this.#readers.getOrInsert(name, new Set());
    readers.add(resolve);
    until.addEventListener("abort", giveUp);
    const bytes = await promise;
    until.removeEventListener("abort", giveUp);
    readers.delete(resolve);
    if (readers.size === 0) this.#readers.delete(name);
    return bytes;
  }

  arrived(name: string, bytes: Uint8Array): void {
    for (const resolve of this.#readers.get(name) ?? []) resolve(shareBytes(bytes));
  }
}
