/**
 * Puts the rows of this node's voters into a backup, and restores them for `council recover`. They travel as files, so that earlier
 * releases still restore the backup. Layout: docs/reference/formats/storage.md, "Backup".
 */
import { Type } from "typebox";
import { Check } from "typebox/schema";
import { badFormat, decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import type { Store, StoreReader } from "../../../core/ports.ts";
import { parseJsonFields } from "../../../core/value.ts";
import { metaKey, prefixEnd } from "../../../state/storage/tables.ts";

/** It stands in the place of a voter's writer, so that earlier releases do not vote either. */
export const retired = "retired";

/** The name after `council/`, and the text. */
type Row = [name: string, text: string];

const VoterFile = Type.Object({
  version: Type.Literal(1),
  rows: Type.Array(
    Type.Tuple([Type.String({ pattern: "^[0-9a-f]{32}/(?:voter$|[0-9a-f]{32}/)" }), Type.String()]),
  ),
});

/** Escaping can make a row several times as large, and a record of a backup holds 8 MiB. */
const fileBytesMax = 512 * 1024;
const rowKey = (name: string): Uint8Array => metaKey(`council/${name}`);

export function isVoterFile(name: string): boolean {
  return /^council-votes-\d+\.json$/.test(name);
}

/** The voters may go on between two files. A recovery expects no more of a restored voter. */
export function* voterFiles(store: StoreReader): Generator<{ name: string; text: string }> {
  for (let [number, rows] = [1, readRows(store, "")]; rows.length > 0; number++) {
    yield { name: `council-votes-${number}.json`, text: JSON.stringify({ version: 1, rows }) };
    rows = readRows(store, `${rows.at(-1)![0]}\0`);
  }
}

function readRows(store: StoreReader, from: string): Row[] {
  const start = rowKey("");
  const rows: Row[] = [];
  let bytes = 0;
  for (const { key, value } of store.range({ from: rowKey(from), to: prefixEnd(start) })) {
    rows.push([decodeUtf8(key.subarray(start.length)), decodeUtf8(value)]);
    bytes += key.length + value.length;
    if (bytes >= fileBytesMax) break;
  }
  return rows;
}

/** Retires each voter, since it has forgotten its later promises. Throws `BAD_FORMAT`, and errors of the store. */
export function restoreVoterFile(store: Store, text: string): void {
  const file = parseJsonFields(encodeUtf8(text));
  if (!Check(VoterFile, file)) badFormat("the registers of a council cannot be read");
  store.transaction((tx) => {
    for (const [name, row] of file.rows) {
      const isVoter = name.split("/")[1] === "voter";
      tx.put(rowKey(name), encodeUtf8(isVoter ? `${row.split(" ")[0]} ${retired}` : row));
    }
  });
}
