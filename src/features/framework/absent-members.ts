/** Requests that may need an absent member have it dialled now, instead of after its back-off. */
import type { Route, RouteName } from "../../api/route.ts";
import type { FeatureContext } from "./feature.ts";

type RetryContext = Pick<FeatureContext, "clock" | "net">;

const patienceMs = 500;

/** `ping` and `sync` ask for their own retries. */
export const routesNeedingMembers: ReadonlySet<RouteName> = new Set([
  "POST /v1/files/{what}/get",
  "GET /v1/files/{what}",
  "PUT /v1/files/{what}/pin",
  "PUT /v1/folders/{name}",
  "POST /v1/jobs",
  "POST /v1/services/{name}/connections",
  "POST /v1/services/{name}/forwards",
  "GET /v1/trace/{ns}/{key}",
  "GET /v1/losses",
]);

export function withRetries(context: RetryContext, route: Route): Route {
  if (route.path.startsWith("/v1/councils/"))
    return { ...route, handle: (request) => retryIfStuck(context, () => route.handle(request)) };
  if (route.query?.properties["copies"] !== undefined) return withRetriesForCopies(context, route);
  if (!routesNeedingMembers.has(route.name)) return route;
  const handle: Route["handle"] = (request) => {
    context.net.retryAbsent();
    return route.handle(request);
  };
  return { ...route, handle };
}

function withRetriesForCopies(context: RetryContext, route: Route): Route {
  const handle: Route["handle"] = (request) => {
    const { copies } = request.query as { readonly copies?: number };
    if (copies === undefined) return route.handle(request);
    return retryIfStuck(context, () => route.handle(request));
  };
  return { ...route, handle };
}

/** Programs repeat some requests all day, so those cause dials only when they have to wait. */
async function retryIfStuck<T>(
  { clock, net }: RetryContext,
  work: () => T | Promise<T>,
): Promise<T> {
  const cancel = clock.after(patienceMs, () => net.retryAbsent());
  try {
    return await work();
  } finally {
    cancel();
  }
}
