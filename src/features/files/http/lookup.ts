/** Finds a path in a shared folder, reading as few blocks as possible. */
import { murmur3128 } from "@multiformats/murmur3";
import type { CID } from "multiformats/cid";
import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { toHex } from "../../../core/hex.ts";
import { linksOf } from "../entries.ts";
import type { PartialDag } from "../partial-dag.ts";
import { type FolderEntry, readNode, type UnixfsNode } from "../unixfs.ts";

export type Found = { readonly cid: CID; readonly node: UnixfsNode };

const symlinksMax = 16;
/** Under each shard: the usual fanout. A forged one could have thousands of links. */
const prefetchedShardsMax = 256;

/** Follows symbolic links that stay inside the share. */
export async function lookUp(
  dag: PartialDag,
  path: readonly string[],
  signal: AbortSignal,
): Promise<Found | undefined> {
  const open = async (cid: CID): Promise<Found> => ({
    cid,
    node: await readNode(dag.read, cid, signal),
  });
  const [trail, names] = [[await open(dag.root)], [...path]];
  let symlinks = 0;
  for (let name = names.shift(); name !== undefined && trail.length > 0; name = names.shift()) {
    if (name === "..") trail.pop();
    if (["", ".", ".."].includes(name)) continue;
    const cid = await childOf(dag, trail.at(-1)!, name, signal);
    if (cid === undefined) return undefined;
    const child = await open(cid);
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
  dag: PartialDag,
  { cid, node }: Found,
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
  const upper = shardsIn(node);
  await dag.fetch(upper, signal);
  const lower: CID[][] = [];
  for (const shard of upper) lower.push(shardsIn(await readNode(dag.read, shard, signal)));
  await dag.fetch(lower.flat(), signal);
  return linksOf(dag.read, cid, signal);
}

async function childOf(
  dag: PartialDag,
  parent: Found,
  name: string,
  signal: AbortSignal,
): Promise<CID | undefined> {
  if (!("links" in parent.node)) return undefined;
  const hashed = await findByHash(dag, parent.node, name, signal);
  if (hashed !== undefined) return hashed;
  const entries = await entriesOf(dag, parent, signal);
  // macOS may have stored the name decomposed
  const isAlike = (entry: FolderEntry): boolean => entry.name.normalize() === name.normalize();
  return (entries.find((entry) => entry.name === name) ?? entries.find(isAlike))?.cid;
}

/** With the usual fanout of 256, each byte of the name's hash selects a link of the next shard. */
async function findByHash(
  dag: PartialDag,
  top: UnixfsNode,
  name: string,
  signal: AbortSignal,
): Promise<CID | undefined> {
  let node = top;
  for (const byte of await murmur3128.encode(encodeUtf8(name))) {
    const prefix = toHex(Uint8Array.of(byte)).toUpperCase();
    const link =
      node.kind === "shard" ? node.links.find((each) => each.name.startsWith(prefix)) : undefined;
    if (link?.name !== prefix) return link?.name === prefix + name ? link.cid : undefined;
    node = await readNode(dag.read, link.cid, signal);
  }
  return undefined;
}
