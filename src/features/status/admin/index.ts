/** Administration of the node: status, checks, configuration, logs, shutdown. */
import type { Feature } from "../../framework/feature.ts";
import { causesOnly, healthGauges, isHealthy } from "../health/health-facts.ts";
import { adminRoutes } from "./routes.ts";
import { streamProblems } from "./stream-problems.ts";

export const feature: Feature = {
  name: "admin",
  start: (context) => ({
    routes: adminRoutes(context),
    health: { isHealthy: () => isHealthy(context), read: () => causesOnly(context) },
    gauges: () => healthGauges(context),
    problems: () => streamProblems(context.daemon),
    examine: () => ({ name: "streams" }),
  }),
};
