import { featureNamespaces } from "../../../../core/ids.ts";
import type { NodeView } from "../messages.ts";

/**
 * Chooses the namespace on which the Keys view opens: `default` if it has keys, or else another one with the user's keys. `held` names
 * the private namespaces of which this node has a copy.
 */
export function firstNamespace(all: NodeView["namespaces"], held: readonly string[]): string {
  const used = all
    .filter(({ name, values }) => values > 0 && !Object.hasOwn(featureNamespaces, name))
    .map(({ name }) => name);
  return used.includes("default") ? "default" : (used[0] ?? held[0] ?? "default");
}
