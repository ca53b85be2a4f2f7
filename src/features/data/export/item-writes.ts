/** Writes that make a key equal to an item. They compare inside their transaction, and write nothing if it is equal already. */
import { equals } from "uint8arrays/equals";
import type { Value } from "../../../core/value.ts";
import { counterAdd, encodeCounterSums, readCounter, sumsOf } from "../../../crdt/counter.ts";
import { multiValuesWrite, readMultiValue } from "../../../crdt/multi-value.ts";
import { readRecord, recordChange } from "../../../crdt/record.ts";
import { registerEntry } from "../../../crdt/register.ts";
import { setAdd } from "../../../crdt/set.ts";
import { decodeEntry, entryBytesUpperBound } from "../../../state/format/entry.ts";
import { lifetimeOf, withLifetime, withLoss } from "../../../state/format/extensions.ts";
import { deadlineOf } from "../../../state/lifetimes.ts";
import type { LiveEntry } from "../../../state/storage/live-entries.ts";
import { anyBody, type DeferredWrite, hasBody, type KeyEntries } from "../../../state/write.ts";
import { entryLifetime } from "../put-lifetime.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import type { Item } from "./format.ts";

/** True for a timestamp after the export was made. */
export type IsNewer = (stamp: bigint) => boolean;

type KeyItem = Exclude<Item, { type: "log" | "doc" }>;

/** The history holds what they replace if the export cannot have had it. */
export function itemWrites(open: OpenNamespace, item: KeyItem, isNewer: IsNewer): DeferredWrite[] {
  const [first, ...others] = plainWrites(open, item);
  let revertsAt: bigint | undefined;
  const make: DeferredWrite["make"] = (live, at) => {
    let found: readonly LiveEntry[] | undefined;
    const once: KeyEntries = {
      select: (filter) => (found?.length === 0 ? [] : live.select(filter)),
      [Symbol.iterator]: () => (found ??= [...live]).values(),
    };
    const entry = first!.make(once, at);
    if (entry === undefined || !found?.some(({ stamp }) => isNewer(stamp))) return entry;
    if (replacedStamps(item, found).some(isNewer)) revertsAt = at.stamp;
    return entry;
  };
  const onAccepted = (): void => {
    if (revertsAt)
      open.state.erasures.holdReplaced({ ...item, namespace: open.namespace }, revertsAt);
    first!.onAccepted?.();
  };
  return [{ ...first!, make, onAccepted }, ...others];
}

/** Returns the timestamps of the values that an item replaces, given that the key differs from it. */
function replacedStamps(item: KeyItem, live: readonly LiveEntry[]): bigint[] {
  const { key } = item;
  switch (item.type) {
    case "record": {
      const wanted = new Map(item.fields.map(({ name, value }) => [name, value]));
      const { fields = [] } = readRecord(key, live) ?? {};
      return fields.flatMap(({ name, value, stamp }) =>
        wanted.has(name) && !isSameValue(value, wanted.get(name)) ? stamp : [],
      );
    }
    case "multi": {
      const { values = [] } = readMultiValue(key, live) ?? {};
      return values.flatMap(({ value, stamp }) =>
        item.values.some((each) => isSameValue(value, each)) ? [] : stamp,
      );
    }
    default:
      // A value with a lifetime was not meant to stay.
      return live.flatMap((row) =>
        hasBody(row) && lifetimeOf(decodeEntry(row.encoded)) === undefined ? row.stamp : [],
      );
  }
}

function plainWrites(open: OpenNamespace, item: KeyItem): DeferredWrite[] {
  const { state, namespace } = open;
  const { key } = item;
  switch (item.type) {
    case "register":
      return [registerWrite(open, item)];
    case "counter":
      return [counterWrite(item)];
    case "set":
      return [unless(anyBody, setAdd(state, namespace, key, item.element))];
    case "record": {
      const all = recordChange(state, namespace, key, item.fields);
      // A field that is written again would overwrite a concurrent change of it.
      const make: DeferredWrite["make"] = (live, at) => {
        const held = new Map(readRecord(key, live)?.fields.map(({ name, value }) => [name, value]));
        const changed = item.fields.filter(
          ({ name, value }) => !isSameValue(value, held.get(name)),
        );
        if (changed.length === 0) return undefined;
        return (
          changed.length === item.fields.length ? all : recordChange(state, namespace, key, changed)
        ).make(live, at);
      };
      return [{ ...all, make }];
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

/** Adds the difference. Nothing tells that from an ordinary addition, so the entry declares what the counter loses. */
function counterWrite({ key, value }: Extract<Item, { type: "counter" }>): DeferredWrite {
  const make: DeferredWrite["make"] = (live, at) => {
    const held = readCounter(key, live)?.value;
    if (held === value) return undefined;
    const entry = counterAdd(key, value - (held ?? 0n)).make(live, at)!;
    if (held === undefined) return entry;
    return withLoss(entry, { stamp: at.stamp, body: encodeCounterSums(sumsOf(held - value)) });
  };
  return { ...counterAdd(key, 0n), make };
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
