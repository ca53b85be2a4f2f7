/** Writes that make a key equal to an item. They compare inside their transaction, and write nothing if it is equal already. */
import { equals } from "uint8arrays/equals";
import type { Value } from "../../core/value.ts";
import { counterAdd, encodeCounterSums, readCounter, sumsOf } from "../../crdt/counter.ts";
import { multiValuesWrite, readMultiValue } from "../../crdt/multi-value.ts";
import { readRecord, recordChange } from "../../crdt/record.ts";
import { registerEntry } from "../../crdt/register.ts";
import { setAdd } from "../../crdt/set.ts";
import { decodeEntry, encodeEntry, entryBytesUpperBound } from "../../state/format/entry.ts";
import { zeroHash } from "../../state/format/header.ts";
import { deadlineOf, withLifetime } from "../../state/lifetimes.ts";
import { anyBody, type DeferredWrite, type KeyEntries } from "../../state/write.ts";
import { entryLifetime } from "../put-lifetime.ts";
import type { OpenNamespace } from "../namespace-resolver.ts";
import type { Item } from "./format.ts";

export function itemWrites(
  open: OpenNamespace,
  item: Exclude<Item, { type: "log" | "doc" }>,
): DeferredWrite[] {
  const { state, namespace } = open;
  const { key } = item;
  switch (item.type) {
    case "register":
      return [registerWrite(open, item)];
    case "counter":
      return [counterWrite(open, item)];
    case "set":
      return [unless(anyBody, setAdd(state, namespace, key, item.element))];
    case "record": {
      const changed = (live: KeyEntries): typeof item.fields => {
        const held = new Map(readRecord(key, live)?.fields.map(({ name, value }) => [name, value]));
        return item.fields.filter(({ name, value }) => !isSameValue(value, held.get(name)));
      };
      // A field that is written again would overwrite a concurrent change of it.
      const make: DeferredWrite["make"] = (live, at) =>
        recordChange(state, namespace, key, changed(live)).make(live, at);
      return [{ ...recordChange(state, namespace, key, item.fields), make }];
    }
    default: {
      const hasValues = (live: KeyEntries): boolean => {
        const held = readMultiValue(key, live)?.values ?? [];
        return (
          held.length === item.values.length &&
          held.every(({ value }, index) => isSameValue(value, item.values[index]))
        );
      };
      const [first, ...others] = multiValuesWrite(state, namespace, key, item.values);
      return [unless(hasValues, first!), ...others];
    }
  }
}

/** Adds the difference. Nothing tells that from an ordinary addition, so the history is told what the counter loses. */
function counterWrite(
  { state, namespace }: OpenNamespace,
  { type, key, value }: Extract<Item, { type: "counter" }>,
): DeferredWrite {
  let keepLoss: (() => void) | undefined;
  const make: DeferredWrite["make"] = (live, at) => {
    const held = readCounter(key, live)?.value;
    if (held === value) return undefined;
    const entry = counterAdd(key, value - (held ?? 0n)).make(live, at)!;
    if (held === undefined) return entry;
    // The loss gets an epoch of its own, which keeps it apart from the sums that a deletion erases.
    const body = encodeCounterSums(sumsOf(held - value));
    const encoded = encodeEntry({ ...entry, body, epoch: at.stamp });
    const entries = [{ ...at, index: 0, hash: zeroHash, encoded }];
    keepLoss = () => state.erasures.keep({ namespace, type, key }, { stamp: at.stamp, entries });
    return entry;
  };
  return { ...counterAdd(key, 0n), make, onAccepted: () => keepLoss?.() };
}

/** A deadline becomes a lifetime and back, which moves it by the time that the write takes. */
const deadlineDriftMsMax = 5_000;

/** Writes nothing for a key that has expired since the export. */
function registerWrite(
  open: OpenNamespace,
  { key, value, expiresAt }: Extract<Item, { type: "register" }>,
): DeferredWrite {
  const entry = registerEntry(key, value);
  const isEqual = ([live]: KeyEntries): boolean => {
    const held = live && decodeEntry(live.encoded);
    if (held?.body === undefined || !equals(held.body, entry.body!)) return false;
    const deadline = deadlineOf(open.namespace, held, live!.stamp);
    return Math.abs((deadline ?? 0) - (expiresAt ?? 0)) <= deadlineDriftMsMax;
  };
  const make: DeferredWrite["make"] = () => {
    if (expiresAt === undefined) return entry;
    const ttlMs = expiresAt - open.state.nowMs();
    return ttlMs > 0 ? withLifetime(entry, entryLifetime(open, ttlMs)) : undefined;
  };
  const bytes = entryBytesUpperBound(withLifetime(entry, expiresAt));
  return unless(isEqual, { class: entry.class, type: entry.type, key, bytes, make });
}

function unless(isEqual: (live: KeyEntries) => boolean, write: DeferredWrite): DeferredWrite {
  return { ...write, make: (live, at) => (isEqual(live) ? undefined : write.make(live, at)) };
}

function isSameValue(value: Value, other: Value | undefined): boolean {
  return value.kind === other?.kind && equals(value.bytes, other.bytes);
}
