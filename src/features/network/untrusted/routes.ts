import { Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { CoterieError } from "../../../core/errors.ts";
import { leftoversOf, releaseLeftovers } from "../../../reconciliation/directory/leftovers.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { Handovers } from "./handovers.ts";

const ErasedLeftovers = Type.Object(
  {
    entries: Type.Integer({ description: "values and deletions" }),
    isRestarting: Type.Boolean({ description: "otherwise the next start erases them" }),
  },
  { title: "ErasedLeftovers" },
);

export function leftoverRoutes({ state, store }: FeatureContext, handovers: Handovers) {
  return [
    defineRoute("DELETE /v1/network/leftovers", {
      summary: "Erase the user data that this untrusted member got from members on 0.8.0",
      query: Type.Object(
        { dryRun: Type.Optional(Type.Boolean({ description: "only count it" })) },
        { additionalProperties: false },
      ),
      response: { as: "json", schema: ErasedLeftovers },
      handle: async ({ query: { dryRun } }) => {
        if (!state.isUntrusted) {
          throw new CoterieError("REFUSED", "this node is a trusted member, and keeps its data", {
            hint: "run this on the member that `coterie status` names",
          });
        }
        const { digest, entries } = leftoversOf(store);
        if (dryRun || entries === 0) return jsonReply({ entries, isRestarting: false });
        await releaseLeftovers(store, digest);
        return jsonReply({ entries, isRestarting: handovers.eraseIfReleased() });
      },
    }),
  ];
}
