import { isUtf8 } from "node:buffer";
import { decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { isBlindTo, writesOf } from "../model/blind-spots.ts";
import { type FileContent, hashOf, type HeldBlock, isExecutable } from "../model/content.ts";
import type { Version } from "../model/planner.ts";
import { covers, meetVectors } from "../model/vector.ts";
import type { Build } from "./build-files.ts";
import { readLocalBlocks } from "./local-blocks.ts";
import type { EngineDeps, Task } from "./parts.ts";

type Merged = {
  readonly content: FileContent;
  readonly temp: string;
  /** The winner's text. */
  readonly theirs: HeldBlock;
};

/**
 * Merges the base, which has lost, with the downloaded winner into a flushed file. Undefined unless both are text, their changes are
 * apart, and history has the version that both derive from. An older one would bring back lines that one side has removed.
 */
export async function mergeWithWinner(
  deps: EngineDeps,
  { path, base }: Task,
  winner: Version,
  download: Build,
): Promise<Merged | undefined> {
  const { chunkBytes, disk, index, mergeable, mayWrite } = deps;
  if (base === undefined || !mayWrite || !mergeable.matches(path)) return undefined;
  if (base.branch !== winner.branch) return undefined;
  const shared = meetVectors(base.vector, winner.vector);
  // A side that has forgotten the shared version would seem to undo its changes.
  if (writesOf(shared).some((write) => isBlindTo(base, write) || isBlindTo(winner, write)))
    return undefined;
  const ancestor = index
    .history(path)
    .findLast(({ vector }) => covers(vector, shared) && covers(shared, vector));
  const [before, ours, theirs] = [ancestor?.content, base.content, download.content];
  if (before?.kind !== "file" || ours.kind !== "file") return undefined;
  if (Math.max(before.size, ours.size, theirs.size) > chunkBytes) return undefined;
  const block = { hash: theirs.hash, offset: 0, length: theirs.size };
  const files = [
    ...(await readLocalBlocks(deps, [before.hash, ours.hash])),
    ...(await disk.readBlocks([{ ...block, places: [{ path: download.temp, offset: 0 }] }])),
  ];
  const [first, second, third] = files.map(textOf);
  if (first === undefined || second === undefined || third === undefined) return undefined;
  const text = await disk.mergeTexts(first, second, third);
  if (text === undefined) return undefined;
  const bytes = encodeUtf8(text);
  if (bytes.length > chunkBytes) return undefined;
  const temp = `${download.temp}-merged`;
  await disk.unlink([temp]);
  const [failure] = await disk.writeBlocks([{ path: temp, offset: 0, bytes }]);
  if (failure !== undefined) return undefined;
  await disk.flush([temp], "file");
  const mode = ours.isExecutable === before.isExecutable ? winner.content : ours;
  const content = { hash: hashOf(bytes), size: bytes.length, isExecutable: isExecutable(mode) };
  return { content: { kind: "file", ...content }, temp, theirs: { ...block, bytes: files[2]! } };
}

function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes !== undefined && isUtf8(bytes) && !bytes.includes(0) ? decodeUtf8(bytes) : undefined;
}
