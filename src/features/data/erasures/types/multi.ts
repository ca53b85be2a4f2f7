/** Erased values of a multi-value key replace the write that erased them, and stand beside later ones. */
import { bytesKey } from "../../../../core/codec.ts";
import {
  causalEntry,
  causalWrite,
  identityOf,
  multiValueKeyRef,
  multiValueType,
  readContext,
  readMultiValue,
} from "../../../../crdt/multi-value.ts";
import type { ErasedEntry } from "../../../../history/erasure-rows.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import { withOrigin } from "../../../../state/format/extensions.ts";
import type { LiveEntry } from "../../../../state/storage/live-entries.ts";
import { anyBody, type DeferredWrite, epochOf } from "../../../../state/write.ts";
import { listed, type Restorer, type Selection, textOf, wantedEntries } from "./restorer.ts";

/** Of values that replace each other, the earliest are wanted. */
function erasedValues(selection: Selection): ErasedEntry[] {
  return wantedEntries(selection, selection.erasures.at(-1)!);
}

const idOf = (row: ErasedEntry): string => bytesKey(identityOf(row));

const valueIdOf = ({ encoded }: ErasedEntry): string | undefined =>
  decodeEntry(encoded).body?.toBase64();

export const multiRestorer: Restorer = {
  async describe(selection) {
    const { values = [] } = readMultiValue(selection.key, erasedValues(selection)) ?? {};
    return {
      content: listed(
        "value",
        values.map(({ value }) => textOf(value)),
      ),
    };
  },
  async restore(undo) {
    const { place, key, yielding, replace, dryRun, signal } = undo;
    const { state, node, namespace } = place;
    const erased = new Map(erasedValues(undo).map((row) => [idOf(row), row]));
    const before = [...state.live(multiValueKeyRef(namespace, key))];
    const isUndone = (row: LiveEntry): boolean =>
      !erased.has(idOf(row)) && (replace || yielding.some(({ stamp }) => stamp === row.stamp));
    const replaced = before.filter(isUndone);
    // A context also covers the earlier entries of its writers, so a value that is back may have to be written again.
    const present = new Set(anyBody(replaced) ? [] : before.map(valueIdOf));
    // Values are alternatives, so an equal one adds nothing. It may even be the same, which an import has written under a new identity.
    const missing = [...erased.values()].filter((row) => !present.has(valueIdOf(row)));
    // All entries get one context, so none supersedes another, or what arrives meanwhile.
    const { context } = readContext(replaced);
    const writes = missing.map((row): DeferredWrite => {
      const { body } = decodeEntry(row.encoded);
      const make: DeferredWrite["make"] = (live, at) =>
        withOrigin(
          causalEntry(multiValueType, key, body, { epoch: epochOf(live), context }, at),
          identityOf(row),
        );
      return { ...causalWrite(multiValueType, key, body, before), make };
    });
    if (!dryRun) await node.write(namespace, writes, signal);
    return { isWritten: writes.length > 0 };
  },
};
