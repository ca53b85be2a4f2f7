/**
 * The *directory* is the part of the public state that an untrusted member needs. A key that is not named here stays among the trusted
 * members. Design: docs/internals/untrusted-members.md.
 */
import { rosterNamespace } from "../../state/format/statements.ts";

/** Each is a shard of its own. */
export const directoryNamespaces: readonly string[] = [rosterNamespace, "sys"];

/** Fork proofs, and of each member its metadata, join requests, policies, retired writer ids and free space. */
const sysKeys = /^(?:forks\/|members\/[^/]+(?:$|\/(?:requests\/|scopes\/|closed\/|files$)))/;

export function isDirectoryKey(namespace: string, key: string): boolean {
  return namespace === rosterNamespace || (namespace === "sys" && sysKeys.test(key));
}
