import { mergeClasses, type MergeClass, recordType } from "../state/format/entry.ts";
import { liveTypes } from "../state/storage/list-keys.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import { counterType } from "./counter.ts";
import { crdtLimits } from "./limits.ts";
import { logType } from "./log.ts";
import { multiValueType } from "./multi-value.ts";
import { registerType } from "./register.ts";
import { setType } from "./set.ts";
import { docType } from "./text.ts";

const knownTypes: Readonly<Record<MergeClass, readonly string[]>> = {
  [mergeClasses.lastWriterWins]: [registerType],
  [mergeClasses.multiValue]: [multiValueType, setType],
  [mergeClasses.perWriter]: [recordType, counterType],
  [mergeClasses.appendOnly]: [logType, docType],
};

/** The known types of a class, and a limited number of others that have live entries. */
export function typesOfClass(state: State, namespace: string, entryClass: MergeClass): Set<string> {
  const types = new Set(knownTypes[entryClass]);
  let left = crdtLimits.otherTypesMax;
  // The open batch has only registers, which are a known type.
  for (const type of liveTypes(state.signed, namespace, entryClass)) {
    if (left-- === 0) break;
    types.add(type);
  }
  return types;
}

/** Returns a key with every type that it may have. */
export function keyOfEveryType(state: State, namespace: string, key: string): KeyRef[] {
  return Object.values(mergeClasses).flatMap((entryClass) =>
    [...typesOfClass(state, namespace, entryClass)].map((type) => {
      return { namespace, class: entryClass, type, key };
    }),
  );
}
