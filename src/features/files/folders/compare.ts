/** The versions of a conflict side by side. */
import { createYielder } from "../../../core/concurrency.ts";
import type { State } from "../../../state/state.ts";
import { etagOf } from "../../../api/precondition.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { readLocalBlocks } from "./engine/local-blocks.ts";
import { versionView } from "./explain.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import { bytesId, type Content, hasSameBytes, levelSizes, parseHashList } from "./model/content.ts";
import { originalOf } from "./model/paths.ts";
import { contendersOf } from "./model/planner.ts";
import type { Comparison } from "./schema.ts";
import { findWinner } from "./store/live-children.ts";
import { liveVersions } from "./store/versions.ts";

/** `given` is a conflict copy, or a path with concurrent versions. Throws `NOT_FOUND`. */
export async function compare(
  context: FeatureContext,
  folder: Folder,
  given: string,
): Promise<Comparison> {
  const { index, state } = folder.open();
  const kind = index.conflicts.get(given);
  if (kind === undefined) {
    throw new CoterieError("NOT_FOUND", `${quotePath(given)} has no conflict`, {
      hint: "list them with: coterie folder conflicts",
    });
  }
  const original = kind === "copy" ? originalOf(given) : given;
  const etag = conflictEtag(state, given);
  const winner = await findWinner(state, original, createYielder(context.clock));
  const versions: Comparison["versions"] = [];
  for (const path of new Set([original, given])) {
    // of equal ones the earliest, since a member that received a version has a later time for it
    const distinct = new Map(
      contendersOf(liveVersions(state, path)).map((each) => [bytesId(each.content), each]),
    );
    for (const version of distinct.values().take(folderLimits.comparedVersionsMax)) {
      const { content, mtimeMs: modifiedAt } = version;
      const wins = path === original && hasSameBytes(content, winner);
      const view = versionView(context, version);
      versions.push({ ...view, path, wins, modifiedAt, ...(await textOf(folder, content)) });
    }
  }
  return { versions: versions.toSorted((a, b) => Number(b.wins) - Number(a.wins)), etag };
}

/** Covers the published versions of a conflict copy and of its original. */
export function conflictEtag(state: State, copy: string): string {
  const idsAt = (path: string): string[] =>
    [
      ...new Set(contendersOf(liveVersions(state, path)).map(({ content }) => bytesId(content))),
    ].toSorted();
  return etagOf([idsAt(originalOf(copy)), idsAt(copy)]);
}

async function textOf(
  folder: Folder,
  content: Content,
): Promise<{ text: string | null; isCut: boolean }> {
  const { chunkBytes, comparedBytesMax } = folderLimits;
  const none = { text: null, isCut: false };
  if (content.kind !== "file") return none;
  let first: Uint8Array | undefined;
  for (let levels = levelSizes(content.size, chunkBytes).length; levels > 0; levels--) {
    const hash = first === undefined ? content.hash : (parseHashList(first)[0] ?? "");
    [first] = await readLocalBlocks(folder.open(), [hash]);
    if (first === undefined) return none;
  }
  const isCut = content.size > comparedBytesMax;
  // as a stream, the decoder holds back a character that was cut
  const text = new TextDecoder().decode(first!.subarray(0, comparedBytesMax), { stream: isCut });
  return /[\0\ufffd]/.test(text) ? none : { text, isCut };
}
