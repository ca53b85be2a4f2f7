/**
 * Takes a data directory out of its network. The files of the node move to a folder of their own in `left/`, which is a
 * complete data directory: a daemon that is started in it continues the old node. Only the settings and the passphrase also
 * stay.
 *
 * The files move to `leaving/` first, `network.json` before all others, and that folder is renamed at the end. A directory
 * without `network.json` is not a node, so after an interruption nothing takes the rest for a part of another network, and
 * the next command that creates a node completes the move.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { copyFile, mkdir } from "node:fs/promises";
import { basename, join } from "node:path";
import type { NetworkKeys, PeerId } from "../core/ports.ts";
import type { DataDirPaths } from "../host/data-dir/data-dir.ts";
import { fileError } from "../host/files.ts";
import { readIdentity } from "../host/data-dir/node-files.ts";
import { systemClock } from "../host/system.ts";
import { otherSchemaOf } from "../migrations/index.ts";
import { migrateSchema4 } from "../migrations/schema-4.ts";
import type { State } from "../state/state.ts";
import { openState } from "./open-state.ts";
import { syncFolder } from "../host/platform/files/flush.ts";
import { rename } from "../host/platform/files/rename.ts";

/** All files that belong to one node of one network, in the order in which they move. */
export function nodeFiles(paths: DataDirPaths): string[] {
  const { network, joining: _joining, hyperdht: _hyperdht, ...rest } = paths;
  const { root, config, configLock, passphrase, restoring, lock, lockPid, left, leaving } = rest;
  const others = [root, config, configLock, passphrase, restoring, lock, lockPid, left, leaving];
  return [network, ...Object.values(rest).filter((path) => !others.includes(path))];
}

/** True if files of a network are left of which this directory is no node any more. */
export function hasRemains(paths: DataDirPaths): boolean {
  if (existsSync(paths.network)) return false;
  return existsSync(paths.leaving) || existsSync(paths.store);
}

/** The name of the next folder in `left/`. */
export function leftFolderName(): string {
  return new Date(systemClock.wallMs()).toISOString().replaceAll(":", "-");
}

/** Moves the node's files, and returns their new folder. The caller holds the lock. */
export async function moveNode(paths: DataDirPaths, name = leftFolderName()): Promise<string> {
  const { root, leaving, left } = paths;
  const folder = join(left, name);
  try {
    await mkdir(leaving, { recursive: true, mode: 0o700 });
    await mkdir(left, { recursive: true, mode: 0o700 });
    for (const path of [paths.config, paths.passphrase]) {
      if (existsSync(path)) await copyFile(path, join(leaving, basename(path)));
    }
    for (const path of nodeFiles(paths)) {
      if (existsSync(path)) await rename(path, join(leaving, basename(path)));
    }
    await syncFolder(leaving);
    await rename(leaving, folder);
    await syncFolder(left);
    await syncFolder(root);
    return folder;
  } catch (error) {
    throw fileError("move the node to", folder, error);
  }
}

/** More than a daemon writes about itself. */
const ownEntriesMax = 16;

/**
 * True if nobody would miss the network: it was created here, no other member has ever joined, and there are no keys, files, services,
 * hooks, schedules, tokens or private namespaces, not even deleted ones, and nothing was lent. A node that joined by a ticket is never unused.
 * `running` is the state of the node if it runs in this process.
 */
export async function isUnused(
  paths: DataDirPaths,
  network: NetworkKeys,
  running?: State,
): Promise<boolean> {
  if (!existsSync(paths.rootKey)) return false;
  const { hooks, lending, schedules, scopes, services, tokens } = paths;
  if ([hooks, lending, schedules, scopes, services, tokens].some(existsSync)) return false;
  if (!existsSync(paths.store)) return true;
  if (existsSync(paths.blocks)) {
    const packs = readdirSync(paths.blocks).map((name) => statSync(join(paths.blocks, name)));
    if (packs.some(({ size }) => size > 0)) return false;
  }
  const identity = await readIdentity(paths);
  if (identity === undefined) return false;
  if (running !== undefined) return hasOnlyOwnEntries(running, identity.peer);
  if (otherSchemaOf(paths) === 4) await migrateSchema4(paths, () => undefined);
  const { store, state } = openState({ paths, identity, network });
  await using _ = store;
  return hasOnlyOwnEntries(state, identity.peer);
}

function hasOnlyOwnEntries(state: State, self: PeerId): boolean {
  if (state.openNamespace !== undefined) return false;
  const own = `members/${self}`;
  const { changes, isLast } = state.feedPage(0n, { limit: ownEntriesMax });
  return (
    isLast &&
    changes.length < ownEntriesMax &&
    changes.filter(({ keyRef }) => keyRef.namespace === "roster").length <= 1 &&
    changes.every(({ keyRef: { namespace, key } }) => {
      if (namespace === "roster") return true;
      return namespace === "sys" && (key === own || key.startsWith(`${own}/`));
    })
  );
}
