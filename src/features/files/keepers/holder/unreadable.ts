/**
 * A log with an unread part is never replaced, so no checkpoint brings back what its damaged commits and packs had. A holder
 * takes those entries and blocks out of its ledger instead, and then appends them like any that the log lacks.
 */
import { bytesKey } from "../../../../core/codec.ts";
import { fromHex } from "../../../../core/hex.ts";
import { decodeBlocks, type LogRecord } from "../format/records.ts";
import type { BlockReader } from "./block-reader.ts";
import { entryHashBytes, factOf } from "./ledger.ts";
import type { Parts } from "./parts.ts";

/** `records` are all that can still be read, and `blocks` has tried each pack. A forgotten block counts as lost, which keeps its key. */
export async function forgetUnreadable(
  { breathe, ledger: { rows } }: Parts,
  records: AsyncIterable<LogRecord>,
  blocks: BlockReader,
): Promise<void> {
  const readable = new Set<string>();
  for await (const record of records) {
    const fact = factOf(record);
    for (const hash of fact.kind === "entries" ? fact.hashes : [])
      readable.add(bytesKey(rows.key("entries", hash.subarray(0, entryHashBytes))));
    for (const { hash } of fact.kind === "pack" ? fact.blocks : [])
      if (!blocks.hasFailed(hash)) readable.add(bytesKey(rows.key("blocks", fromHex(hash))));
    await breathe();
  }
  for (const part of ["entries", "blocks"] as const) {
    for (const slice of rows.slices(part)) {
      rows.store.transaction((tx) => {
        for (const { key, value } of slice.filter((row) => !readable.has(bytesKey(row.key)))) {
          tx.remove(key);
          if (part === "blocks")
            tx.put(rows.key("lost", fromHex(decodeBlocks(value)[0]!.hash)), value);
        }
      });
      await breathe();
    }
  }
}
