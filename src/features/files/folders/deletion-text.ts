import { humanAgo } from "../../../cli/format.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { FolderOverview } from "./schema.ts";

export const shownMs = 7 * 86_400_000;

/** Says how to restore the directory that was deleted last, if that was lately. */
export function deletedDirectoryText(
  folders: readonly FolderOverview[],
  nowMs: number,
): string | undefined {
  const all = folders.flatMap(({ deletedDirectory }) => deletedDirectory ?? []);
  const [last] = all.toSorted((a, b) => b.at - a.at);
  if (last === undefined || nowMs - last.at > shownMs) return undefined;
  return `A directory was deleted ${humanAgo(last.at, nowMs)}. If that was a mistake, run: coterie folder restore ${quote(last.path)}`;
}
