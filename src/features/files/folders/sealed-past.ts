/** Adds the keepers' history to a folder's own. It is all that a new machine has. */
import { quote } from "../../../host/platform/shell.ts";
import type { Folder } from "./folder.ts";
import { isAtOrBelow, pathProblem } from "./model/paths.ts";
import { contendersOf } from "./model/planner.ts";
import { withdrawalsOf } from "./model/withdrawal.ts";
import type { SealedPast } from "./sealed-copies.ts";
import type { PastVersion } from "./store/folder-index.ts";
import { liveVersions } from "./store/versions.ts";

/** It may never have been on this disk, so its `id` is when it was published. `isGone` is true if its path is deleted by now. */
export type SealedVersion = PastVersion & { readonly path: string; readonly isGone: boolean };

export type KeepersPast = {
  /** The oldest first. */
  readonly versions: readonly SealedVersion[];
  /** Says that the keepers may have more, and how to get it. */
  readonly unlisted?: string;
} & Pick<SealedPast, "sinceMs" | "unlistedUntilMs">;

function gapText(name: string, gap: NonNullable<SealedPast["gap"]>): string {
  return {
    offline:
      "a keeper could not be read, so the versions that only it has are missing; try again when this lists it as up to date: coterie keeper ls",
    damaged: "a part of the keeper's history is damaged",
    locked: `the keeper has versions from before this node could write; open them with: coterie keeper recover ${quote(name)} --root-key`,
  }[gap];
}

/** Only writers get history. */
export async function keepersPast(
  folder: Folder,
  top: string,
  breathe: () => Promise<void>,
): Promise<KeepersPast> {
  const past =
    folder.held?.access === "write" ? await folder.keepers?.past(folder.settings.id) : undefined;
  const versions: SealedVersion[] = [];
  for (const version of past?.versions ?? []) {
    const { atMs, content, path } = version;
    await breathe();
    if (!isAtOrBelow(path, top) || pathProblem(path, false) || content.kind === "unsupported")
      continue;
    if (folder.engine?.isIgnored(path)) continue;
    const live = liveVersions(folder.open().state, path);
    const withdrawals = withdrawalsOf({ ...version, id: atMs }, live);
    if (withdrawals.some(({ author }) => author === version.author)) continue;
    const isGone = contendersOf(live).length === 0;
    versions.push({ ...version, id: atMs, isGone });
  }
  versions.sort((a, b) => a.untilMs - b.untilMs);
  return { ...past, versions, ...(past?.gap && { unlisted: gapText(folder.name, past.gap) }) };
}
