/**
 * The requests that an untrusted or removed node refuses before they do any work. This only gives its user the reason: the other members
 * enforce the limits. Writes of keys and events are refused where they are made.
 */
import type { Route, RouteName } from "../../api/route.ts";
import { removedError } from "../../trust/removed.ts";
import { untrustedError } from "../../trust/untrusted.ts";
import type { FeatureContext } from "./feature.ts";

/** These offer something to other members. */
const offers: Readonly<Record<RouteName, string>> = {
  "POST /v1/shares": "change shares",
  "PUT /v1/shares": "change shares",
  "DELETE /v1/shares/{name}": "change shares",
  "POST /v1/namespaces/{ns}": "create a namespace",
  "POST /v1/namespaces/{ns}/undo": "restore a namespace",
  "POST /v1/folders/{name}": "create a folder",
  "PUT /v1/services/{name}/exposure": "provide a service",
  "PUT /v1/room/{ns}/{key}": "announce its presence",
};

const untrustedActions: Readonly<Record<RouteName, string>> = {
  ...offers,
  "PUT /v1/files/{what}/pin": "keep copies of shares",
  "GET /v1/shares": "read shares",
  "GET /v1/shares/{name}": "read shares",
  "GET /v1/files/{what}": "read shares",
  "GET /v1/files/{what}/car": "read shares",
  "GET /v1/files/{what}/entries": "read shares",
  "POST /v1/files/{what}/get": "read shares",
  "GET /v1/events/{topic}": "receive events",
  "POST /v1/questions/{topic}": "ask questions",
  "GET /v1/questions/{topic}": "answer questions",
  "GET /v1/health/members": "ask other members for their health",
  "POST /v1/jobs": "submit jobs",
  "PUT /v1/lending": "run jobs",
  "PUT /v1/schedules/{name}": "run schedules",
  "POST /v1/network/recover": "become an owner",
};

export function withRefusals({ state }: Pick<FeatureContext, "state">, route: Route): Route {
  const isOfCouncil = route.path.startsWith("/v1/councils/");
  const action = isOfCouncil ? "use councils" : untrustedActions[route.name];
  if (action === undefined) return route;
  const handle: Route["handle"] = (request) => {
    if (state.isRemoved && route.name in offers) throw removedError(action);
    if (state.isUntrusted) throw untrustedError(action);
    return route.handle(request);
  };
  return { ...route, handle };
}
