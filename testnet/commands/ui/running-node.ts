import { CoterieError } from "../../../src/core/errors.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";

/** Throws `USAGE` if the node is not running. */
export function runningNode(testnet: LiveTestnet, index: number): LiveNode {
  const live = testnet.find(index);
  if (live !== undefined) return live;
  throw new CoterieError("USAGE", `node ${index} is not running; resume or start it first`);
}
