/** Careless users lose values in every way that has a way back. Seeds take three kinds of story in turn. */
import type { Outcome, SimulationOptions } from "../simulation.ts";
import { Hazards } from "./hazards.ts";
import { Mishaps } from "./mishaps.ts";
import { Undos } from "./undos.ts";

const stories = [Mishaps, Undos, Hazards] as const;

export function simulateCareless(
  seed: number,
  { print }: SimulationOptions = {},
): Promise<Outcome> {
  const Story = stories[seed % stories.length]!;
  return new Story(Math.floor(seed / stories.length), print).run();
}
