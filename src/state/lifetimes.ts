/**
 * A register's lifetime is field 9 of its entry, in milliseconds after the entry's timestamp. It is
 * relative because unshared-writes.ts moves timestamps. Earlier releases forward it as unknown.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { systemNamespaces } from "../core/ids.ts";
import { type Entry, mergeClasses } from "./format/entry.ts";
import { timestampMs } from "./hybrid-clock.ts";
import { fieldsAfterPredecessor, predecessorOf, withPredecessor } from "../history/predecessors.ts";

const field = 9;
const fieldBytes = 6;

/** Replaces the unknown fields. Without a lifetime, the entry is returned as it is. */
export function withLifetime(entry: Entry, lifetimeMs: number | undefined): Entry {
  if (lifetimeMs === undefined) return entry;
  const out = new BinaryWriter().u8(field).u8(fieldBytes);
  return { ...entry, unknownFields: out.u48(Math.max(0, Math.ceil(lifetimeMs))).finish() };
}

export function lifetimeOf(entry: Entry): number | undefined {
  if (entry.class !== mergeClasses.lastWriterWins || entry.type !== "register") return undefined;
  const fields = fieldsAfterPredecessor(entry);
  if (fields[0] !== field || fields[1] !== fieldBytes) return undefined;
  return new BinaryReader(fields.subarray(2)).u48();
}

/** Returns false only if no entry in the bundle has a lifetime. It looks for the field's first two bytes, and decodes nothing. */
export function mayHaveLifetime(bundle: Uint8Array): boolean {
  for (let at = bundle.indexOf(field); at >= 0; at = bundle.indexOf(field, at + 1))
    if (bundle[at + 1] === fieldBytes) return true;
  return false;
}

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
