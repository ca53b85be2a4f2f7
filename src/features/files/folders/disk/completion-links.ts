/**
 * A receipt says which changes of a batch were made. Without it, a file that the user removed before the index had its base would look
 * as if it had never arrived, and come back.
 *
 * It is a hard link whose name has the batch's id and a bit for each change. So it needs no space on a full disk, and FAT, which could
 * save it before the changes that it follows, has none. Its directory is never flushed, for the same reason.
 */
import { ownDirectory } from "../model/paths.ts";
import { attempt, type FileSystem } from "./file-system.ts";

export const receiptDirectory = `${ownDirectory}/receipt`;

/** Names one change. */
export type ChangeId = { readonly batch: string; readonly index: number };

/** Replaces the previous receipt by a link to the file `anchor`. A failure only leaves the batch without one. */
export function writeReceipt(
  fs: FileSystem,
  anchor: string,
  batch: string,
  areDone: readonly boolean[],
): void {
  const bits = areDone.reduceRight((sum, isDone) => (sum << 1n) | BigInt(isDone), 0n);
  const name = `${batch}-${bits.toString(16)}`;
  attempt(() => fs.link(anchor, `${receiptDirectory}/${name}`));
  attempt(() => {
    for (const other of fs.list(receiptDirectory)) {
      if (other !== name) fs.unlink(`${receiptDirectory}/${other}`);
    }
  });
}

/** False if the change failed, or if its batch left no receipt. */
export function hasReceipt(fs: FileSystem, { batch, index }: ChangeId): boolean {
  const names = fs.stat(receiptDirectory)?.kind === "directory" ? fs.list(receiptDirectory) : [];
  return names.some((name) => {
    const [, id, bits] = /^(\w+)-([\da-f]+)$/.exec(name) ?? [];
    return id === batch && ((BigInt(`0x${bits}`) >> BigInt(index)) & 1n) === 1n;
  });
}
