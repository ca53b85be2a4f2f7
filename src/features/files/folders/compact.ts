/**
 * Frees the quota that deleted paths take. A folder's deletion has a body, by which an old copy of the file is recognized, and so it is
 * kept like a value. Compacting replaces it by a plain deletion, which is collected like any other.
 */
import { type Static, Type } from "typebox";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { scopeNamespace } from "../../../private-namespaces/genesis.ts";
import type { Replication } from "../../../state/writes/local-writes.ts";
import type { State } from "../../../state/state.ts";
import { checkManager, legacyHoldersText, refusal } from "../../framework/namespace-errors.ts";
import type { ResolverContext } from "../../framework/namespace-resolver.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import { isPathKey, plainDeletion, versionOf } from "./store/versions.ts";

export const Compacted = Type.Object(
  {
    paths: Type.Integer({ description: "deleted paths that no longer count as values" }),
    bytes: Type.Integer({ description: "what the folder's values take now" }),
    quotaBytes: Type.Integer(),
  },
  { title: "FolderCompacted" },
);

/** Throws `REFUSED` unless this node is a manager that may write, and `CONFLICT` while a holder could not collect the result. */
export async function compactFolder(
  context: ResolverContext,
  folder: Folder,
  signal: AbortSignal,
): Promise<Static<typeof Compacted>> {
  const { held, policy, obstacle } = folder;
  if (obstacle !== undefined || held === undefined || policy === undefined) throw obstacle!;
  checkManager(context, policy);
  if (held.access !== "write") throw refusal(context, policy, "write");
  const legacy = legacyHoldersText(context, policy);
  if (legacy !== undefined) {
    throw new CoterieError("CONFLICT", `${folder.name} cannot be compacted: ${legacy.message}`, {
      hint: legacy.hint,
    });
  }
  const copy = held.serve();
  const paths = await compactDeletions(copy, createYielder(context.clock), signal);
  return { paths, bytes: copy.state.quota.usage().values, quotaBytes: policy.quotaBytes };
}

/** Resolves with the number of paths that it has compacted. It can be interrupted and repeated. */
export async function compactDeletions(
  { state, node }: { readonly state: State; readonly node: Pick<Replication, "write"> },
  breathe: () => Promise<void>,
  signal?: AbortSignal,
): Promise<number> {
  const last = state.revision();
  let paths = 0;
  for (let after = 0n; after < last; await breathe()) {
    signal?.throwIfAborted();
    const changes = state.changesAfter(after, folderLimits.batchPaths);
    after = changes.at(-1)?.revision ?? last;
    const deleted = changes
      .filter((change) => isPathKey(change.keyRef) && versionOf(change).content.kind === "deleted")
      .map(({ keyRef }) => keyRef.key);
    const writes = [...new Set(deleted)].flatMap(
      (path) => plainDeletion(state, path, () => paths++) ?? [],
    );
    await node.write(scopeNamespace, writes, signal);
  }
  return paths;
}
