/**
 * What an untrusted member (trust/untrusted.ts) may write to the public state: statements and fork proofs, which prove themselves,
 * and its own member records. Readers of those records ignore its services and its space for shares.
 */
import { rosterNamespace } from "./format/statements.ts";

/** The `reason` of an `IngestResult` with refused entries of an untrusted member. */
export const untrustedReason = "by an untrusted member";

/** A genesis would make it the manager of a private namespace. Without one, its rules and settings have no effect. */
const genesisKey = /^members\/[^/]+\/scopes\/[^/]+\/genesis$/;

/** `verifyBundle` has already confined each author to its own records in `sys`. */
export function mayUntrustedWrite(namespace: string, key: string): boolean {
  return namespace === rosterNamespace || (namespace === "sys" && !genesisKey.test(key));
}
