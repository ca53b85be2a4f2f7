/** Deals with the files of an earlier result that the new result for the same input lacks. */
import { realpath, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { folded, type Hashes, type Placed } from "./batch-record.ts";
import { contentOf, type OutFolder } from "./place-files.ts";

type Result = { readonly name: string; readonly task: string; readonly files: Hashes };

/**
 * Removes the unedited files that only this task wrote. The others stay, since another command for the same input may as well be a
 * second batch that shares the folder. Without `--resume`, good files stay for good, since repeated runs may collect dated results.
 * Resolves with the paths of both kinds.
 */
export async function removeSuperseded(
  { record, isResumed }: OutFolder,
  { name, task, files }: Result,
) {
  const current = new Set(Object.keys(files).map(folded));
  const removed: string[] = [];
  const kept: string[] = [];
  const spared: Placed[] = [];
  for (const { placed, task: lastTask, isShared } of record.placedFor(name)) {
    if (Object.hasOwn(files, placed) || (!isResumed && (lastTask !== task || isShared))) continue;
    const path = join(record.folder, placed);
    const content = await contentOf(path).catch(() => "unreadable");
    if (content === undefined) continue;
    const origin = record.originOf(placed, content);
    const isSpared = !isResumed && origin?.isGood === true;
    if (origin && isSpared) spared.push({ ...origin, isShared: true });
    const mayRemove =
      origin?.task === task && !origin.isShared && !isSpared && !current.has(folded(placed));
    (mayRemove && (await tryToRemove(path)) ? removed : kept).push(placed);
  }
  record.add([...spared, ...removed.map((path) => ({ removed: path }))]);
  return { removed, kept };
}

/** A file behind a linked folder is no longer where the batch put it. */
async function tryToRemove(path: string): Promise<boolean> {
  if ((await realpath(dirname(path))) !== dirname(path)) return false;
  return rm(path).then(
    () => true,
    () => false,
  );
}
