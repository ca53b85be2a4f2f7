/**
 * Earlier releases would take a folder without their lmdb file for an empty store. So each store has such a file with only the row of
 * the schema, which makes them refuse it by name. Layout: see migrations/lmdb-file.ts.
 */
import { addChecksum } from "./checksum.ts";

export const lmdbDataFile = "data.mdb";
export const lmdbMagic = 0xbeefc0de;
const pageBytes = 4_096;
const key = Buffer.from("\x08schema");
/** The first schema in SQLite. */
export const markerSchema = 5;
const value = addChecksum(key, Uint8Array.of(0, markerSchema));

export function schemaMarker(): Buffer {
  return Buffer.concat([metaPage(0), metaPage(1), leafPage()]);
}

function newPage(number: number, flags: number): Buffer {
  const page = Buffer.alloc(pageBytes);
  page.writeUInt32LE(number, 0);
  page.writeUInt16LE(flags, 18);
  return page;
}

function metaPage(number: number): Buffer {
  const page = newPage(number, 8);
  page.writeUInt32LE(lmdbMagic, 24);
  page.writeUInt32LE(2, 28); // version
  page.writeUInt32LE(pageBytes, 48);
  page.writeUInt16LE(8, 52); // the tree of free pages has integer keys
  page.writeBigInt64LE(-1n, 88); // and no root
  for (const at of [102, 112, 128]) page[at] = 1; // levels, leaves and rows of the main tree
  for (const at of [136, 144]) page[at] = 2; // its root, and the last page
  page[152] = number; // transaction
  return page;
}

function leafPage(): Buffer {
  const page = newPage(2, 2);
  const nodeAt = pageBytes - 22;
  page.writeUInt16LE(2, 20); // one node
  for (const at of [22, 24]) page.writeUInt16LE(nodeAt - 24, at); // the end of free space, and the node
  page.writeUInt32LE(value.length, nodeAt);
  page.writeUInt16LE(key.length, nodeAt + 6);
  page.set(Buffer.concat([key, value]), nodeAt + 8);
  return page;
}
