/** Tells clients that keep a copy of some data which private namespace a name stands for, since a name can be reused. */
import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import {
  findBound,
  findHeld,
  hasName,
  privateName,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";

export const NamespaceBinding = Type.Object(
  {
    id: Type.String({ description: "requests for `@NAME.ID` never reach a successor" }),
    removed: Type.Array(Type.String(), { description: "ids of removed namespaces of this name" }),
  },
  { title: "NamespaceBinding" },
);
export type NamespaceBinding = Static<typeof NamespaceBinding>;

export function bindingRoutes(context: ResolverContext) {
  return [
    defineRoute("GET /v1/binding/{ns}", {
      summary: "Get the id of the private namespace that a name stands for on this node",
      response: { as: "json", schema: NamespaceBinding },
      handle: ({ params }) => {
        const name = privateName(params.ns);
        const { id } = findBound(context, name) ?? findHeld(context, name).policy;
        const removed = context.node.scopes.policies
          .removed()
          .filter((policy) => policy.id !== id && hasName(policy, name));
        return jsonReply({ id, removed: removed.map((policy) => policy.id) });
      },
    }),
  ];
}
