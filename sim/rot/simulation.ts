/**
 * Rot anywhere: each seed damages one kind of thing that a node stores, without changing its stat data, and then acts as its users do.
 * Every story checks these rules, and begins each violation with the rule's name:
 *
 * - `spread`: no intact copy elsewhere is erased or replaced unnoticed.
 * - `trusted`: what is known to be damaged is never served, confirmed or called valid.
 * - `stalled`: everything undamaged keeps moving.
 * - `unrepaired`: `status` names the damage, and another member's copy repairs it without the user's help.
 * - `leaked`: the space returns after a removal.
 */
import { onViolation } from "../../src/core/invariant.ts";
import type { StoryResult } from "../folders/restores.ts";
import type { Outcome } from "../simulation.ts";
import { simulateBackupRot } from "./backups.ts";
import { simulateFolderRot } from "./folders.ts";
import { simulateJsonRot } from "./json-files.ts";
import { simulateShareRot } from "./shares.ts";
import { simulateStoreRot } from "./stores.ts";

/** They take turns, so any five seeds in a row run all of them. */
const stories: readonly ((seed: number) => Promise<StoryResult>)[] = [
  simulateFolderRot,
  simulateStoreRot,
  simulateShareRot,
  simulateBackupRot,
  simulateJsonRot,
];

export async function simulateRot(seed: number): Promise<Outcome> {
  const claims = new Set<string>();
  const stopListening = onViolation((claim) => claims.add(`invariant: ${claim}`));
  const story = stories[seed % stories.length]!;
  const { violations, happened } = await story(seed).finally(stopListening);
  // Most stories use real files, so a seed fixes their steps but has no single trace.
  const trace = { hash: "", events: 0, virtualMs: 0, acknowledged: 0, agreedMs: undefined };
  return { ...trace, happened, violations: [...claims, ...violations] };
}
