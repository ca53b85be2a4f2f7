/** Checks that gossip works after the last heal. Nodes converge without it, by reconciliation. */
import type { LiveNode } from "../../lab/processes/nodes.ts";
import { checkTraffic, gossipProbes, trafficFailures } from "./traffic-check.ts";

/** Each probe of a put asks all members for a trace, so a large group cannot afford all pairs. */
const directionsMax = 132;

/** Each node in turn sends to those that follow it: to all of them in a group of up to 12. Stops at the first that fails. */
export async function checkGossip(
  nodes: readonly LiveNode[],
  timeoutMs = 60_000,
): Promise<string[]> {
  const receiversMax = Math.ceil(directionsMax / nodes.length);
  for (const [at, from] of nodes.entries()) {
    const receivers = [...nodes.slice(at + 1), ...nodes.slice(0, at)].slice(0, receiversMax);
    const directions = receivers.map((to) => ({ from, to }));
    const failures = trafficFailures(await checkTraffic(gossipProbes, directions, timeoutMs));
    if (failures.length > 0) return failures;
  }
  return [];
}
