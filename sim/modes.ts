/** Chooses the simulation that the flags of `npm run sim` ask for. */
import { simulateCareless } from "./careless/simulation.ts";
import { simulateFolder } from "./folders/simulation.ts";
import { simulateKeepers } from "./keepers/simulation.ts";
import { simulateLifetimes } from "./lifetimes.ts";
import { isSplitSeed, simulateSilentSplits } from "./network/silent-splits.ts";
import { simulateNetwork } from "./network/simulation.ts";
import { drawPlan } from "./plan.ts";
import { simulateRot } from "./rot/simulation.ts";
import { drawScopePlan } from "./scopes/plan.ts";
import { simulateRemovals } from "./scopes/removals.ts";
import { simulateSharded } from "./scopes/sharded.ts";
import { simulateScope } from "./scopes/simulation.ts";
import { type Outcome, simulate, type SimulationOptions } from "./simulation.ts";
import { simulateEarlySends } from "./sync/early-sends.ts";
import { simulateSync } from "./sync/simulation.ts";
import { simulateText } from "./text/simulation.ts";
import { playStory } from "./years/simulation.ts";
import { drawStory } from "./years/story.ts";
import { simulateUntrusted } from "./untrusted/simulation.ts";

export type ModeFlag =
  | "absence"
  | "private"
  | "sharded"
  | "removals"
  | "folders"
  | "keepers"
  | "sync"
  | "copies"
  | "lifetimes"
  | "network"
  | "years"
  | "rot"
  | "text"
  | "careless"
  | "untrusted";
type Mode = Partial<Record<ModeFlag, boolean>> & { readonly nodesMax: number };

export function simulateMode(
  seed: number,
  mode: Mode,
  more: SimulationOptions = {},
): Promise<Outcome> {
  const { absence = false, nodesMax, sync = false } = mode;
  const options = { ...more, sync };
  if (mode.rot) return simulateRot(seed);
  if (mode.text) return Promise.resolve(simulateText(seed, more.print));
  if (mode.careless) return simulateCareless(seed, options);
  if (mode.untrusted) return simulateUntrusted(seed, options);
  if (mode.years) return playStory(drawStory(seed, mode.private === true), options);
  if (mode.network && isSplitSeed(seed)) return simulateSilentSplits(seed, options);
  if (mode.network) return simulateNetwork(seed, options);
  if (mode.folders) return simulateFolder(seed, options);
  if (mode.keepers) return simulateKeepers(seed, options);
  if (mode.lifetimes) return simulateLifetimes(seed, options);
  if (mode.copies && seed % 2 === 1) return simulateEarlySends(seed, options);
  if (mode.copies) return simulateSync(seed, { ...options, copies: true });
  if (sync) return simulateSync(seed, options);
  if (mode.removals) return simulateRemovals(seed, options);
  if (mode.sharded) return simulateSharded(seed, options);
  if (mode.private) return simulateScope(drawScopePlan(seed), options);
  return simulate(drawPlan(seed, { nodesMax, absence }), options);
}
