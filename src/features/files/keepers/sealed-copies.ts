/** Answers the features that change access or give data up. They cannot import this one, so they find it as `RunningFeature.sealedCopies`. */
import type { PeerId } from "../../../core/ports.ts";
import type { ScopeId } from "../../../private-namespaces/genesis.ts";
import type { SealedCopies } from "../../framework/feature.ts";
import type { KeepersDeps } from "./deps.ts";
import type { Exchange } from "./holder/exchange.ts";
import type { Keepers } from "./keepers.ts";
import { readLog } from "./read-log.ts";

type Deps = Pick<KeepersDeps, "clock" | "node">;

export function sealedCopiesOf(deps: Deps, keepers: Keepers): SealedCopies {
  const exchangeOf = (scope: ScopeId, keeper: PeerId): Exchange | undefined =>
    keepers.exchanges(scope).find(({ place }) => place.keeper === keeper);
  return {
    keptHere: () => keepers.server.list().flatMap(({ scope, bytes }) => (bytes > 0 ? scope : [])),
    purge: (scope) => keepers.server.purge(scope),
    isResealed: (scope, keeper) => exchangeOf(scope, keeper)?.isResealed === true,
    read: async (scope, keeper, options) => {
      keepers.update();
      const exchange = exchangeOf(scope, keeper);
      return exchange ? readLog(deps, exchange, options) : "this node does not sync with it";
    },
    onlyThere: async (scope, keeper) => {
      const exchange = exchangeOf(scope, keeper);
      return {
        files: (await exchange?.survey.filesOnlyThere()) ?? [],
        hasHistory: exchange?.past.hasVersions === true,
        isUnreadable: exchange?.status.damage === "unread",
      };
    },
  };
}
