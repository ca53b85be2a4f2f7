/** Turns an erasure into the items that an export would have had for it, and describes them. */
import { plural } from "../../../cli/format.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { decodeValue, type Value } from "../../../core/value.ts";
import { readCounter } from "../../../crdt/counter.ts";
import { compareItems, itemsOf } from "../../../crdt/log.ts";
import { readMultiValue } from "../../../crdt/multi-value.ts";
import { readRecord } from "../../../crdt/record.ts";
import { setKeyParts } from "../../../crdt/set.ts";
import { decodeEntry } from "../../../state/format/entry.ts";
import type { Erasure } from "../../../history/erasure-rows.ts";
import type { Documents } from "../documents/documents.ts";
import type { Item } from "../export/format.ts";
import type { TypePlace } from "./erased-keys.ts";

export async function erasedItems(
  documents: Documents,
  { type, namespace, clock }: TypePlace,
  key: string,
  { entries }: Erasure,
): Promise<Item[]> {
  switch (type) {
    case "multi": {
      const values = readMultiValue(key, entries)?.values.map(({ value }) => value);
      return values ? [{ type, key, values }] : [];
    }
    case "record": {
      const fields = readRecord(key, entries)?.fields;
      return fields ? [{ type, key, fields }] : [];
    }
    case "counter":
      return [{ type, key, value: readCounter(key, entries)?.value ?? 0n }];
    case "set": {
      const breathe = createYielder(clock);
      const elements = new Set<string>();
      for (const { encoded } of entries) {
        const element = setKeyParts(decodeEntry(encoded).key)?.element;
        if (element !== undefined) elements.add(element);
        await breathe();
      }
      return Array.from(elements, (element) => ({ type, key, element }));
    }
    case "log":
      return entries
        .flatMap(itemsOf)
        .toSorted(compareItems)
        .map(({ body }) => ({ type, key, value: decodeValue(body) }));
    default:
      return [{ type, key, text: await documents.textOf(namespace, key, entries) }];
  }
}

const shownPartsMax = 20;
const shownCharsMax = 200;

/** Returns a text such as `3 items: a, b, c`, which may end early. */
export function describeItems(items: readonly Item[]): string {
  const [first] = items;
  if (first === undefined) return "nothing";
  switch (first.type) {
    case "counter":
      return `a count of ${first.value}`;
    case "doc":
      return `${plural(first.text.length, "character")}: ${startOf(first.text)}`;
    case "multi":
      return listed("value", first.values, textOf);
    case "record":
      return listed("field", first.fields, ({ name, value }) => `${name}=${textOf(value)}`);
    default:
      return listed(first.type === "set" ? "element" : "item", items, (item) =>
        item.type === "log" ? textOf(item.value) : item.type === "set" ? item.element : "",
      );
  }
}

function listed<Part>(noun: string, parts: readonly Part[], text: (part: Part) => string): string {
  return `${plural(parts.length, noun)}: ${startOf(parts.slice(0, shownPartsMax).map(text).join(", "), parts.length > shownPartsMax)}`;
}

function startOf(text: string, hasMore = false): string {
  const start = text.slice(0, shownCharsMax).toWellFormed();
  return hasMore || text.length > shownCharsMax ? `${start}…` : start;
}

const textOf = ({ kind, bytes }: Value): string =>
  kind === "bytes" ? `(${plural(bytes.length, "byte")})` : Buffer.from(bytes).toString();
