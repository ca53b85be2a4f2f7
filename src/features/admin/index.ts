/** Administration of the node: status, checks, configuration, logs, shutdown. */
import type { Feature } from "../feature.ts";
import { healthGauges } from "../health/health-facts.ts";
import { adminRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "admin",
  start: (context) => ({
    routes: adminRoutes(context),
    gauges: () => healthGauges(context),
  }),
};
