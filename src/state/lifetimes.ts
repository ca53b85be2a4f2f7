/**
 * When a register's value expires. Its lifetime counts in milliseconds from the entry's timestamp, because author/unshared-writes.ts
 * moves timestamps.
 */
import { systemNamespaces } from "../core/ids.ts";
import type { Entry } from "./format/entry.ts";
import { lifetimeOf, predecessorOf, withLifetime, withPredecessor } from "./format/extensions.ts";
import { timestampMs } from "./hybrid-clock.ts";

export function extendLifetime(entry: Entry, byMs: number): Entry {
  const lifetimeMs = lifetimeOf(entry);
  if (lifetimeMs === undefined || entry.body === undefined || byMs <= 0) return entry;
  const extended = withLifetime(entry, lifetimeMs + byMs);
  const predecessor = predecessorOf(entry);
  return predecessor === undefined ? extended : withPredecessor(extended, predecessor);
}

/** Returns when a value expires, in Unix milliseconds. The network's own records never do. */
export function deadlineOf(namespace: string, entry: Entry, stamp: bigint): number | undefined {
  const lifetimeMs = lifetimeOf(entry);
  if (lifetimeMs === undefined || entry.body === undefined) return undefined;
  return systemNamespaces.includes(namespace) ? undefined : deadlineAfter(stamp, lifetimeMs);
}

/** The result fits in 48 bits, whatever a member has written. */
export function deadlineAfter(stamp: bigint, lifetimeMs: number): number {
  return Math.min(timestampMs(stamp) + lifetimeMs, 2 ** 48 - 1);
}

/**
 * Returns the deletion that expires a value. Its epoch gives it the value's place in the order
 * (merge.ts), so it loses to every later write. The lifetime tells it from a user's deletion.
 */
export function expiryOf(value: Entry, stamp: bigint): Entry {
  const deletion = { class: value.class, type: value.type, key: value.key, epoch: stamp };
  return withPredecessor(withLifetime(deletion, lifetimeOf(value)), stamp);
}
