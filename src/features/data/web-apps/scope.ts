/**
 * Which requests a token allows. Routes are allowed by name, and checked with the parameters that their handlers get, so there is
 * no second reading of a path that could differ from the first.
 */
import type { ApiRequest, Route } from "../../../api/route.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { TokenInfo } from "./tokens.ts";

/** It reveals no keys, so a token with a prefix may use it too. */
const bindingRoute = "GET /v1/binding/{ns}";
const readingRoutes = [
  bindingRoute,
  "GET /v1/snapshot/{ns}",
  "GET /v1/watch/{ns}",
  "GET /v1/kv/{ns}",
  "GET /v1/kv/{ns}/{key}",
  "GET /v1/multi/{ns}",
  "GET /v1/multi/{ns}/{key}",
  "GET /v1/record/{ns}",
  "GET /v1/record/{ns}/{key}",
  "GET /v1/counter/{ns}",
  "GET /v1/counter/{ns}/{key}",
  "GET /v1/set/{ns}",
  "GET /v1/set/{ns}/{key}",
  "GET /v1/set/{ns}/{key}/{element}",
  "GET /v1/log/{ns}",
  "GET /v1/log/{ns}/{key}",
  "GET /v1/log/{ns}/{key}/follow",
  "GET /v1/log/{ns}/{key}/watch",
  "GET /v1/room/{ns}/{key}",
  "GET /v1/doc/{ns}",
  "GET /v1/doc/{ns}/{key}",
  "GET /v1/doc/{ns}/{key}/state",
  "GET /v1/doc/{ns}/{key}/follow",
];
const writingRoutes = [
  "POST /v1/kv/{ns}",
  "PUT /v1/kv/{ns}/{key}",
  "DELETE /v1/kv/{ns}/{key}",
  "PUT /v1/multi/{ns}/{key}",
  "DELETE /v1/multi/{ns}/{key}",
  "PATCH /v1/record/{ns}/{key}",
  "DELETE /v1/record/{ns}/{key}",
  "POST /v1/counter/{ns}/{key}",
  "DELETE /v1/counter/{ns}/{key}",
  "POST /v1/set/{ns}/{key}",
  "POST /v1/log/{ns}/{key}",
  "DELETE /v1/log/{ns}/{key}",
  "PUT /v1/room/{ns}/{key}",
  "POST /v1/doc/{ns}/{key}/edit",
  "POST /v1/doc/{ns}/{key}/merge",
  "POST /v1/doc/{ns}/{key}/update",
  "DELETE /v1/doc/{ns}/{key}",
];

type Scope = Pick<TokenInfo, "namespace" | "prefix" | "readOnly">;

/** The routes that a token may use, with handlers that refuse other namespaces and keys. */
export function routesInScope(routes: readonly Route[], scope: Scope): Route[] {
  const names = new Set(scope.readOnly ? readingRoutes : [...readingRoutes, ...writingRoutes]);
  return routes
    .filter((route) => names.has(route.name) && (scope.prefix === "" || namesItsKeys(route)))
    .map((route) => ({
      ...route,
      handle: (request) => route.handle(requestInScope(request, scope)),
    }));
}

/** False for a route with keys in its body. */
function namesItsKeys({ name, path, query }: Route): boolean {
  return (
    name === bindingRoute || path.includes("{key}") || query?.properties["prefix"] !== undefined
  );
}

type AnyRequest = ApiRequest<string, unknown, unknown>;

/** Throws `REFUSED`. Lists and watches are narrowed to the token's prefix. */
function requestInScope(request: AnyRequest, { namespace, prefix }: Scope): AnyRequest {
  const { ns, key } = request.params as { readonly ns?: string; readonly key?: string };
  if (ns !== namespace) {
    throw new CoterieError("REFUSED", `this token is for namespace ${namespace} only`);
  }
  if (prefix === "") return request;
  const query = request.query as { readonly prefix?: string };
  const asked = key ?? query.prefix ?? prefix;
  if (!asked.startsWith(prefix)) {
    throw new CoterieError("REFUSED", `this token is for keys that begin with ${prefix}`);
  }
  return key === undefined ? { ...request, query: { ...query, prefix: asked } } : request;
}
