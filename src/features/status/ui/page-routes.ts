/** What the page in the browser may call: a stream of its own, and some routes of the control API. */
import { Type } from "typebox";
import { eventStream } from "../../../api/reply.ts";
import { defineRoute, type Route } from "../../../api/route.ts";
import { type FeatureContext, routesOf } from "../../framework/feature.ts";
import { withRefusals } from "../../framework/refused-routes.ts";
import { watchNetwork } from "./watch-network.ts";

const readingRoutes = [
  "GET /v1/binding/{ns}",
  "GET /v1/kv/{ns}",
  "GET /v1/multi/{ns}",
  "GET /v1/record/{ns}",
  "GET /v1/counter/{ns}",
  "GET /v1/set/{ns}",
  "GET /v1/log/{ns}",
  "GET /v1/doc/{ns}",
  "GET /v1/set/{ns}/{key}",
  "GET /v1/log/{ns}/{key}",
  "GET /v1/doc/{ns}/{key}",
  "GET /v1/explain/{ns}/{key}",
  "GET /v1/doc/{ns}/{key}/follow",
  "GET /v1/kv/{ns}/{key}",
  "GET /v1/history/{ns}/{key}",
  "GET /v1/invitations",
  "GET /v1/files/{what}",
  "GET /v1/files/{what}/entries",
  "GET /v1/folders",
  "GET /v1/folders/{name}",
  "GET /v1/folders/{name}/conflicts",
  "GET /v1/folders/{name}/compare",
  "GET /v1/folders/{name}/changes",
  "GET /v1/folders/{name}/history",
  "GET /v1/namespaces/{ns}",
  "POST /v1/members/losses",
  "POST /v1/namespaces/{ns}/losses",
  "GET /v1/health/members",
  "GET /v1/doctor",
  "GET /v1/jobs",
  "GET /v1/schedules",
  "GET /v1/usage",
] as const;
export type ReadingRoute = (typeof readingRoutes)[number];

/** These take `ifMatch`. No route that the page writes with runs a program, changes a setting or returns the root key. */
const conditionalRoutes = [
  "PUT /v1/kv/{ns}/{key}",
  "POST /v1/undo/{ns}/{key}",
  "DELETE /v1/kv/{ns}/{key}",
  "DELETE /v1/multi/{ns}/{key}",
  "DELETE /v1/record/{ns}/{key}",
  "DELETE /v1/counter/{ns}/{key}",
  "DELETE /v1/log/{ns}/{key}",
  "DELETE /v1/doc/{ns}/{key}",
  "POST /v1/doc/{ns}/{key}/merge",
  "POST /v1/members/tag",
  "POST /v1/members/remove",
  "POST /v1/files/{what}/get",
  "POST /v1/folders/{name}/resolve",
  "POST /v1/folders/{name}/restore",
  "PATCH /v1/namespaces/{ns}",
  "DELETE /v1/notices",
] as const;
export type ConditionalRoute = (typeof conditionalRoutes)[number];

/** These replace no data, and refuse by themselves if a name is taken or their subject is gone. */
const unconditionalRoutes = [
  "POST /v1/doc/{ns}/{key}/update",
  "POST /v1/invite",
  "POST /v1/invitations/revoke",
  "POST /v1/folders/{name}",
  "PUT /v1/folders/{name}",
  "PATCH /v1/folders/{name}",
  "DELETE /v1/folders/{name}",
  "POST /v1/namespaces/{ns}",
  "PUT /v1/namespaces/{ns}/copy",
] as const;
export type UnconditionalRoute = (typeof unconditionalRoutes)[number];

const allowedRoutes = new Set<string>([
  ...readingRoutes,
  ...conditionalRoutes,
  ...unconditionalRoutes,
]);

export function pageRoutes(context: FeatureContext): Route[] {
  const updates = defineRoute("GET /v1/updates", {
    summary: "Get everything that the page shows, then what changes",
    response: { as: "events", schema: Type.Unknown() },
    handle: ({ signal }) => {
      const found = watchNetwork(context, signal);
      return eventStream(found, (update) => ({ data: JSON.stringify(update) }));
    },
  });
  const allowed = routesOf(context.daemon).filter(({ name }) => allowedRoutes.has(name));
  return [updates, ...allowed.map((route) => withRefusals(context, route))];
}
