/** 1 MiB, of which one lookup touches a single word. */
const wordBits = 18;
export const keyFilterBytes = 4 * 2 ** wordBits;
/** Each key would touch a page of its own, and a node can have dozens of small stores. */
const listedMax = 256;

/**
 * A Bloom filter over all keys that a store has had since it was verified. Each write looks for the row that it replaces, and for a new
 * key this spares it the database. With several million keys it is full, and only stops helping.
 */
export class KeyFilter {
  /** At first, the hashes themselves. */
  #filter: Set<number> | Int32Array = new Set();

  add(key: Uint8Array): void {
    const filter = this.#filter;
    if (!(filter instanceof Set)) setBits(filter, hashOf(key));
    else if (filter.add(hashOf(key)).size > listedMax) this.#filter = wordsOf(filter);
  }

  /** In this machine's byte order. Stop records contain it, so another hash or size needs a new format there. */
  encode(): Uint8Array {
    const filter = this.#filter;
    return new Uint8Array((filter instanceof Set ? wordsOf(filter) : filter).buffer);
  }

  /** Replaces all keys by those of an encoded filter. */
  load(encoded: Uint8Array): void {
    this.#filter = new Int32Array(new Uint8Array(encoded).buffer);
  }

  /** For a store whose keys are unknown. */
  addAll(): void {
    this.#filter = new Int32Array(2 ** wordBits).fill(-1);
  }

  mayHave(key: Uint8Array): boolean {
    const hash = hashOf(key);
    const filter = this.#filter;
    if (filter instanceof Set) return filter.has(hash);
    return (maskOf(hash) & ~filter[hash >>> (32 - wordBits)]!) === 0;
  }
}

function wordsOf(hashes: Iterable<number>): Int32Array {
  const words = new Int32Array(2 ** wordBits);
  for (const hash of hashes) setBits(words, hash);
  return words;
}

function setBits(words: Int32Array, hash: number): void {
  words[hash >>> (32 - wordBits)]! |= maskOf(hash);
}

/** FNV-1a, mixed once more. */
function hashOf(key: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key[at]!, 0x01000193);
  return Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
}

/** Shifts use only the low five bits of their count. */
const maskOf = (hash: number): number => (1 << hash) | (1 << (hash >>> 5)) | (1 << (hash >>> 10));
