/**
 * Finds what a data directory still has of a trusted member. Its store holds the data in clear text, and its identity can read all that is
 * written later, so an untrusted member beside either is untrusted in name only.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { equals } from "uint8arrays/equals";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import type { NetworkRecord } from "../../../core/network-file.ts";
import type { Ticket } from "../../../core/ticket.ts";
import { isUntrustedInvitation } from "../../../core/untrusted-ticket.ts";
import { dataDirPaths, type DataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { readIdentity, readNetwork } from "../../../host/data-dir/node-files.ts";
import { ifPresent } from "../../../host/files.ts";
import { decodeGrant } from "../../../trust/statement.ts";
import { hasUntrustedTag } from "../../../trust/untrusted.ts";

/** `peer` is undefined if the key is unreadable. */
export type Remains = { readonly directory: string; readonly peer: string | undefined };

/** An admin may have admitted a node that has no grant yet, so its ticket decides. */
function isUntrusted({ keys, grant, invitation }: NetworkRecord): boolean {
  if (grant !== undefined) return hasUntrustedTag(decodeGrant(grant, keys.id).tags);
  return invitation !== undefined && isUntrustedInvitation(invitation);
}

/** Files that do not say which network they are of count too. */
async function remainsIn(directory: string, network: Uint8Array): Promise<Remains[]> {
  const paths = dataDirPaths(directory);
  if (![paths.identity, paths.store].some(existsSync)) return [];
  const record = await readNetwork(paths).catch(() => undefined);
  if (record !== undefined && (!equals(record.keys.id, network) || isUntrusted(record))) return [];
  return [{ directory, peer: (await readIdentity(paths).catch(() => undefined))?.peer }];
}

/** Those of the nodes that this data directory has left. */
export async function leftRemains(paths: DataDirPaths, network: Uint8Array): Promise<Remains[]> {
  const left = ifPresent(() => readdirSync(paths.left), []).map((name) => join(paths.left, name));
  const found = [paths.leaving, ...left].map((directory) => remainsIn(directory, network));
  return (await Promise.all(found)).flat();
}

/** The quotes keep this node's data directory out of a command for another machine. */
export const removalOf = ({ peer = "MEMBER" }: Remains): string =>
  `on an admin's machine, run "coterie members remove ${peer}"`;

/** Throws `CONFLICT` for an untrusted ticket that would not make an untrusted machine. */
export async function refuseTrustedRemains(paths: DataDirPaths, ticket: Ticket): Promise<void> {
  if (!isUntrustedInvitation(ticket.invitation)) return;
  const { id } = ticket.network;
  const [own] = await remainsIn(paths.root, id);
  const remains = own ?? (await leftRemains(paths, id))[0];
  if (remains === undefined) return;
  const where = quotePath(remains.directory);
  const deletion = !own
    ? `delete ${where}`
    : existsSync(paths.network)
      ? "here, run: coterie down; coterie leave; delete the directory that the latter names"
      : `delete ${quotePath(paths.identity)}`;
  throw new CoterieError(
    "CONFLICT",
    `this ticket is for an untrusted member, but ${where} has a trusted member's key or data`,
    { hint: `save what only that member has; ${removalOf(remains)}; ${deletion}; then join again` },
  );
}
