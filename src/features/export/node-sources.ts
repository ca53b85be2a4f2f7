import { toCoterieError } from "../../core/errors.ts";
import {
  answersHere,
  findBound,
  openNamespace,
  type ResolverContext,
} from "../namespace-resolver.ts";
import type { DocumentTexts } from "./document-texts.ts";
import type { Source } from "./exporter.ts";
import type { LeftOut } from "./format.ts";
import type { Selection } from "./selection.ts";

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
  const { scopes } = context.node;
  const privates = scopes.policies.all().map((policy): Source | LeftOut => {
    const { id, genesis, sharding } = policy;
    const namespace = `@${genesis.name}`;
    const held = scopes.get(id);
    const isBound = findBound(context, { name: genesis.name, idStart: id }) !== undefined;
    if (!isBound) return { namespace, reason: "not joined" };
    if (held === undefined || (sharding && !answersHere(context, policy))) {
      return { namespace, reason: "other members keep it; export it on one of them" };
    }
    try {
      return open(sharding ? `${namespace}.${id}` : namespace);
    } catch (error) {
      const reason = toCoterieError(error).message;
      return { namespace, reason, ...(held.access !== "none" && { failed: true }) };
    }
  });
  return [...context.state.namespaces().map(open), ...privates];
}
