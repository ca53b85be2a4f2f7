/** The notice for a namespace that this node had joined, and that another member has removed. */
import type { FeatureContext } from "../../framework/feature.ts";
import { removedText } from "../../framework/namespace-errors.ts";
import type { ProtectionSource } from "../../safety/notices/notices.ts";

export function joinedNamespaces(context: FeatureContext): ProtectionSource {
  const { node } = context;
  const { scopes } = node;
  return {
    kind: "namespace",
    active: () =>
      scopes.policies
        .all()
        .filter((policy) => scopes.hasJoined(policy) && !policy.inForce.has("folder"))
        .map(({ id, genesis: { name } }) => ({ key: name, name, id })),
    explainEnd: ({ id }) => {
      const policy = scopes.policies.get(id);
      if (policy?.removal === undefined || policy.removal.author === scopes.self) return undefined;
      return `${removedText(context, policy)}, on all members`;
    },
    subscribe: (onChange) =>
      node.onChange((keys) => {
        // A namespace that is removed before its joining was noted would leave no notice.
        if (keys.some(({ key }) => key.includes("/scopes/"))) onChange(0);
      }, "sys"),
  };
}
