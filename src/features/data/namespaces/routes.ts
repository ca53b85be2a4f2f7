import { Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { MatchQuery, requireMatch } from "../../../api/precondition.ts";
import { defineRoute, type Reply } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { findBound, findHeld, privateName } from "../../framework/namespace-resolver.ts";
import { accessLosses } from "../../safety/losses/access-losses.ts";
import { Losses, NotedLosses } from "../../safety/losses/loss-schema.ts";
import { purgeReplaced } from "../documents/replaced-texts.ts";
import {
  changePolicy,
  createNamespace,
  findPolicy,
  joinNamespace,
  policyWrites,
  purgeNamespace,
  recoverNamespace,
} from "./manage.ts";
import { drainingOf } from "./placement-views.ts";
import { purgeLosses } from "./purge-losses.ts";
import { removeNamespace } from "./remove.ts";
import { purgeSeals, sealLoss, sealsToPurge } from "./removed-seals.ts";
import {
  Draining,
  NamespaceRemoval,
  NamespaceUndo,
  PolicyChange,
  PrivateNamespace,
  PrivateNamespaceList,
  UndoRequest,
} from "./schema.ts";
import { undoRemoval } from "./undo.ts";
import { detailsOf, listNamespaces, listRemoved, rulesEtag } from "./views.ts";

const Recovery = Type.Object(
  { member: Type.String({ description: "name or peer id of a holder" }) },
  { title: "NamespaceRecovery", additionalProperties: false },
);
const JoinQuery = Type.Object(
  {
    keep: Type.Optional(
      Type.Boolean({ description: "keep a copy of a sharded one, chosen or not" }),
    ),
  },
  { additionalProperties: false },
);
const Drain = Type.Object(
  { draining: Type.Boolean() },
  { title: "Drain", additionalProperties: false },
);
const PurgeQuery = Type.Object(
  {
    force: Type.Optional(
      Type.Boolean({ description: "delete it even if no writer has the same data" }),
    ),
  },
  { additionalProperties: false },
);
const RemoveQuery = Type.Object(
  { dryRun: Type.Optional(Type.Boolean({ description: "only say what would be lost" })) },
  { additionalProperties: false },
);

export function namespaceRoutes(context: FeatureContext) {
  const { scopes } = context.node;
  /** Two restores at once would both append the items that a log lacks. */
  const undos = new Semaphore(1);
  /** A change of rules shows only once it is committed, so the next one checks its `ifMatch` after that. */
  const changes = new Semaphore(1);
  const response = { as: "json", schema: PrivateNamespace } as const;
  /** Does something with a namespace, and answers with what it is then. */
  const after = async (
    ns: string,
    act?: (policy: Policy) => Promise<Losses | void>,
  ): Promise<Reply> => {
    const policy = findPolicy(context, privateName(ns));
    const added = await act?.(policy);
    return jsonReply({ ...detailsOf(context, scopes.policies.get(policy.id) ?? policy), ...added });
  };
  const check = async (
    policy: Policy,
    change: PolicyChange,
    isPreview = false,
  ): Promise<Losses> => ({
    losses: await accessLosses(
      context,
      { writes: policyWrites(context, policy, change) },
      { isPreview },
    ),
  });
  return [
    defineRoute("GET /v1/namespaces", {
      summary: "List the private namespaces of the network",
      response: { as: "json", schema: PrivateNamespaceList },
      handle: () => {
        const [namespaces, removed] = [listNamespaces(context), listRemoved(context)];
        return jsonReply({ namespaces, ...(removed.length > 0 && { removed }) });
      },
    }),
    defineRoute("GET /v1/namespaces/{ns}", {
      summary: "Get a private namespace: who has access, and who holds a copy",
      response,
      handle: ({ params }) => after(params.ns),
    }),
    defineRoute("POST /v1/namespaces/{ns}", {
      summary: "Create a private namespace, with this node as a writer",
      body: { as: "json", schema: PolicyChange },
      response,
      handle: async ({ params, body }) => {
        const policy = await createNamespace(context, privateName(params.ns), body.value);
        return jsonReply(detailsOf(context, policy));
      },
    }),
    defineRoute("PATCH /v1/namespaces/{ns}", {
      summary: "Change who may read and write a private namespace, or its quota",
      query: MatchQuery,
      body: { as: "json", schema: PolicyChange },
      response,
      handle: ({ params, query, body, signal }) =>
        after(params.ns, async (policy) => {
          const { none, read } = body.value;
          const losses = (none ?? read) && (await check(policy, body.value));
          await changes.run(() => {
            const current = scopes.policies.get(policy.id) ?? policy;
            requireMatch(`the access to ${params.ns}`, query.ifMatch, () => rulesEtag(current));
            return changePolicy(context, current, body.value);
          }, signal);
          return losses;
        }),
    }),
    defineRoute("DELETE /v1/namespaces/{ns}", {
      summary: "Remove a private namespace and its data from all members",
      query: RemoveQuery,
      response: { as: "json", schema: NamespaceRemoval },
      handle: async ({ params, query: { dryRun = false }, signal }) =>
        jsonReply(await removeNamespace(context, privateName(params.ns), { dryRun, signal })),
    }),
    defineRoute("POST /v1/namespaces/{ns}/undo", {
      summary: "Bring back a removed namespace from this node's copy, or from its keepers",
      body: { as: "json", schema: UndoRequest },
      response: { as: "json", schema: NamespaceUndo },
      handle: async ({ params, body, signal }) => {
        const undo = () => undoRemoval(context, privateName(params.ns), body.value, signal);
        return jsonReply(await undos.run(undo, signal));
      },
    }),
    defineRoute("POST /v1/namespaces/{ns}/losses", {
      summary: "List what would be lost by changing who may read and write a private namespace",
      body: { as: "json", schema: PolicyChange },
      response: { as: "json", schema: Losses },
      handle: async ({ params, body }) =>
        jsonReply(await check(findPolicy(context, privateName(params.ns)), body.value, true)),
    }),
    defineRoute("GET /v1/namespaces/{ns}/losses", {
      summary: "List what would be lost by deleting this node's copy of a private namespace",
      query: PurgeQuery,
      response: { as: "json", schema: NotedLosses },
      handle: async ({ params, query: { force = false }, signal }) => {
        const name = privateName(params.ns);
        const seals = sealsToPurge(context, name);
        if (seals) return jsonReply({ losses: force ? [sealLoss(context, seals)] : [] });
        return jsonReply(await purgeLosses(context, name, { force, signal }));
      },
    }),
    defineRoute("PUT /v1/namespaces/{ns}/copy", {
      summary: "Join a private namespace; waits up to 10 s for this node's copy to sync",
      query: JoinQuery,
      response,
      handle: ({ params, query, signal }) =>
        after(params.ns, (policy) => joinNamespace(context, policy, signal, query.keep)),
    }),
    defineRoute("DELETE /v1/namespaces/{ns}/copy", {
      summary: "Delete this node's copy of a private namespace",
      query: PurgeQuery,
      response: { as: "json", schema: Ok },
      handle: async ({ params, query: { force = false }, signal }) => {
        const name = privateName(params.ns);
        const seals = sealsToPurge(context, name);
        const { id } = seals?.policy ?? findBound(context, name) ?? findHeld(context, name).policy;
        if (seals) await purgeSeals(context, name, seals, { force, signal });
        else await purgeNamespace(context, name, { force, signal });
        // They may be last copies, and they belong to the namespace, not to a store that was set aside.
        if (force && !scopes.hasCopy(id)) await purgeReplaced(context.paths.root, id);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("GET /v1/placement", {
      summary: "List the sharded namespaces that this node keeps, and what stops them from moving",
      response: { as: "json", schema: Draining },
      handle: () => jsonReply(drainingOf(context)),
    }),
    defineRoute("PATCH /v1/placement", {
      summary:
        "Move this node's copies of sharded namespaces to other members, or take copies again",
      body: { as: "json", schema: Drain },
      response: { as: "json", schema: Draining },
      handle: async ({ body }) => {
        await scopes.placer.setDraining(body.value.draining);
        return jsonReply(drainingOf(context));
      },
    }),
    defineRoute("POST /v1/namespaces/{ns}/recover", {
      summary: "Make a holder a writer and declare its copy complete, when no such writer is left",
      body: { as: "json", schema: Recovery },
      response,
      handle: ({ params, body }) =>
        after(params.ns, (policy) => recoverNamespace(context, policy, body.value.member)),
    }),
  ];
}
