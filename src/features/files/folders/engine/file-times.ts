/**
 * Chooses the modification time of a file that the engine writes. A restored file gets its old time, which may be recorded nowhere else.
 * Two things need the current time instead:
 *
 *  1. Build tools rebuild only from a source that is newer than its output.
 *  2. The latest modification wins a conflict, so a restored file would lose to a version that has lost before.
 */
import { type Content, hasSameBytes, isSameContent } from "../model/content.ts";
import { childOf, parentOf } from "../model/paths.ts";
import { contendersOf } from "../model/planner.ts";
import type { FolderIndex } from "../store/folder-index.ts";
import type { Task } from "./parts.ts";

type Index = Pick<FolderIndex, "base" | "lastAt">;

/** These mark the projects of tools that compare times. Tools that compare hashes, or look for any other time, need nothing. */
const buildFiles = [
  "Makefile",
  "makefile",
  "GNUmakefile",
  "Makefile.am",
  "CMakeLists.txt",
  "meson.build",
  "build.ninja",
  "Snakefile",
  "Cargo.toml",
  "pom.xml",
  "tsconfig.json",
];

function isInProject(index: Index, path: string): boolean {
  const parent = parentOf(path);
  if (buildFiles.some((name) => index.base(childOf(parent, name)))) return true;
  return parent !== "" && isInProject(index, parent);
}

/** Returns undefined for the current time. `restoredMs` is the time of the version that a user of this node has asked for. */
export function mtimeFor(
  index: Index,
  { path, seen, base, live, damage, isRestore }: Task,
  content: Content,
  restoredMs: number | undefined,
): number | undefined {
  if (damage?.cure === "repair") return seen.stat!.mtimeMs;
  const contenders = contendersOf(live);
  const version = contenders.find((each) => isSameContent(each.content, content));
  if (isRestore) {
    const last = index.lastAt(path)?.content ?? content;
    const isRival = (other: Content): boolean =>
      !hasSameBytes(other, content) && !hasSameBytes(other, last);
    if (contenders.some((each) => isRival(each.content))) return undefined;
    return hasSameBytes(last, content) || !isInProject(index, path) ? restoredMs : undefined;
  }
  if (seen.content.kind === "deleted") return version?.mtimeMs;
  // An edit is later than the version that it replaces, so an earlier time shows that its author has put an old file back.
  const isPutBack = version !== undefined && base !== undefined && version.mtimeMs < base.atMs;
  return isPutBack && !isInProject(index, path) ? version.mtimeMs : undefined;
}
