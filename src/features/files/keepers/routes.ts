import { Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { parseRootKey, rootIssuer, RootKeyText } from "../../network/members/recovery.ts";
import { findMember } from "../../data/namespaces/manage.ts";
import {
  addKeeper,
  findKept,
  recoverFromKeepers,
  type RemovalContext,
  removeKeeper,
  verifyKeepers,
} from "./manage.ts";
import {
  KeeperAddition,
  KeeperList,
  KeeperRecovery,
  KeeperRemoval,
  KeeperVerification,
} from "./schema.ts";
import { listCopies } from "./views.ts";

const RecoveryRequest = Type.Object(
  { rootKey: Type.Optional(RootKeyText) },
  { title: "KeeperRecoveryRequest", additionalProperties: false },
);

const AdditionQuery = Type.Object(
  {
    historyMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 2 ** 43,
        description:
          "how long a folder's earlier versions stay; 30 days at first, and then as last set",
      }),
    ),
  },
  { additionalProperties: false },
);

const RemovalQuery = Type.Object(
  { dryRun: Type.Optional(Type.Boolean({ description: "only say what would be lost" })) },
  { additionalProperties: false },
);

export function keeperRoutes(context: RemovalContext & Pick<FeatureContext, "identity">) {
  const policyOf = (name: string): Policy => findKept(context, name);
  const response = { as: "json", schema: KeeperList } as const;
  return [
    defineRoute("GET /v1/keepers", {
      summary: "List the sealed copies of all folders and private namespaces",
      response,
      handle: () => jsonReply({ keepers: listCopies(context) }),
    }),
    defineRoute("PUT /v1/keepers/{name}/members/{member}", {
      summary: "Keep a sealed copy of a folder or private namespace on a member",
      query: AdditionQuery,
      response: { as: "json", schema: KeeperAddition },
      handle: async ({ params, query: { historyMs }, signal }) => {
        const policy = policyOf(params.name);
        await addKeeper(context, policy, params.member, { historyMs, signal });
        const added = findMember(context, params.member);
        return jsonReply({ keepers: listCopies(context, policy), added });
      },
    }),
    defineRoute("DELETE /v1/keepers/{name}/members/{member}", {
      summary: "Delete a member's sealed copy",
      query: RemovalQuery,
      response: { as: "json", schema: KeeperRemoval },
      handle: async ({ params: { name, member }, query: { dryRun = false }, signal }) =>
        jsonReply(await removeKeeper(context, policyOf(name), member, { dryRun, signal })),
    }),
    defineRoute("POST /v1/keepers/{name}/verify", {
      summary: "Read the sealed copies back, and replace what is damaged",
      response: { as: "json", schema: KeeperVerification },
      handle: async ({ params, signal }) =>
        jsonReply(await verifyKeepers(context, policyOf(params.name), signal)),
    }),
    defineRoute("POST /v1/keepers/{name}/recover", {
      summary: "Take what the keepers have, even from a former writer, and seal it again",
      body: { as: "json", schema: RecoveryRequest },
      response: { as: "json", schema: KeeperRecovery },
      handle: async ({
        params,
        body: {
          value: { rootKey },
        },
        signal,
      }) => {
        const grant = context.admission.roster.proofOf(context.identity.publicKey);
        if (rootKey !== undefined) rootIssuer(grant, rootKey);
        const seeds = rootKey === undefined ? [] : [parseRootKey(rootKey).seed];
        return jsonReply(await recoverFromKeepers(context, policyOf(params.name), seeds, signal));
      },
    }),
  ];
}
