/** Which actions the daemon would accept from this node, so that the page offers no others. See `requireIssuer` for the rule of ranks. */
import type { PrivateNamespaceSummary } from "../../../../api/schema.ts";
import { parsePrivateName, systemNamespaces } from "../../../../core/ids.ts";
import type { JoinedFolder } from "../../../files/folders/schema.ts";
import type { MemberView, NodeView } from "../messages.ts";

type Rank = MemberView["rank"];

/** A machine that is not admitted counts as a plain member. */
const levelOf = (rank: Rank): number => (rank === "owner" ? 2 : rank === "admin" ? 1 : 0);

/** A node can invite, tag and remove only ranks below its own, so it cannot tag itself. */
export function outranks(own: Rank, other: Rank): boolean {
  return levelOf(own) > levelOf(other);
}

/** An admin can revoke another admin's invitation, but not an owner's. */
export function mayRevoke(own: Rank, inviter: Rank): boolean {
  return outranks(own, "member") && !outranks(inviter, own);
}

/** `privates` are the private namespaces. One that was set aside is read-only, and of namesakes, the one with a copy here is meant. */
export function mayWriteTo(
  namespace: string,
  node: Pick<NodeView, "mayWrite">,
  privates: readonly Pick<PrivateNamespaceSummary, "id" | "name" | "access" | "copy">[],
): boolean {
  const parsed = parsePrivateName(namespace);
  if (parsed === undefined) return node.mayWrite && !systemNamespaces.includes(namespace);
  const named = privates.filter(
    ({ id, name }) => name === `@${parsed.name}` && id.startsWith(parsed.idStart ?? ""),
  );
  const meant = named.find(({ copy }) => copy !== null) ?? named[0];
  return parsed.setAside === undefined && meant?.access === "write";
}

/** Restoring a version and resolving a conflict are edits, which only a running folder of a writer sends. */
export function mayEdit({ sends, state }: Pick<JoinedFolder, "sends" | "state">): boolean {
  return sends && state !== "paused" && state !== "stopped";
}
