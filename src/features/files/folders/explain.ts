/** Who changed a path, and why a version won. */
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import { sidesText } from "./conflict-text.ts";
import { conflictAt } from "./conflicts.ts";
import { Rules } from "./engine/rules.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import { editorsOf } from "./model/conflict-authors.ts";
import { bytesId, type Content, hasSameBytes, isSameContent } from "./model/content.ts";
import { conflictCopyOf, isConflictCopy, pathProblem } from "./model/paths.ts";
import { contendersOf, type Version } from "./model/planner.ts";
import { isPastDeletion } from "./recent-changes.ts";
import type { Explanation } from "./schema.ts";
import { findWinner } from "./store/live-children.ts";
import { liveVersions } from "./store/versions.ts";

/** Throws `BAD_REQUEST`. The empty path is the folder itself. */
export function checkPath(given: string): string {
  const path = given.normalize();
  const problem = path === "" ? undefined : pathProblem(path, false);
  if (problem === undefined) return path;
  throw new CoterieError(
    "BAD_REQUEST",
    `${quotePath(given)} is not a path in a folder: ${problem}`,
  );
}

export const shortId = (content: Content): string | null =>
  content.kind === "file" || content.kind === "link" ? bytesId(content).slice(0, 8) : null;

export function versionView(context: FeatureContext, version: Version) {
  const { content, atMs } = version;
  const editors = editorsOf(version);
  const author = editors[0]!;
  const size = content.kind === "file" ? content.size : null;
  return {
    kind: content.kind,
    size,
    id: shortId(content),
    author: memberName(context, author),
    authorId: author,
    ...(editors.length > 1 && { editors: editors.map((each) => memberName(context, each)) }),
    at: atMs,
  };
}

export async function explain(
  context: FeatureContext,
  folder: Folder,
  path: string,
): Promise<Explanation> {
  if (path === "") return { path, versions: [], here: "this is the folder itself" };
  await folder.readOuterRules();
  const { index, state } = folder.open();
  const winner = await findWinner(state, path, createYielder(context.clock));
  const all = liveVersions(state, path);
  const live = all.every((version) => isPastDeletion(state, version)) ? [] : all;
  // a loser that was moved aside leaves a deletion here, and its copy beside
  const copyOf = ({ content }: Version): string | undefined => {
    if (content.kind !== "deleted" || content.removed === undefined) return undefined;
    const copy = conflictCopyOf(path, content.removed, 0);
    return liveVersions(state, copy).length > 0 ? copy : undefined;
  };
  const hadConflict = live.some((version) => copyOf(version) !== undefined);
  const sides = (at: string, kind: "copy" | "merge"): string => {
    const conflict = conflictAt(folder, at, kind);
    return conflict === undefined ? "" : `: ${sidesText(conflict)}`;
  };
  const versions = live.map((version) => {
    const wins = hasSameBytes(version.content, winner);
    const copy = copyOf(version);
    if (copy !== undefined && !wins) {
      const why = `the concurrent version became ${copy}${sides(copy, "copy")}`;
      // The deletion is by whoever resolved the conflict.
      const moved = [...liveVersions(state, copy), ...index.history(copy)].find(
        (each) => each.sides ?? each.editor,
      );
      const loser = { ...version, editor: moved?.editor, sides: moved?.sides, isMerge: false };
      return { ...versionView(context, loser), kind: "moved aside", wins, why };
    }
    const view = versionView(context, version);
    const why = wins
      ? whyItWins(path, version, live, hadConflict, (kind) => sides(path, kind))
      : whyItLoses(version, winner, live);
    return { ...view, wins, why };
  });
  return { path, versions, here: await stateHere(folder, path, winner, live.length > 0) };
}

function whyItWins(
  path: string,
  { content, isMerge }: Version,
  live: readonly Version[],
  hadConflict: boolean,
  sides: (kind: "copy" | "merge") => string,
): string {
  const others = live.filter((other) => !hasSameBytes(other.content, content));
  if (isMerge && others.length === 0)
    return `it merges concurrent changes to different lines${sides("merge")}`;
  if (isConflictCopy(path) && content.kind !== "deleted")
    return `it is a conflict copy${sides("copy")}`;
  if (others.length === 0) return "it replaces all earlier versions";
  const contenders = contendersOf(live);
  if (
    others.every(
      (other) => other.isMerge && other.content.kind === "file" && !contenders.includes(other),
    )
  )
    return "it replaces a merge that another member made too";
  if (content.kind === "deleted") return "another member made the same conflict copy concurrently";
  if (!hadConflict && others.every((other) => other.content.kind === "deleted"))
    return "content beats a concurrent deletion";
  return content.kind === "directory"
    ? "a directory beats a file"
    : "it is the latest of concurrent versions";
}

function whyItLoses(version: Version, winner: Content, live: readonly Version[]): string {
  if (version.content.kind === "deleted") {
    return winner.kind === "directory"
      ? "the directory is still in use"
      : "a deletion loses to concurrent content";
  }
  if (!contendersOf(live).includes(version))
    return version.isMerge
      ? "the same merge was edited or deleted concurrently"
      : "the same conflict copy was deleted concurrently";
  return "it was concurrent; a member that has it will merge it or keep it as a conflict copy";
}

async function whyIgnored(folder: Folder, path: string): Promise<string | undefined> {
  const { disk, index, path: root } = folder.open();
  const [found] = (await disk.inspect([path])).found;
  const isDirectory =
    found?.kind === "absent"
      ? index.base(path)?.content.kind !== "file"
      : found?.kind === "directory";
  const { followsGit, settings } = folder;
  const { chunkBytes } = folderLimits;
  const rules = new Rules({ disk, index, root, followsGit, only: settings.only ?? [], chunkBytes });
  return rules.whyIgnored(path, isDirectory);
}

async function stateHere(
  folder: Folder,
  path: string,
  winner: Content,
  isKnown: boolean,
): Promise<string> {
  const { engine } = folder;
  const base = folder.open().index.base(path);
  if (engine === undefined || engine.failure !== undefined)
    return "the folder is not being synchronized";
  const why = await whyIgnored(folder, path);
  if (why !== undefined) return `it is ignored ${why}`;
  const problem = engine.problemOf(path);
  if (problem !== undefined) return problem.reason;
  if (engine.missing.has(path))
    return "it was deleted or replaced here, and that is not published yet";
  if (base === undefined && winner.kind === "deleted")
    return isKnown ? "it is deleted" : "no member has published it";
  return base !== undefined && isSameContent(base.content, winner) ? "up to date" : "being updated";
}
