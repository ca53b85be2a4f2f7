/** Finds a path in a shared folder, reading as few blocks as possible. */
import { murmur3128 } from "@multiformats/murmur3";
import type { CID } from "multiformats/cid";
import { decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { keyString } from "../../transfer/cid.ts";
import { linksOf } from "../entries.ts";
import type { PartialDag } from "../partial-dag.ts";
import { decodeUnixfs, type FolderEntry, readNode, type UnixfsNode } from "../dag/unixfs.ts";
import { type DirectoryCache, DirectoryIndex } from "./directory-index.ts";

export type Tree = {
  readonly dag: Pick<PartialDag, "root" | "read" | "fetch">;
  readonly directories: DirectoryCache;
};

export type Found = {
  readonly cid: CID;
  readonly node: Extract<UnixfsNode, { kind: "file" | "symlink" }> | DirectoryIndex;
};

const usualFanout = 256;
const symlinksMax = 16;
/** Under each shard: the usual fanout. A forged one could have thousands of links. */
const prefetchedShardsMax = usualFanout;

/** Follows symbolic links that stay inside the share. */
export async function lookUp(
  tree: Tree,
  path: readonly string[],
  signal: AbortSignal,
): Promise<Found | undefined> {
  const trail = [await open(tree, tree.dag.root, signal)];
  const names = [...path];
  let symlinks = 0;
  for (let name = names.shift(); name !== undefined && trail.length > 0; name = names.shift()) {
    if (name === "..") trail.pop();
    if (["", ".", ".."].includes(name)) continue;
    const cid = await childOf(tree, trail.at(-1)!, name, signal);
    if (cid === undefined) return undefined;
    const child = await open(tree, cid, signal);
    if (child.node.kind !== "symlink") {
      trail.push(child);
      continue;
    }
    const target = decodeUtf8(child.node.target);
    if (target.startsWith("/") || target.length > 4_096 || ++symlinks > symlinksMax)
      return undefined;
    for (const part of target.split("/").toReversed()) names.unshift(part);
  }
  return trail.at(-1);
}

export async function entriesOf(
  dag: Tree["dag"],
  cid: CID,
  signal: AbortSignal,
): Promise<FolderEntry[]> {
  const shardsIn = (each: UnixfsNode): CID[] =>
    each.kind === "shard"
      ? each.links
          .filter(({ name }) => name.length === each.prefixLength)
          .slice(0, prefetchedShardsMax)
          .map((link) => link.cid)
      : [];
  // most are in the first two levels, so two transfers fetch them
  const upper = shardsIn(await readNode(dag.read, cid, signal));
  await dag.fetch(upper, signal);
  const lower: CID[][] = [];
  for (const shard of upper) lower.push(shardsIn(await readNode(dag.read, shard, signal)));
  await dag.fetch(lower.flat(), signal);
  return linksOf(dag.read, cid, signal);
}

async function open({ dag, directories }: Tree, cid: CID, signal: AbortSignal): Promise<Found> {
  const key = keyString(cid.bytes);
  const known = directories.get(key);
  if (known !== undefined) {
    // The block may have been evicted, and the files below it stay cached only through its links.
    await dag.fetch([cid], signal);
    return { cid, node: known };
  }
  const bytes = await dag.read(cid, signal);
  // A concurrent request may have decoded the block meanwhile.
  const node = directories.get(key) ?? decodeUnixfs(cid, bytes);
  if (!("links" in node)) return { cid, node };
  const index = new DirectoryIndex(node.links, node.kind === "shard" ? node.fanout : undefined);
  directories.put(key, index);
  return { cid, node: index };
}

async function childOf(
  tree: Tree,
  { cid, node }: Found,
  name: string,
  signal: AbortSignal,
): Promise<CID | undefined> {
  if (node.kind !== "directory") return undefined;
  if (node.fanout === usualFanout) {
    const hashed = await findByHash(tree, node, name, signal);
    // Other names may be stored in another Unicode form, and so in any shard.
    if (hashed !== undefined || /^\p{ASCII}*$/u.test(name)) return hashed;
  }
  const index = node.fanout === undefined ? node : await indexAllShards(tree, cid, signal);
  return index.get(name) ?? index.get(name.normalize());
}

async function indexAllShards(
  { dag, directories }: Tree,
  cid: CID,
  signal: AbortSignal,
): Promise<DirectoryIndex> {
  const key = `all ${keyString(cid.bytes)}`;
  const index = directories.get(key) ?? new DirectoryIndex(await entriesOf(dag, cid, signal));
  directories.put(key, index);
  return index;
}

/** With the usual fanout of 256, each byte of the name's hash selects a link of the next shard. */
async function findByHash(
  tree: Tree,
  top: DirectoryIndex,
  name: string,
  signal: AbortSignal,
): Promise<CID | undefined> {
  let shard = top;
  for (const byte of await murmur3128.encode(encodeUtf8(name))) {
    const prefix = Uint8Array.of(byte).toHex().toUpperCase();
    const below = shard.get(prefix);
    if (below === undefined) return shard.get(prefix + name);
    const { node } = await open(tree, below, signal);
    if (node.kind !== "directory" || node.fanout === undefined) return undefined;
    shard = node;
  }
  return undefined;
}
