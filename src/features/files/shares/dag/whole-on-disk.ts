import type { CID } from "multiformats/cid";
import { createYielder } from "../../../../core/concurrency.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { OfflineDag } from "./dag.ts";

/** True if every block under a root is committed to a pack. It does not read the leaves. */
export async function isWholeOnDisk(
  { blocks, clock }: { readonly blocks: BlockStore; readonly clock: Clock },
  root: CID,
  signal: AbortSignal,
): Promise<boolean> {
  const breathe = createYielder(clock);
  const onDisk = new OfflineDag({
    lengthOf: (cid) => blocks.lengthOnDisk(cid),
    get: async (cid) => {
      await breathe();
      signal.throwIfAborted();
      return blocks.lengthOnDisk(cid) === undefined ? undefined : blocks.get(cid);
    },
  });
  // A commit waits for the writes of other transfers, and fails on a full disk.
  if (await onDisk.isWhole(root, signal)) return true;
  await blocks.commit();
  return onDisk.isWhole(root, signal);
}
