import type { Prng } from "../../../../sim/engine/prng.ts";
import type { Members } from "./members.ts";
import { Overlay } from "./overlay.ts";
import type { World } from "./world.ts";

export type JoinOptions = {
  /** Returns false for connections that are not to be made. */
  readonly isMade?: (dialler: number, other: number) => boolean;
};

/** Members come one after the other, as those of a testnet do; the meshes that form depend on it. */
const joinMs = 800;
const joinMsMax = 20_000;

/** Runs the world until all have joined. */
export function join(
  world: World,
  members: Members,
  prng: Prng,
  { isMade = () => true }: JoinOptions = {},
): void {
  const edges = new Overlay(members, prng).edges();
  const allMs = Math.min(world.size * joinMs, joinMsMax);
  for (const [dialler, other] of edges) {
    const atMs = ((Math.max(dialler, other) + prng.float()) / world.size) * allMs;
    if (isMade(dialler, other)) world.agenda.after(atMs, () => world.connect(dialler, other));
  }
  world.agenda.run(allMs);
}
