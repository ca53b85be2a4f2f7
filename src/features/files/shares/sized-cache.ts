/** Keeps the most recently used values in memory, up to a number of bytes. */
export class SizedCache<Value extends { readonly byteLength: number }> {
  readonly #bytesMax: number;
  /** The least recently used value comes first. */
  readonly #values = new Map<string, Value>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get(name: string): Value | undefined {
    const value = this.#values.get(name);
    if (value === undefined) return undefined;
    this.#values.delete(name);
    this.#values.set(name, value);
    return value;
  }

  put(name: string, value: Value): void {
    this.drop(name);
    if (value.byteLength > this.#bytesMax) return;
    this.#values.set(name, value);
    this.#bytes += value.byteLength;
    for (const oldest of this.#values.keys()) {
      if (this.#bytes <= this.#bytesMax) break;
      this.drop(oldest);
    }
  }

  drop(name: string): void {
    this.#bytes -= this.#values.get(name)?.byteLength ?? 0;
    this.#values.delete(name);
  }
}
