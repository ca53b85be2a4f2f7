/** Finds the files from which a version that a machine waits for could be fetched. */
import { bytesId } from "../../src/features/files/folders/model/content.ts";
import { parentOf } from "../../src/features/files/folders/model/paths.ts";
import { winnerOf } from "../../src/features/files/folders/model/planner.ts";
import { liveOf } from "../../src/features/files/folders/store/versions.ts";
import type { Machine } from "./machine.ts";
import { idOf } from "./removals.ts";
import { type Tree, treeOf } from "./user.ts";

type Copy = { readonly machine: Machine; readonly at: string; readonly isIgnored: boolean };

/** Returns the writers' files with the bytes of the path's winner, as `waiting` knows it. */
export function copiesOfWinner(
  machines: readonly Machine[],
  waiting: Machine,
  path: string,
): Copy[] {
  const id = bytesId(winnerOf(liveOf(waiting.running!.state, path)));
  return machines
    .filter(({ mayWrite }) => mayWrite)
    .flatMap((machine) => {
      const tree = treeOf(machine);
      return Object.entries(tree).flatMap(([spelled, data]) => {
        const at = spelled.normalize();
        if (idOf(data) !== id || isHiddenByTwin(tree, spelled)) return [];
        return { machine, at, isIgnored: machine.running!.engine.isIgnored(at) };
      });
    });
}

function isHiddenByTwin(tree: Tree, spelled: string): boolean {
  if (spelled === spelled.normalize()) return false;
  return spelled.normalize() in tree || isHiddenByTwin(tree, parentOf(spelled));
}
