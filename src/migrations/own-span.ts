import type { Store } from "../core/ports.ts";
import { encodeVersion, versionKey } from "../state/deletions/version-vector.ts";
import { putWithNext } from "../state/storage/metadata.ts";
import { metaKey } from "../state/storage/tables.ts";

const doneKey = metaKey("spans/1");

/**
 * Releases up to 0.5.0 vouched for their own writer without a row. That claim becomes its first span, and is never extended. Each store
 * runs this as it opens, since it must precede the first write.
 */
export function migrateOwnSpan(store: Store, writer: Uint8Array | undefined, upTo: bigint): void {
  if (store.get(doneKey) !== undefined) return;
  if (writer !== undefined) putWithNext(store, versionKey(writer), encodeVersion(upTo));
  putWithNext(store, doneKey, Uint8Array.of(1));
}
