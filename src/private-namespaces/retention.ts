/** The mark with which a copy of a removed scope waits out the days of history. Layout: docs/reference/formats/storage.md. */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { mergeClasses } from "../state/format/entry.ts";
import { liveTypes } from "../state/storage/list-keys.ts";
import { metaKey } from "../state/storage/tables.ts";
import { scopeNamespace } from "./genesis.ts";
import type { PolicyRegister } from "./policy.ts";
import type { ScopeCopy } from "./scope-copy.ts";

const retainedKey = metaKey("retained/1");

/** Returns when the days began, by this node's clock. The mark of an earlier removal that has lapsed does not count. */
export function retainedSinceMs(
  { store }: ScopeCopy,
  { position }: PolicyRegister,
): number | undefined {
  const row = store.get(retainedKey);
  const reader = row && new BinaryReader(row);
  return reader?.u64() === position ? reader.u48() : undefined;
}

export function markRetained(
  { store }: ScopeCopy,
  { position }: PolicyRegister,
  nowMs: number,
): void {
  const row = new BinaryWriter().u64(position).u48(Math.ceil(nowMs)).finish();
  store.transaction((tx) => tx.put(retainedKey, row));
}

/** A copy that is in use again must get its days anew if the same removal counts again. */
export function unmarkRetained({ store }: ScopeCopy): void {
  if (store.get(retainedKey) !== undefined) store.transaction((tx) => tx.remove(retainedKey));
}

/** False if there is nothing to bring back: the copy is empty, or lists the files of a folder, which stay. */
export function hasKeys({ state }: ScopeCopy): boolean {
  state.author.closeBatch();
  return Object.values(mergeClasses).some((each) =>
    Iterator.from(liveTypes(state.signed, scopeNamespace, each)).some((type) => type !== "path"),
  );
}
