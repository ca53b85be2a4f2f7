/**
 * Holds back bundles with timestamps in the future, until they can be applied. It is in memory and bounded per author, per
 * sending peer and in total. Nothing is lost when a bundle does not fit or the node restarts: reconciliation delivers the
 * entries again once they are no longer in the future.
 */
import { bytesKey } from "../core/codec.ts";
import type { PeerId } from "../core/ports.ts";
import type { VerifiedBundle } from "./format/bundle.ts";
import type { MergeClass } from "./format/entry.ts";
import { stateLimits } from "./limits.ts";

type HeldBundle = {
  readonly name: string;
  readonly bundle: Uint8Array;
  readonly stamp: bigint;
  readonly from: PeerId;
  readonly author: string;
  /** Bytes that count towards the limits. */
  readonly size: number;
  readonly entries: number;
  readonly namespace: string;
  readonly keys: readonly HeldKey[];
};

type HeldKey = {
  readonly class: MergeClass;
  readonly type: string;
  readonly key: string;
  readonly bytes: number;
};

/** A quarantined entry. */
export type HeldEntry = HeldKey & {
  /** Raw public key. */
  readonly author: Uint8Array;
  readonly stamp: bigint;
  readonly from: PeerId;
};

/** Each bundle counts for at least this many bytes, which bounds the number of bundles. */
const heldBytesMin = 4096;

export class Quarantine {
  readonly #held = new Map<string, HeldBundle>();
  readonly #perAuthor = new Map<string, number>();
  readonly #perPeer = new Map<PeerId, number>();
  #bytes = 0;
  #entries = 0;

  /** Number of quarantined entries. */
  get size(): number {
    return this.#entries;
  }

  /** Returns false if a limit is reached. Adding a bundle again has no effect. */
  hold(accepted: VerifiedBundle, bundle: Uint8Array, from: PeerId): boolean {
    const name = bytesKey(accepted.hash) + accepted.entries.map(({ index }) => index).join();
    if (this.#held.has(name)) return true;
    const author = bytesKey(accepted.header.author);
    const size = Math.max(bundle.length, heldBytesMin);
    const fits =
      this.#bytes + size <= stateLimits.quarantineBytesMax &&
      (this.#perAuthor.get(author) ?? 0) + size <= stateLimits.quarantinePerAuthorBytesMax &&
      (this.#perPeer.get(from) ?? 0) + size <= stateLimits.quarantinePerPeerBytesMax;
    if (!fits) return false;
    const held = {
      name,
      bundle: new Uint8Array(bundle),
      stamp: accepted.header.stamp,
      from,
      author,
      size,
      entries: accepted.entries.length,
      namespace: accepted.header.namespace,
      keys: accepted.entries.map(({ entry, encoded }) => {
        return { class: entry.class, type: entry.type, key: entry.key, bytes: encoded.length };
      }),
    };
    this.#held.set(name, held);
    this.#account(held, 1);
    return true;
  }

  /** Returns at most `max` bundles with timestamps up to `limit`, the oldest first. They stay here until `release`. */
  due(limit: bigint, max: number): HeldBundle[] {
    const due = [...this.#held.values()].filter(({ stamp }) => stamp <= limit);
    return due.toSorted((a, b) => Number(a.stamp - b.stamp)).slice(0, max);
  }

  release(held: HeldBundle): void {
    if (this.#held.delete(held.name)) this.#account(held, -1);
  }

  /** Returns the quarantined entries of a key, of all types. */
  entriesOf(namespace: string, key: string): HeldEntry[] {
    return [...this.#held.values()]
      .filter((held) => held.namespace === namespace)
      .flatMap(({ keys, author, stamp, from }) =>
        keys
          .filter((held) => held.key === key)
          .map((held) => ({ ...held, author: bytesFromKey(author), stamp, from })),
      );
  }

  earliestStamp(): bigint | undefined {
    let earliest: bigint | undefined;
    for (const { stamp } of this.#held.values()) {
      if (earliest === undefined || stamp < earliest) earliest = stamp;
    }
    return earliest;
  }

  #account({ author, from, size, entries }: HeldBundle, sign: 1 | -1): void {
    this.#bytes += sign * size;
    this.#entries += sign * entries;
    addToSum(this.#perAuthor, author, sign * size);
    addToSum(this.#perPeer, from, sign * size);
  }
}

function addToSum(sums: Map<string, number>, name: string, bytes: number): void {
  const sum = (sums.get(name) ?? 0) + bytes;
  if (sum === 0) sums.delete(name);
  else sums.set(name, sum);
}

function bytesFromKey(name: string): Uint8Array {
  return Uint8Array.from(name, (character) => character.charCodeAt(0));
}
