/** What must hold for one machine's index after every pass of its engine, whatever faults occur. */
import { isDeepStrictEqual } from "node:util";
import { isOpen, type Phase, workingPhase } from "../../src/features/files/folders/model/phase.ts";
import type { FolderIndex } from "../../src/features/files/folders/store/folder-index.ts";

/** Yields each invariant that is broken. */
export function* checkPass(phase: Phase, index: FolderIndex): Generator<string> {
  const { name } = phase;
  if (name === "joining" || name === "opening") yield `a pass ended while ${name}`;
  if (!isOpen(phase)) return;
  if (name !== "awaiting-rules" && !isDeepStrictEqual(phase, workingPhase(index.meta)))
    yield `the phase ${name} would not survive a restart`;
  for (const [path] of index.intents.entries()) yield `the change of ${path} is unsettled`;
  for (const [path] of index.shelf.entries())
    if (index.base(path) !== undefined) yield `${path} has both a base and a shelved base`;
  if (!hasRightTotals(index)) yield "the totals differ from the bases";
}

function hasRightTotals(index: FolderIndex): boolean {
  let { files, bytes } = index.totals;
  for (const [, { content }] of index.parents().flatMap((parent) => index.children(parent))) {
    if (content.kind !== "file") continue;
    files--;
    bytes -= content.size;
  }
  return files === 0 && bytes === 0;
}
