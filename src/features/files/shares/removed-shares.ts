/** The notice for a share that this node has added or updated, and that another member has removed. */
import type { FeatureContext } from "../../framework/feature.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import type { ProtectionSource } from "../../safety/notices/notices.ts";
import type { ShareCatalog } from "./share-catalog.ts";
import { authorsOf, type ShareState } from "./share-state.ts";

export function ownShares(
  context: FeatureContext,
  shares: ShareState,
  catalog: ShareCatalog,
): ProtectionSource {
  const self = context.identity.peer;
  return {
    kind: "share",
    // Members update a share in turns, so it stays this node's when another has written the latest version.
    active: (before) =>
      catalog
        .shares()
        .filter(({ name, owner }) => owner === self || before.has(name))
        .map(({ name, root }) => ({ key: name, name, id: root })),
    explainEnd: ({ name }) => {
      const authors = authorsOf(context.state, name);
      if (authors.includes(self)) return undefined;
      // A deletion that was collected leaves no entry.
      if (authors[0] === undefined)
        return `share ${name} is no longer listed; another member may have removed it`;
      return `share ${name} was removed by ${memberName(context, authors[0])}; only pinned copies stay`;
    },
    subscribe: (onChange) => shares.onChange(() => onChange()),
  };
}
