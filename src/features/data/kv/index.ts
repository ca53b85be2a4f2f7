/** Keys with values: registers and multi-value keys, with import, export, `watch` and `explain` for keys of all types. */
import type { Feature } from "../../framework/feature.ts";
import { bindingRoutes } from "./binding.ts";
import { Expiry } from "./expiry/expiry.ts";
import { explainRoutes } from "./explain.ts";
import { pruneHistories } from "./history/history-pruner.ts";
import { historyRoutes } from "./history/history-routes.ts";
import { importExportRoutes } from "./import/import.ts";
import { multiValueRoutes } from "./multi-values.ts";
import { registerRoutes } from "./routes.ts";
import { snapshotRoutes } from "./snapshot.ts";
import { watchRoutes } from "./watch.ts";

export function kvRoutes(context: Parameters<Feature["start"]>[0], expiry?: Expiry) {
  return [
    ...registerRoutes(context, expiry),
    ...multiValueRoutes(context),
    ...importExportRoutes(context),
    ...snapshotRoutes(context),
    ...watchRoutes(context),
    ...explainRoutes(context),
    ...historyRoutes(context),
    ...bindingRoutes(context),
  ];
}

export const feature: Feature = {
  name: "kv",
  start(context) {
    const stopPruning = pruneHistories(context);
    const expiry = new Expiry(context);
    const expiring = expiry.run();
    return {
      routes: kvRoutes(context, expiry),
      async stop() {
        stopPruning();
        expiry.stop();
        await expiring;
      },
    };
  },
};
