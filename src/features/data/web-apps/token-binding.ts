/** Ties a token to one private namespace. Otherwise it would open any later namespace of that name, and its pages would write there. */
import type { Route } from "../../../api/route.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { parsePrivateName } from "../../../core/ids.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import { removedText } from "../../framework/namespace-errors.ts";
import { findBound, hasName, type ResolverContext } from "../../framework/namespace-resolver.ts";
import type { TokenInfo, Tokens } from "./tokens.ts";

/** Returns the id that a token without one should get. Undefined while its name stands for no single private namespace. */
export function namespaceIdFor(context: ResolverContext, token: TokenInfo): string | undefined {
  const name = parsePrivateName(token.namespace);
  if (name === undefined || name.setAside !== undefined) return undefined;
  // The namespace may have been removed before the token got its id.
  const outlived = context.node.scopes.policies
    .removed()
    .find((each) => hasName(each, name) && timestampMs(each.removal!.position) > token.createdAt);
  try {
    return (findBound(context, name) ?? outlived)?.id;
  } catch (error) {
    if (toCoterieError(error).code === "CONFLICT") return undefined;
    throw error;
  }
}

/** The handlers refuse any other namespace of the token's name, and accept the name with its full id. */
export function boundRoutes(
  context: ResolverContext & { readonly tokens: Tokens },
  token: TokenInfo,
  routes: readonly Route[],
): readonly Route[] {
  const name = parsePrivateName(token.namespace);
  if (name === undefined || name.setAside !== undefined) return routes;
  const check = (id: string): void => {
    const policy = context.node.scopes.policies.get(id);
    const current = findBound(context, name)?.id ?? id;
    if (policy?.removal === undefined && current === id) return;
    const cause = policy?.removal
      ? removedText(context, policy)
      : `${token.namespace} now names another namespace`;
    throw new CoterieError("REFUSED", `token ${token.name} no longer works: ${cause}`, {
      hint: "a new namespace needs a new token: coterie token create NAME --namespace NAMESPACE",
    });
  };
  return routes.map((route) => ({
    ...route,
    handle: async (request) => {
      const id = await context.tokens.namespaceIdOf(token.name);
      if (id !== undefined) check(id);
      const { ns } = request.params as { readonly ns?: string };
      if (ns !== `@${name.name}.${id}`) return route.handle(request);
      return route.handle({ ...request, params: { ...request.params, ns: token.namespace } });
    },
  }));
}
