import { BinaryReader } from "../../../core/codec.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { sha256 } from "../../../core/identity.ts";
import { decodeValue, encodeValue, type Value } from "../../../core/value.ts";
import { logKeyRef, logPages } from "../../../crdt/log.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import { exportLimits } from "./limits.ts";

/**
 * The values that a log had before an import, in 12 bytes each. An imported item gets a new writer and timestamp, so only its value
 * can identify it. Each known item matches one line, so values that repeat in the file repeat in the log.
 */
export class KnownItems {
  /** Sorted. */
  readonly #hashes: BigUint64Array;
  /** At the first of equal hashes, how many of them were matched. */
  readonly #matched: Uint32Array;

  static async read({ state, namespace, clock }: OpenNamespace, key: string): Promise<KnownItems> {
    const breathe = createYielder(clock);
    const pages: BigUint64Array[] = [];
    for (const page of logPages(state, logKeyRef(namespace, key), exportLimits.logPage)) {
      pages.push(BigUint64Array.from(page, ({ body }) => hashOf(decodeValue(body))));
      await breathe();
    }
    return new KnownItems(pages);
  }

  private constructor(pages: readonly BigUint64Array[]) {
    this.#hashes = new BigUint64Array(pages.reduce((sum, page) => sum + page.length, 0));
    let at = 0;
    for (const page of pages) {
      this.#hashes.set(page, at);
      at += page.length;
    }
    this.#hashes.sort();
    this.#matched = new Uint32Array(at);
  }

  /** True if an item with this value was not matched yet. It is now. */
  match(value: Value): boolean {
    if (this.#hashes.length === 0) return false;
    const hash = hashOf(value);
    let [first, end] = [0, this.#hashes.length];
    while (first < end) {
      const middle = (first + end) >>> 1;
      if (this.#hashes[middle]! < hash) first = middle + 1;
      else end = middle;
    }
    const matched = this.#matched[first] ?? 0;
    if (this.#hashes[first + matched] !== hash) return false;
    this.#matched[first] = matched + 1;
    return true;
  }
}

function hashOf(value: Value): bigint {
  return new BinaryReader(sha256(encodeValue(value))).u64();
}
