/** Counts the public values of users. What Coterie writes by itself is left out, as it is from an export. */
import { isFeatureEntry } from "../core/feature-entries.ts";
import { authorBytes, isBookkeeping, peerIdOf, systemNamespaces } from "../core/ids.ts";
import { decodeValue } from "../core/value.ts";
import { decodeEntry, mergeClasses, recordType } from "../state/format/entry.ts";
import { fieldsOf } from "../state/format/record-fields.ts";
import type { State } from "../state/state.ts";
import { entriesAfter } from "../state/storage/list-keys.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import { type Lack, nothing } from "./amount.ts";
import { durabilityLimits } from "./limits.ts";

/** The types in which features write. */
const spaces = [
  { class: mergeClasses.perWriter, type: recordType },
  { class: mergeClasses.multiValue, type: "multi" },
];

/** `status` is polled, and schedules keep many records. */
const cache = new WeakMap<State, { readonly revision: bigint; readonly lack: Lack }>();

/** What never crosses a blind link, with namespaces as the examples. Deletions do not count, so moving the values away ends the lack. */
export function userValues(state: State): Lack {
  const revision = state.revision();
  if (cache.get(state)?.revision !== revision) cache.set(state, { revision, lack: count(state) });
  return cache.get(state)!.lack;
}

function count(state: State): Lack {
  const counts = state
    .namespaces()
    .filter((name) => !systemNamespaces.includes(name))
    .map((name) => ({ name, values: state.valueCount(name) - ownValues(state, name) }))
    .filter(({ values }) => values > 0);
  const items = counts.reduce((sum, { values }) => sum + values, 0);
  const examples = counts.slice(0, durabilityLimits.examplesMax).map(({ name }) => name);
  return items === 0 ? nothing : { items, bytes: 0, declined: items, examples };
}

function ownValues(state: State, namespace: string): number {
  if (!isBookkeeping(namespace)) return 0;
  return Iterator.from(spaces)
    .flatMap((space) =>
      entriesAfter(state.reader(namespace), { namespace, ...space }, { prefix: "" }),
    )
    .reduce((sum, row) => sum + Number(isOwn(row)), 0);
}

function isOwn(row: LiveEntry): boolean {
  const { namespace, type, key } = row.keyRef;
  const { body } = decodeEntry(row.encoded);
  if (body === undefined) return false;
  const author = peerIdOf(row.writer.subarray(0, authorBytes));
  const parts = type === recordType ? fieldsOf(row) : [{ value: body }];
  return parts
    .filter(({ value }) => value.length > 0)
    .every((part) =>
      isFeatureEntry(namespace, key, { ...part, author, value: decodeValue(part.value) }),
    );
}
