/**
 * The large rows that were read last. Neighbouring keys have their entries in one batch, whose row would otherwise be loaded, checked
 * and parsed again for each of them.
 */
export const largeRowBytes = 4_096;
/** It holds the batches of what one transaction replaces. */
const bytesMax = 4 * 1024 * 1024;

export class RecentRows {
  readonly #rows = new Map<string, Uint8Array>();
  /** Of the rows that were added since the last `clear`. */
  #bytes = 0;

  get(name: string): Uint8Array | undefined {
    return this.#rows.get(name);
  }

  add(name: string, value: Uint8Array): void {
    if (this.#bytes > bytesMax) this.clear();
    this.#rows.set(name, value);
    this.#bytes += value.length;
  }

  delete(name: string): void {
    this.#rows.delete(name);
  }

  clear(): void {
    this.#rows.clear();
    this.#bytes = 0;
  }
}
