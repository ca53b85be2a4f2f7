/**
 * Replaces the node of a data directory with the one in its folder `joining/`.
 *
 * `joining/joined.json` announces the replacement. The old node then leaves, `network.json` first, and the new one moves in,
 * `network.json` last. So after an interruption, a directory with `network.json` is a whole node, and one without is completed.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { CoterieError } from "../core/errors.ts";
import { invariant } from "../core/invariant.ts";
import { parseObject } from "../core/network-file.ts";
import type { PreviousNetwork } from "../features/framework/join-schema.ts";
import { dataDirPaths, type DataDirPaths } from "../host/data-dir/data-dir.ts";
import { checkIntact, writeCheckedFile } from "../host/data-dir/file-checksums.ts";
import { fileError, readTextFile } from "../host/files.ts";
import { syncFolder } from "../host/platform/files/flush.ts";
import { rename } from "../host/platform/files/rename.ts";
import { leftFolderName, moveNode, nodeFiles } from "./leave.ts";

/** Reads `joined.json`, which names the folder in `left/` without its path, since a data directory can move. */
export async function readPrevious(
  paths: DataDirPaths,
  file = paths.joined,
): Promise<PreviousNetwork | undefined> {
  checkIntact(file, "BAD_DATA_DIR", "remove it");
  const text = await readTextFile(file, { code: "BAD_DATA_DIR" });
  if (text === undefined) return undefined;
  try {
    const { left, ...rest } = parseObject(text) as PreviousNetwork;
    return { ...rest, left: { name: left.name, keptIn: join(paths.left, left.keptIn) } };
  } catch (cause) {
    throw new CoterieError("BAD_DATA_DIR", `${file}: is damaged`, { hint: "remove it", cause });
  }
}

export function writePrevious(file: string, { left, ...rest }: PreviousNetwork): Promise<void> {
  const stored = { ...rest, left: { ...left, keptIn: basename(left.keptIn) } };
  return writeCheckedFile(file, `${JSON.stringify(stored, undefined, 2)}\n`);
}

/** `name` is that of the old network. The caller holds the lock. */
export async function replaceNode(
  paths: DataDirPaths,
  name: string,
  keys: PreviousNetwork["keys"],
): Promise<PreviousNetwork> {
  const previous = { left: { name, keptIn: join(paths.left, leftFolderName()) }, keys };
  await writePrevious(dataDirPaths(paths.joining).joined, previous);
  await moveNodes(paths, previous);
  return previous;
}

export function isHalfReplaced(paths: DataDirPaths): boolean {
  return !existsSync(paths.network) && existsSync(dataDirPaths(paths.joining).joined);
}

/** Completes an interrupted replacement, or withdraws one that has moved nothing. The caller holds the lock. */
export async function settleReplacement(paths: DataDirPaths): Promise<void> {
  const { joined, network } = dataDirPaths(paths.joining);
  const previous = await readPrevious(paths, joined);
  if (previous === undefined) return;
  if (!existsSync(paths.network) && existsSync(network)) await moveNodes(paths, previous);
  else await rm(joined);
}

async function moveNodes(paths: DataDirPaths, previous: PreviousNetwork): Promise<void> {
  const { keptIn } = previous.left;
  if (!existsSync(keptIn)) await moveNode(paths, basename(keptIn));
  const next = dataDirPaths(paths.joining);
  invariant(
    !existsSync(paths.identity) || !existsSync(next.identity),
    "a node has left before its successor moves in",
  );
  await writePrevious(paths.joined, previous);
  try {
    for (const path of nodeFiles(next).toReversed()) {
      if (path === next.network) await syncFolder(paths.root);
      if (path !== next.joined && existsSync(path)) {
        await rename(path, join(paths.root, basename(path)));
      }
    }
    await syncFolder(paths.root);
    await rm(next.root, { recursive: true, force: true });
  } catch (error) {
    throw fileError("move the new node to", paths.root, error);
  }
}
