import type { PeerId } from "../../../core/ports.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { distinctName } from "../../framework/namespace-errors.ts";
import { type Problem, published, warning } from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";

const fix = "restart the daemon, or in a testnet, run: coterie testnet heal --all --dir DIRECTORY";

/** Names the faults that are injected into this node's transport now. */
export function faultProblems(context: FeatureContext): Problem[] {
  const { net } = context;
  const shaped = [...net.shapes()].filter(([, shape]) => Object.values(shape).some(Boolean));
  const effect = (verb: string, peers: readonly PeerId[]): string[] => {
    const names = peers.map((peer) => distinctName(context, peer)).toSorted();
    return names.length === 0 ? [] : [`${verb} ${namesText(names)}`];
  };
  const effects = [
    ...effect("block", net.blocked()),
    ...effect(
      "impair traffic from",
      shaped.map(([peer]) => peer),
    ),
  ];
  if (effects.length === 0) return [];
  return [published(warning("FAULTS_ACTIVE", `injected faults ${effects.join(", and ")}`, fix))];
}
