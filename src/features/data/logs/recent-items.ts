/** The items that a follower has had on their own, and must not get again when a checkpoint lists them. */
import { encodeUtf8 } from "../../../core/codec.ts";
import { sha256 } from "../../../core/identity.ts";
import { type LogItem, positionId } from "../../../crdt/log.ts";

const recentItemsMax = 65_536;

/** Drops the oldest first. */
export class RecentItems {
  readonly #ids = new Set<string>();
  /** No item that was added has a later timestamp. */
  newest = 0n;
  /** Equal for equal sets of items, in whatever order they came. */
  digest = 0n;

  add(item: LogItem): void {
    const id = positionId(item);
    if (this.#ids.has(id)) return;
    this.#ids.add(id);
    this.digest ^= hashOf(id);
    if (item.stamp > this.newest) this.newest = item.stamp;
    if (this.#ids.size > recentItemsMax) this.#deleteId(this.#ids.values().next().value!);
  }

  /** True if it was there. */
  delete(item: LogItem): boolean {
    return this.#deleteId(positionId(item));
  }

  #deleteId(id: string): boolean {
    const wasThere = this.#ids.delete(id);
    if (wasThere) this.digest ^= hashOf(id);
    return wasThere;
  }
}

function hashOf(id: string): bigint {
  return BigInt(`0x${sha256(encodeUtf8(id)).subarray(0, 8).toHex()}`);
}
