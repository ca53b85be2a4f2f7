/** Erased fields are set again, dated back as crdt/record.ts describes. A field that was written after its erasure stays. */
import { equals } from "uint8arrays/equals";
import { authorBytes } from "../../../../core/ids.ts";
import { decodeValue } from "../../../../core/value.ts";
import {
  type FieldChange,
  latestFields,
  recordChange,
  recordKeyRef,
} from "../../../../crdt/record.ts";
import { subjectOf } from "../../../../history/marks.ts";
import { fieldsOf, type WrittenField } from "../../../../state/format/record-fields.ts";
import type { LiveEntry } from "../../../../state/storage/live-entries.ts";
import { type DeferredWrite, epochOf } from "../../../../state/write.ts";
import { entriesOf, type KeyErasure } from "../erased-keys.ts";
import {
  listed,
  type Restorer,
  type Selection,
  textOf,
  type Undo,
  wantedEntries,
} from "./restorer.ts";

type ErasedField = WrittenField & { readonly erasure: KeyErasure };

/** Of several values of a field, the earliest is wanted. */
function erasedFields(selection: Selection): ErasedField[] {
  const fields = new Map<string, ErasedField>();
  for (const erasure of selection.erasures) {
    for (const field of latestFields(wantedEntries(selection, erasure)).values())
      if (field.value.length > 0) fields.set(field.name, { ...field, erasure });
  }
  return [...fields.values()];
}

export const recordRestorer: Restorer = {
  async describe(selection) {
    const texts = erasedFields(selection).map(
      ({ name, value }) => `${name}=${textOf(decodeValue(value))}`,
    );
    return { content: listed("field", texts) };
  },
  async restore(undo) {
    const { place, key, dryRun, signal } = undo;
    const { state, node, namespace } = place;
    const planFor = planner(undo);
    let plan = planFor([...state.live(recordKeyRef(namespace, key))]);
    const make: DeferredWrite["make"] = (live, at) => {
      plan = planFor([...live]);
      return recordChange(state, namespace, key, plan.changes).make(live, at);
    };
    if (!dryRun && plan.changes.length > 0)
      await node.write(
        namespace,
        [{ ...recordChange(state, namespace, key, plan.changes), make }],
        signal,
      );
    const { changes, left } = plan;
    return {
      isWritten: changes.length > 0,
      left:
        left.length > 0
          ? `later writes have changed ${listed(
              "field",
              left.map(({ name }) => name),
            )}`
          : undefined,
      unfinished: left.filter(isHeld).map(({ erasure }) => erasure),
    };
  },
};

/** True for a field that an import has reverted, or that its eraser may not have seen. */
function isHeld({ writer, name, erasure: { hold } }: ErasedField): boolean {
  if (hold === undefined) return false;
  return hold.isRequested || hold.unproven.has(subjectOf(writer.subarray(0, authorBytes), name));
}

type Plan = { readonly changes: FieldChange[]; readonly left: ErasedField[] };

function planner(undo: Undo): (live: readonly LiveEntry[]) => Plan {
  const fields = erasedFields(undo);
  /** By name, the timestamp up to which the writes of a field are those that are undone. */
  const undoneTo = new Map<string, bigint>();
  for (const erasure of undo.yielding.toReversed())
    for (const { name } of entriesOf(erasure).flatMap(fieldsOf)) undoneTo.set(name, erasure.stamp);
  return (live) => {
    const plan: Plan = { changes: [], left: [] };
    const [present, epoch] = [latestFields(live), epochOf(live)];
    for (const field of fields) {
      const { name, value, stamp, erasure } = field;
      const current = present.get(name);
      const original = stamp < erasure.stamp ? stamp : erasure.stamp;
      if (current !== undefined && equals(current.value, value)) continue;
      // Another member that has undone the same deletion may have had a newer value than this node.
      const laterThan =
        erasure.stamp === epoch && !isHeld(field)
          ? original
          : (undoneTo.get(name) ?? erasure.stamp);
      if (current !== undefined && current.stamp > laterThan && !undo.replace) {
        plan.left.push(field);
        continue;
      }
      const next = (current?.stamp ?? 0n) + 1n;
      plan.changes.push({
        name,
        value: decodeValue(value),
        stamp: next > original ? next : original,
      });
    }
    return plan;
  };
}
