import type { StoryResult } from "../folders/restores.ts";

export function simulateBackupRot(seed: number): Promise<StoryResult> {
  throw new Error(`the story of seed ${seed} is not written yet`);
}
