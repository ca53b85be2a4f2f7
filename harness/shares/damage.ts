/** Damages blocks in pack files, and looks at them, without the block store noticing. */
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { CID } from "multiformats/cid";
import type { Store } from "../../src/core/ports.ts";
import { BlockIndex } from "../../src/features/files/shares/blocks/block-index.ts";
import { isValidBlock, keyFromCid } from "../../src/features/files/transfer/cid.ts";
import {
  encodeBlockRow,
  rowKey,
  rowKinds,
} from "../../src/features/files/shares/blocks/index-rows.ts";
import { recordHeaderBytes } from "../../src/features/files/shares/blocks/pack-files.ts";

type Disk = { readonly store: Store; readonly folder: string };

/** Returns false if the disk lacks the block. */
export function damageBlock(disk: Disk, cid: CID): boolean {
  return withBlock(disk, cid, (file, at) => writeSync(file, "damaged", at) > 0);
}

export function hasIntactBlock(disk: Disk, cid: CID): boolean {
  return withBlock(disk, cid, (file, at, length) => {
    const bytes = new Uint8Array(length);
    readSync(file, bytes, 0, length, at);
    return isValidBlock(cid, bytes);
  });
}

/** Where the record of a block begins and ends; undefined if the disk lacks the block. */
export function recordOf(
  { store, folder }: Disk,
  cid: CID,
): { path: string; from: number; to: number } | undefined {
  const place = new BlockIndex(store).block(keyFromCid(cid))?.place;
  if (place === undefined) return undefined;
  const path = join(folder, "blocks", `${place.pack.toString(16).padStart(8, "0")}.pack`);
  return { path, from: place.at, to: place.at + recordHeaderBytes + place.length };
}

/** Changes the reference count of a block, as a lost directory or a bug does. */
export function miscount({ store }: Pick<Disk, "store">, cid: CID, by: number): void {
  const key = keyFromCid(cid);
  const row = new BlockIndex(store).block(key)!;
  store.transaction((tx) =>
    tx.put(rowKey(rowKinds.blocks, key), encodeBlockRow({ ...row, refs: row.refs + by })),
  );
}

function withBlock(
  disk: Disk,
  cid: CID,
  use: (file: number, at: number, length: number) => boolean,
): boolean {
  const record = recordOf(disk, cid);
  if (record === undefined) return false;
  const at = record.from + recordHeaderBytes;
  const file = openSync(record.path, "r+");
  try {
    return use(file, at, record.to - at);
  } finally {
    closeSync(file);
  }
}
