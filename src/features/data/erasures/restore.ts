/** Brings erasures back. That is an import of what they hold, so it never duplicates, and what it replaces becomes an erasure in turn. */
import { CoterieError } from "../../../core/errors.ts";
import { counterRestore, hasImport, lossBy } from "./counter-restore.ts";
import { getRecord, readRecord } from "../../../crdt/record.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import type { DeferredWrite } from "../../../state/write.ts";
import type { Documents } from "../documents/documents.ts";
import type { Item } from "../export/format.ts";
import type { WriteItems } from "../export/write-items.ts";
import { describeItems, erasedItems } from "./erased-items.ts";
import { erasuresOf, type KeyErasure, readErasures, type TypePlace } from "./erased-keys.ts";
import type { Restored, RestoreQuery } from "../erasure-schema.ts";

export type RestoreDeps = {
  readonly documents: Documents;
  /** Writes to the namespace of `place`. */
  readonly write: (items: readonly Item[]) => ReturnType<WriteItems>;
  readonly place: TypePlace;
  readonly self: string;
  readonly signal: AbortSignal;
};

/** Returns the erasure with a stamp, all since a time, or else the latest. Throws `NOT_FOUND` for an unknown stamp. */
export async function chooseErasures(
  place: TypePlace,
  key: string,
  { to, since }: RestoreQuery,
): Promise<KeyErasure[]> {
  const all = await readErasures(place, key);
  // Repeating the undo of a counter's import must not bring the import back.
  const others = all.filter((erasure) => place.type !== "counter" || lossBy(erasure) !== "undo");
  if (since !== undefined)
    return others.filter(({ stamp }) => timestampMs(stamp) >= since).toArray();
  if (to === undefined) return others.take(1).toArray();
  const chosen = all.filter(({ stamp }) => timestampText(stamp) === to).toArray();
  if (chosen.length > 0) return chosen;
  throw new CoterieError("NOT_FOUND", `this node has no erasure ${to} of the key`, {
    hint: `list them with: coterie ${commandOf(place.type, "history")} KEY`,
  });
}

export const commandOf = (type: string, verb: "history" | "undo"): string =>
  type === "register" ? `kv ${verb}` : type === "multi" ? `kv ${verb} --multi` : `${type} ${verb}`;

/** The erasures come the latest first. Throws errors of the writes. */
export async function restoreKey(
  deps: RestoreDeps,
  key: string,
  chosen: readonly KeyErasure[],
  dryRun: boolean,
): Promise<Restored> {
  const { documents, place } = deps;
  const erasures = place.type === "counter" ? withDeletedImports(place, key, chosen) : chosen;
  const contents: Item[][] = [];
  // Of values that replace each other, the earliest is wanted.
  const isWhole = place.type === "doc" || place.type === "multi";
  for (const erasure of isWhole ? erasures.slice(-1) : erasures.toReversed()) {
    const isUnseenRecord = place.type === "record" && erasure.hold?.isRequested === false;
    contents.push(
      isUnseenRecord
        ? unseenFields(deps, key, erasure)
        : await erasedItems(documents, place, key, erasure),
    );
  }
  const items = joined(contents.flat());
  const content = describeItems(items);
  if (dryRun) return { key, action: "restore", content };
  let isWritten = false;
  if (place.type === "counter") isWritten = await addCounts(deps, key, erasures);
  else
    for (const part of place.type === "log" ? contents : [items])
      isWritten = (await deps.write(part)) || isWritten;
  for (const { hold } of isWhole ? erasures.slice(-1) : erasures)
    if (hold) place.state.history.release(hold);
  return { key, action: isWritten ? "restore" : "none", content };
}

/** The undo of an import reverses its change, so it also undoes the deletion that has taken that change away. */
function withDeletedImports(
  place: TypePlace,
  key: string,
  chosen: readonly KeyErasure[],
): KeyErasure[] {
  const isChosen = (erasure: KeyErasure): boolean =>
    chosen.some(({ stamp }) => stamp === erasure.stamp);
  const deletions = erasuresOf(place, key).filter(
    (erasure) => !isChosen(erasure) && chosen.some(({ stamp }) => hasImport(erasure, stamp)),
  );
  return [...deletions, ...chosen];
}

/** The eraser may have restored the record and changed it since, so only this node's own fields replace present ones. */
function unseenFields({ place, self }: RestoreDeps, key: string, { entries }: KeyErasure): Item[] {
  const present = new Set(
    getRecord(place.state, place.namespace, key)?.fields.map(({ name }) => name),
  );
  const fields = readRecord(key, entries)?.fields.filter(
    ({ name, author }) => author === self || !present.has(name),
  );
  return fields?.length ? [{ type: "record", key, fields }] : [];
}

/** Joins the fields or counts of several erasures. The items come the earliest first, and the earliest value of a field wins. */
function joined(items: readonly Item[]): readonly Item[] {
  const [first] = items;
  if (first?.type === "counter") {
    const value = items.reduce(
      (sum, item) => sum + (item.type === "counter" ? item.value : 0n),
      0n,
    );
    return [{ ...first, value }];
  }
  if (first?.type !== "record") return items;
  const fields = items.toReversed().flatMap((item) => (item.type === "record" ? item.fields : []));
  return [{ ...first, fields: [...new Map(fields.map((field) => [field.name, field])).values()] }];
}

async function addCounts(
  { place, signal }: RestoreDeps,
  key: string,
  erasures: readonly KeyErasure[],
): Promise<boolean> {
  let isWritten = false;
  const writes = erasures.map((erasure): DeferredWrite => {
    return { ...counterRestore(key, erasure), onAccepted: () => (isWritten = true) };
  });
  await place.node.write(place.namespace, writes, signal);
  return isWritten;
}
