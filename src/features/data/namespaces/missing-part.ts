/** Decides what a restore adds to a namespace. Whatever the namespace has written or deleted is newer than the copy, and stays. */
import { equals } from "uint8arrays/equals";
import type { Value } from "../../../core/value.ts";
import { counterKeyRef, readCounter } from "../../../crdt/counter.ts";
import { logKeyRef } from "../../../crdt/log.ts";
import { getMultiValue, multiValueKeyRef } from "../../../crdt/multi-value.ts";
import { getRecord, recordKeyRef } from "../../../crdt/record.ts";
import { getRegister, registerKeyRef } from "../../../crdt/register.ts";
import { getElement, setKey, setType } from "../../../crdt/set.ts";
import { docKeyRef } from "../../../crdt/text.ts";
import { decodeEntry, mergeClasses } from "../../../state/format/entry.ts";
import { originOf } from "../../../state/format/extensions.ts";
import type { LiveEntry } from "../../../state/storage/live-entries.ts";
import { fieldsOf } from "../../../state/format/record-fields.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import { epochOf } from "../../../state/write.ts";
import type { Source } from "../export/exporter.ts";
import type { Item } from "../export/format.ts";

/** `differs`: the namespace has another value for some of the item, or has deleted it. */
type Comparison = { readonly missing: Item | undefined; readonly differs: boolean };

/** The key under which an item is stored. */
export const storedKey = (item: Item): string =>
  item.type === "set" ? setKey(item.key, item.element) : item.key;

/** True for a log that was not deleted, and for a counter that is new or has only been restored and counted on. */
export function takesAll({ state, namespace }: Source, { type, key }: Item): boolean {
  if (type !== "log" && type !== "counter") return false;
  const live = () => state.live(keyRefs[type](namespace, key));
  if (epochOf(live()) > 0n) return false;
  const isRestored = ({ encoded }: LiveEntry): boolean =>
    originOf(decodeEntry(encoded)) !== undefined;
  return type === "log" || live().next().done === true || live().some(isRestored);
}

export async function missingPart(target: Source, item: Item): Promise<Comparison> {
  const { state, namespace } = target;
  const keyRef = keyRefs[item.type](namespace, storedKey(item));
  const [written] = state.live(keyRef);
  if (written === undefined) return { missing: item, differs: false };
  const wasDeleted = epochOf([written]) > 0n;
  const differs = !(await isEqual(target, item));
  if (item.type !== "record" || wasDeleted) return { missing: undefined, differs };
  const names = new Set([...state.live(keyRef)].flatMap(fieldsOf).map(({ name }) => name));
  const fields = item.fields.filter(({ name }) => !names.has(name));
  const others = item.fields.filter(({ name }) => names.has(name));
  return {
    missing: fields.length > 0 ? { ...item, fields } : undefined,
    differs: !(await isEqual(target, { ...item, fields: others })),
  };
}

const keyRefs: Readonly<Record<Item["type"], (namespace: string, key: string) => KeyRef>> = {
  register: registerKeyRef,
  multi: multiValueKeyRef,
  record: recordKeyRef,
  counter: counterKeyRef,
  set: (namespace, key) => ({ namespace, class: mergeClasses.multiValue, type: setType, key }),
  log: logKeyRef,
  doc: docKeyRef,
};

async function isEqual({ state, namespace, readDocument }: Source, item: Item): Promise<boolean> {
  const { key } = item;
  switch (item.type) {
    case "register":
      return isSame(item.value, getRegister(state, namespace, key)?.value);
    case "multi": {
      const held = getMultiValue(state, namespace, key)?.values ?? [];
      return item.values.every((each) => held.some(({ value }) => isSame(each, value)));
    }
    case "record": {
      const held = getRecord(state, namespace, key)?.fields ?? [];
      const values = new Map(held.map(({ name, value }) => [name, value]));
      return item.fields.every(({ name, value }) => isSame(value, values.get(name)));
    }
    case "counter":
      return readCounter(key, state.live(counterKeyRef(namespace, key)))?.value === item.value;
    case "set":
      return getElement(state, namespace, key, item.element) !== undefined;
    case "doc":
      return (await readDocument(key)) === item.text;
    default:
      return false;
  }
}

const isSame = (value: Value, other: Value | undefined): boolean =>
  value.kind === other?.kind && equals(value.bytes, other.bytes);
