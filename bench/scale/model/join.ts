import { configLimits } from "../../../src/config/limits.ts";
import { netLimits } from "../../../src/host/net/limits.ts";
import type { Prng } from "../../../sim/prng.ts";
import { connectionsFor } from "../../../testnet/checkers/convergence.ts";
import { randomGraph } from "./graph.ts";
import type { Members } from "./members.ts";
import type { World } from "./world.ts";

export type JoinOptions = {
  /** As in a testnet: a large one wants fewer connections, and all nodes stay connected to node 0, which invited them. */
  readonly isTestnet?: boolean;
  /** Returns false for connections that are not to be made. */
  readonly isMade?: (dialler: number, other: number) => boolean;
};

/** Members come one after the other, as those of a testnet do; the meshes that form depend on it. */
const joinMs = 800;
const joinMsMax = 20_000;
const inboundMax = configLimits.connectionsMax * (1 - netLimits.connectionsReservedShare);

/** Runs the world until all have joined. */
export function join(
  world: World,
  prng: Prng,
  { isTestnet = false, isMade = () => true }: JoinOptions = {},
): void {
  const wanted = isTestnet ? connectionsFor(world.size) : configLimits.connectionsWanted;
  const edges = randomGraph(world.size, { wanted, max: inboundMax }, prng);
  if (isTestnet) for (let node = 1; node < world.size; node++) edges.push([node, 0]);
  const allMs = Math.min(world.size * joinMs, joinMsMax);
  for (const [dialler, other] of edges) {
    const atMs = ((dialler + prng.float()) / world.size) * allMs;
    if (isMade(dialler, other)) world.agenda.after(atMs, () => world.connect(dialler, other));
  }
  world.agenda.run(allMs);
}

/** Each node stays connected to the members that it probes. */
export function connectProbers(world: World, members: Members): void {
  for (let node = 0; node < world.size; node++) {
    for (const other of members.watchedBy(node)) world.connect(node, other);
  }
}
