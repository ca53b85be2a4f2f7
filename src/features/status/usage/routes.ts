import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { reportUsage } from "./report.ts";
import { Usage } from "./schema.ts";

export function usageRoutes(context: FeatureContext) {
  const counting = new Semaphore(1);
  return [
    defineRoute("GET /v1/usage", {
      summary:
        "Measure what takes this node's disk space; samples large namespaces and lists all folders",
      response: { as: "json", schema: Usage },
      handle: async ({ signal }) =>
        jsonReply(await counting.run(() => reportUsage(context, signal), signal)),
    }),
  ];
}
