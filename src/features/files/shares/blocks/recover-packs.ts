import { toCoterieError } from "../../../../core/errors.ts";
import type { Log } from "../../../../core/ports.ts";
import { reportProgress } from "../../../../host/data-dir/start-progress.ts";
import { fileLimits } from "../limits.ts";
import type { AppendedBlock, BlockIndex } from "./block-index.ts";
import { linkedKeys } from "../../transfer/cid.ts";
import { type PackFiles, scanRecords } from "./pack-files.ts";

/** Indexes what the last run appended without writing rows. Returns the sizes of the packs without incomplete records. */
export async function recoverPacks(
  files: PackFiles,
  index: BlockIndex,
  { folder, log }: { readonly folder: string; readonly log: Log },
): Promise<Map<number, number>> {
  const sizes = new Map<number, number>();
  const found = await files.list();
  for (const [done, { id, size }] of found.entries()) {
    const from = index.packs.get(id)?.indexedTo ?? 0;
    if (size < from) log.error("a pack is shorter than before", { pack: id, size, was: from });
    if (size > from) reportProgress("indexing", folder, `pack ${done + 1} of ${found.length}`);
    const to = size > from ? await recoverTail(files, index, log, id, from, size) : size;
    // only the last pack is continued, and truncated for it
    const end = id === found.at(-1)?.id ? to : size;
    if (end > from) index.markIndexed(id, end);
    sizes.set(id, end);
  }
  const gone = [...index.packs].filter(([id]) => !sizes.has(id));
  for (const [id, { live }] of gone) {
    if (live > 0) log.error("a pack is missing", { pack: id, bytes: live });
  }
  index.forgetPacks(gone.filter(([, { live }]) => live === 0).map(([id]) => id));
  if (index.isNew) {
    if (found.length > 0) pinUnlinkedRoots(index, log);
    index.markCreated();
  }
  return sizes;
}

async function recoverTail(
  files: PackFiles,
  index: BlockIndex,
  log: Log,
  id: number,
  from: number,
  size: number,
): Promise<number> {
  const { records, to, skipped } = scanRecords(await files.readAroundErrors(id, from, size - from));
  if (skipped > 0) log.error("a pack has damaged records", { pack: id, bytes: skipped });
  const items = records.flatMap(({ key, bytes, at }): AppendedBlock[] => {
    try {
      const place = { pack: id, at: from + at, length: bytes.length };
      return [{ key, links: linkedKeys(key, bytes), place, epoch: 0 }];
    } catch (error) {
      log.error("a pack has an invalid block", { reason: toCoterieError(error).message });
      return [];
    }
  });
  for (let at = 0; at < items.length; at += fileLimits.collectBlocks) {
    index.commit(items.slice(at, at + fileLimits.collectBlocks));
  }
  if (from + to < size) {
    log.warn("the last record of a pack is incomplete", { pack: id, bytes: size - from - to });
  }
  return from + to;
}

/** With a new index it is unknown which roots were pinned, so all blocks that no other links are. */
function pinUnlinkedRoots(index: BlockIndex, log: Log): void {
  const roots = [...index.blocks()].filter(({ refs, place }) => refs === 0 && place !== undefined);
  for (const { key } of roots) {
    index.updateRoot(key, () => ({ reasons: ["pinned"], complete: true, usedAt: 0, bytes: 0 }));
  }
  log.warn("rebuilt the index of blocks and pinned all roots", {
    roots: roots.length,
  });
}
