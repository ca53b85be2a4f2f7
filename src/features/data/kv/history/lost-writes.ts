/** Finds the writes to a register that lost to a concurrent one, as far as this node's history shows. */
import type { PastEntry } from "../../../../history/history-rows.ts";

/**
 * Takes versions with the latest first, and yields those that a later write replaced without having seen them. Each write names the
 * version that its author had, so all between the two were unknown to it. `collectedBefore` is the horizon of deletions.
 */
export function* lostWrites(
  versions: Iterable<PastEntry>,
  collectedBefore: bigint,
): Generator<PastEntry> {
  let seen: bigint | undefined;
  for (const version of versions) {
    const { stamp, body, lifetimeMs } = version;
    // A key also looks new to a writer that has collected its deletion or expiry.
    const mayBeCollected =
      body === undefined || lifetimeMs !== undefined || stamp < collectedBefore;
    if (seen !== undefined && stamp > seen && !(seen === 0n && mayBeCollected)) yield version;
    else seen = version.predecessor;
  }
}
