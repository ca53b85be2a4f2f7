/** Keepers: members that store a folder or private namespace, and cannot read it. Design: docs/internals/keepers.md. */
import { plural } from "../../../cli/format.ts";
import { parseByteSize } from "../../../core/units.ts";
import { apiOf, type Feature } from "../../framework/feature.ts";
import { feature as transfer } from "../transfer/index.ts";
import { feature as folders } from "../folders/index.ts";
import { folderLimits } from "../folders/limits.ts";
import { keeperChannels } from "./channels.ts";
import type { KeepersDeps } from "./deps.ts";
import { ageEnvelopes } from "./format/envelopes.ts";
import { Keepers } from "./keepers.ts";
import { keeperSizes } from "./limits.ts";
import { problemsOf, recoveryRisks } from "./problems.ts";
import { keeperRoutes } from "./routes.ts";
import { sealedCopiesOf } from "./sealed-copies.ts";
import { withKeepers } from "./sealed-data.ts";
import { sealedFiles } from "./server/sealed-files.ts";
import { gaugesOf, listCopies, summaryOf, withRootKeyCheck, withUnread } from "./views.ts";

export const feature: Feature<Keepers> = {
  name: "keepers",
  needs: [transfer, folders],
  start(context) {
    const { rateLimiters } = apiOf(context, transfer);
    const foldersApi = apiOf(context, folders);
    const deps: KeepersDeps = {
      ...context,
      roster: context.admission.roster,
      calls: keeperChannels({
        ...context,
        rateLimiters,
        isWriter: (peer) => keepers.server.isWriter(peer),
      }),
      envelopes: ageEnvelopes,
      files: sealedFiles(context.paths.sealed),
      sizes: keeperSizes,
      chunkBytes: folderLimits.chunkBytes,
      quotaBytes: () => parseByteSize(context.config().keeper.quota) ?? 0,
      contentsOf: (scope) => foldersApi.contentsOf(scope),
    };
    const keepers: Keepers = new Keepers(deps);
    const views = { ...context, keepers };
    foldersApi.useKeepers(keepers, (id) => listCopies(views, { id }));
    return {
      api: keepers,
      routes: keeperRoutes(views),
      sealedCopies: sealedCopiesOf(deps, keepers),
      extendData: (data) =>
        withRootKeyCheck(context, withUnread(views, withKeepers(deps, keepers, data))),
      problems: () => problemsOf(views),
      wipeRisks: () => recoveryRisks(views),
      status: () => summaryOf(views),
      examine: () => {
        const { copies = [], kept = [] } = summaryOf(views) ?? {};
        const count = copies.length + kept.length;
        return count === 0 ? {} : { passed: plural(count, "sealed copy", "sealed copies") };
      },
      gauges: () => {
        const summary = summaryOf(views);
        return summary === undefined ? [] : gaugesOf(summary);
      },
      stop: () => keepers.stop(),
    };
  },
};
