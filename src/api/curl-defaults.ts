/**
 * Lets the control socket accept what curl sends by default: `-d` is a POST that calls its body a form, and `-T` names no type. No
 * port does this, since any web page can send such requests without a CORS preflight.
 */
import { isUtf8 } from "node:buffer";
import type { IncomingHttpHeaders } from "node:http";
import type { ServerContext } from "./request.ts";
import type { Route } from "./route.ts";
import { MethodNotAllowed, type RouteMatch } from "./router.ts";

type Router = ServerContext["match"];

const textType = "text/plain";
const bytesType = "application/octet-stream";
const formType = "application/x-www-form-urlencoded";

/** Changes the outcome only for requests that would otherwise be refused. */
export function withCurlDefaults(router: Router): Router {
  return (method, target, headers = {}) => {
    if (!hasBody(headers) || mayBeBrowser(headers)) return router(method, target);
    const match = method === "POST" ? matchPost(router, target) : router(method, target);
    const { "content-type": type = "" } = headers;
    return type === "" || type === formType ? withAssumedType(match, type) : match;
  };
}

/** A forgotten body must not empty a value. Most clients then announce a length of 0, which curl does only for an empty file. */
function hasBody(headers: IncomingHttpHeaders): boolean {
  const { "content-length": length, "content-type": type, "user-agent": agent = "" } = headers;
  if (length === undefined) return headers["transfer-encoding"] !== undefined;
  return length !== "0" || type === formType || agent.startsWith("curl/");
}

/** `Origin` is refused earlier, but a proxy may drop it, and old browsers omit it from forms. */
function mayBeBrowser(headers: IncomingHttpHeaders): boolean {
  const { referer, "sec-fetch-site": site, "user-agent": agent = "" } = headers;
  return referer !== undefined || site !== undefined || agent.startsWith("Mozilla/");
}

/** A POST to a key writes it, as a PUT does. */
function matchPost(router: Router, target: string): RouteMatch {
  try {
    return router("POST", target);
  } catch (error) {
    const isKey = /^\/v1\/(?:kv|multi)\/[^/?]+\//.test(target);
    if (isKey && error instanceof MethodNotAllowed) return router("PUT", target);
    throw error;
  }
}

/** Assumes the type that the route takes. A plugin's route may take real forms, or several types with no obvious default. */
function withAssumedType(match: RouteMatch, givenType: string): RouteMatch {
  const { body } = match.route;
  if (body === undefined) return match;
  if (body.as === "json") return { ...match, assumedType: "application/json" };
  const { types } = body;
  if (types.includes(givenType)) return match;
  if (types.length === 1) return { ...match, assumedType: types[0]! };
  const takesValues = body.as === "bytes" && types.includes(textType) && types.includes(bytesType);
  if (!takesValues) return match;
  return { ...match, assumedType: bytesType, route: withTextDetection(match.route) };
}

/** Passes bytes on as text if they are UTF-8 without NUL. The header changes too, since a sharded namespace forwards it. */
function withTextDetection(route: Route): Route {
  const handle: Route["handle"] = (request) => {
    const { bytes } = request.body as { readonly bytes: Uint8Array };
    if (!isUtf8(bytes) || bytes.includes(0)) return route.handle(request);
    const headers = { ...request.headers, "content-type": textType };
    return route.handle({ ...request, headers, body: { type: textType, bytes } });
  };
  return { ...route, handle };
}
