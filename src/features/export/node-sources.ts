import { toCoterieError } from "../../core/errors.ts";
import { openNamespace, type ResolverContext } from "../namespace-resolver.ts";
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
  const privates = scopes.policies.all().map(({ id, genesis }): Source | LeftOut => {
    const namespace = `@${genesis.name}`;
    const held = scopes.get(id);
    if (held === undefined) return { namespace, reason: "not joined" };
    try {
      return open(namespace);
    } catch (error) {
      const reason = toCoterieError(error).message;
      return { namespace, reason, ...(held.access !== "none" && { failed: true }) };
    }
  });
  return [...context.state.namespaces().map(open), ...privates];
}
