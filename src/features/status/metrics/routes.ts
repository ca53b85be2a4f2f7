import { defineRoute } from "../../../api/route.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { collectMetrics } from "./collect.ts";
import { prometheusType } from "./prometheus.ts";

export function metricsRoutes(context: FeatureContext) {
  return [
    defineRoute("GET /v1/metrics", {
      summary: "Get counters, gauges and histograms in the Prometheus text format",
      response: { as: "text", type: prometheusType },
      handle: async () => ({
        kind: "text",
        type: prometheusType,
        text: await collectMetrics(context),
      }),
    }),
  ];
}
