/** Each seed lets files rot, and plays one of the shorter stories. */
import { Prng } from "../engine/prng.ts";
import type { StoryResult } from "../folders/restores.ts";
import { LateWrite, LostWatches, RottenOwnFiles, UncoveredProjects } from "./folder-upkeep.ts";
import { RottenFiles } from "./rotten-files.ts";

const others = [RottenOwnFiles, RottenOwnFiles, LateWrite, LostWatches, UncoveredProjects];

export async function simulateFolderRot(seed: number): Promise<StoryResult> {
  const Other = new Prng(seed).fork("stories").pick(others);
  const first = await new RottenFiles(seed).run();
  const second = await new Other(seed).run();
  const happened = { ...first.happened };
  for (const [what, count] of Object.entries(second.happened))
    happened[what] = (happened[what] ?? 0) + count;
  return { violations: [...first.violations, ...second.violations], happened };
}
