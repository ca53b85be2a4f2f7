/** Damages one part of a member's block store, and works out which blocks that costs. */
import { readFileSync, writeFileSync } from "node:fs";
import { keyFromCid } from "../../../src/features/files/transfer/cid.ts";
import {
  encodeU48,
  rowKey,
  rowKinds,
} from "../../../src/features/files/shares/blocks/index-rows.ts";
import {
  encodeRecordHeader,
  recordHeaderBytes,
} from "../../../src/features/files/shares/blocks/pack-files.ts";
import type { BadSectors } from "../../../harness/shares/bad-sectors.ts";
import { miscount, recordOf } from "../../../harness/shares/damage.ts";
import type { Prng } from "../../engine/prng.ts";
import { type Damage, pageBytes, spoil } from "../damage.ts";
import type { ShareMachine } from "./machine.ts";
import type { TreeBlock } from "./shared-tree.ts";

export const packParts = [
  "a file's block",
  "a directory block",
  "an inner block",
  "the root",
  "a record's header",
  "the start of a pack",
] as const;
export const parts = [
  ...packParts,
  // The record's checksum then matches the wrong bytes.
  "a block on its way to the disk",
  "a count in the index",
  "the rows of the index",
] as const;
export type Part = (typeof parts)[number];

export type Harm = {
  readonly machine: ShareMachine;
  readonly part: Part;
  readonly damage: Damage;
  readonly blocks: readonly TreeBlock[];
  readonly badSectors: BadSectors;
  readonly prng: Prng;
};

/** Returns the CIDs of the blocks that can no longer be read. */
export function harm(what: Harm): Set<string> {
  const { machine, part, damage } = what;
  if (part === "a count in the index") return changeCount(what);
  if (part === "a block on its way to the disk") return changeBeforeChecksum(what);
  if (part !== "the rows of the index") return harmPack(what);
  // Each row has a checksum. The repair of a store with a damaged one drops the whole index.
  const lost = damage === "failed read" ? harmPack(what) : new Set<string>();
  const [table = 0] = rowKey(rowKinds.meta);
  machine.store.transaction((tx) => {
    const range = { from: Uint8Array.of(table), to: Uint8Array.of(table + 1) };
    for (const { key } of Array.from(tx.range(range))) tx.remove(key);
  });
  return lost;
}

function harmPack({ machine, part, damage, blocks, badSectors, prng }: Harm): Set<string> {
  const ofKind = blocks.filter(({ kind }) => kind === part);
  const { path, from, to } = recordOf(machine, prng.pick(ofKind.length > 0 ? ofKind : blocks).cid)!;
  const body = from + recordHeaderBytes;
  let at = body + prng.below(to - body);
  if (part === "a record's header") at = from + prng.below(recordHeaderBytes);
  if (part === "the start of a pack") at = prng.below(recordHeaderBytes);
  const before = readFileSync(path);
  const after = new Uint8Array(before);
  if (damage === "failed read") {
    const page = at - (at % pageBytes);
    const range = { path, from: page, to: Math.min(page + pageBytes, before.length) };
    badSectors.add(range, prng.pick(["EIO", "EBADMSG", "Unknown system error -117"]));
    for (let each = range.from; each < range.to; each++) after[each]! ^= 1;
  } else {
    spoil(after, at, damage, prng);
    writeFileSync(path, after, { flag: "r+" });
  }
  const lost = blocks.filter(({ cid }) => {
    const record = recordOf(machine, cid)!;
    if (record.path !== path) return false;
    return before.compare(after, record.from, record.to, record.from, record.to) !== 0;
  });
  return new Set(lost.map(({ cid }) => cid.toString()));
}

function changeBeforeChecksum({ machine, blocks, prng }: Harm): Set<string> {
  const { cid } = prng.pick(blocks);
  const { path, from, to } = recordOf(machine, cid)!;
  const pack = readFileSync(path);
  const block = pack.subarray(from + recordHeaderBytes, to);
  spoil(block, prng.below(block.length), "flipped bit", prng);
  encodeRecordHeader(keyFromCid(cid), block).copy(pack, from);
  writeFileSync(path, pack, { flag: "r+" });
  return new Set([cid.toString()]);
}

/** A count that is too high is what releases up to 0.7.0 left under a lost directory. */
function changeCount({ machine, blocks, prng }: Harm): Set<string> {
  const roots = blocks.filter(({ kind }) => kind === "the root");
  const [{ cid }, by] = prng.pick([
    [prng.pick(blocks), 1],
    [prng.pick(roots), -1],
  ] as const);
  miscount(machine, cid, by);
  machine.store.transaction((tx) =>
    tx.put(rowKey(rowKinds.candidates, keyFromCid(cid)), encodeU48(0)),
  );
  return new Set();
}
