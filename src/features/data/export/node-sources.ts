import { toCoterieError } from "../../../core/errors.ts";
import { nameWithId } from "../../../private-namespaces/genesis.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { sealedCure } from "../../framework/namespace-errors.ts";
import {
  answersHere,
  frozenNames,
  isBound,
  openNamespace,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";
import type { DocumentTexts } from "./document-texts.ts";
import type { Source } from "./exporter.ts";
import type { LeftOut } from "./format.ts";
import type { Selection } from "./selection.ts";

function whyUnbound(context: ResolverContext, policy: Policy): string {
  if (policy.keepers().includes(context.node.scopes.self))
    return "this node has only a sealed copy, which it cannot read";
  const cure = policy.holders().length === 0 && sealedCure(context, policy);
  return cure ? `no member has a readable copy; ${cure}` : "not joined";
}

/** The selected namespaces of a running node. Throws like `openNamespace` for one that was asked for by name. */
export function nodeSources(
  context: ResolverContext,
  texts: DocumentTexts,
  { namespaces }: Selection,
): (Source | LeftOut)[] {
  const open = (ns: string): Source => {
    return { ...openNamespace(context, { ns }), readDocument: (key) => texts.read(ns, key) };
  };
  if (namespaces !== undefined) return namespaces.map(open);
  context.state.author.closeBatch(); // the open batch may hold a namespace's first keys
  const { scopes } = context.node;
  const bound = scopes.policies.all().filter((policy) => isBound(context, policy));
  const privates = scopes.policies.all().map((policy): Source | LeftOut => {
    const { id, genesis, sharding } = policy;
    // under one name, an import would mix their data
    const hasTwin = bound.some(
      (other) => other.id !== id && other.genesis.name === genesis.name && scopes.get(other.id),
    );
    const namespace = hasTwin ? nameWithId(genesis.name, id) : `@${genesis.name}`;
    const held = scopes.get(id);
    if (!bound.includes(policy)) return { namespace, reason: whyUnbound(context, policy) };
    const unreadable = scopes.readError(id);
    if (unreadable) return { namespace, reason: unreadable.message, failed: true };
    if (
      held === undefined ||
      (sharding && held.access !== "none" && !answersHere(context, policy, "read"))
    ) {
      return { namespace, reason: "other members keep it; export it on one of them" };
    }
    held.mayBeInBackup = true;
    try {
      return { ...open(`@${genesis.name}.${id}`), shownAs: namespace };
    } catch (error) {
      const reason = toCoterieError(error).message;
      return { namespace, reason, ...(held.access !== "none" && { failed: true }) };
    }
  });
  const removed = scopes.policies.removed().flatMap((policy): LeftOut[] => {
    const held = scopes.isRetained(policy.id) ? undefined : scopes.get(policy.id);
    const reason = "its namespace was removed; export this copy with --namespace";
    return held ? frozenNames(held, policy).map((namespace) => ({ namespace, reason })) : [];
  });
  return [...context.state.namespaces().map(open), ...privates, ...removed];
}
