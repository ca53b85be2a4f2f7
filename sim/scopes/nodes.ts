/** The nodes of a simulated namespace, none of them started. */
import { limits } from "../../src/core/limits.ts";
import { testWriter } from "../../harness/state.ts";
import type { Model } from "../checks/model.ts";
import type { Prng } from "../engine/prng.ts";
import { SimNode } from "../machine/sim-node.ts";
import type { Wires } from "../transport/wires.ts";

type NodesOptions = {
  readonly nodes: number;
  readonly connectionsWanted: number;
  readonly flushesEarly: boolean;
  readonly historyMs?: number;
};

export function createNodes(
  wires: Wires,
  model: Model,
  prng: Prng,
  { nodes: length, connectionsWanted, flushesEarly, historyMs = 0 }: NodesOptions,
): SimNode[] {
  const internet = { wires, listening: new Map() };
  const nodes = Array.from({ length }, (_, index) => {
    return new SimNode({
      index,
      identity: testWriter(`node ${index}`).identity,
      internet,
      prng: prng.fork(`node ${index}`),
      connectionsWanted,
      disk: { flushesEarly },
      recorder: model,
      historyLimits: { ageMs: historyMs, bytes: 2 ** 20 },
      version: "0.1.0",
      banned: () => model.violation(`6: n${index} banned a node`),
      gracePeriodMs: () => limits.gracePeriodMs,
    });
  });
  for (const node of nodes) {
    node.peers = nodes.filter((other) => other !== node).map(({ peer }) => peer);
  }
  return nodes;
}
