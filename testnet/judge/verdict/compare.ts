/**
 * Compares the answers of some nodes. States are compared by digest, which also works between nodes that cannot ask each other. The
 * contents of folders and shares are judged by what the daemons report as lacking (docs/internals/durability.md).
 */
import { hash } from "node:crypto";
import type { DataCopies, Lack } from "../../../src/features/safety/sync/schema.ts";
import { dataTitle, lackText } from "../../../src/features/safety/sync/text.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import type { NamespaceCopy, NodeData } from "./node-data.ts";

/** Such as `@pay` and `0 | 1-2 have different copies`. Neither is escaped. */
export type Remark = { readonly data: string; readonly text: string };

export type Comparison = {
  /** The data that was compared, such as `public state` or `folder notes`. */
  readonly compared: readonly string[];
  readonly differences: readonly Remark[];
  /** Data about which the comparison says nothing, and why. */
  readonly unchecked: readonly Remark[];
};

type Copy = NamespaceCopy & { readonly node: NodeData };

export const publicState = "public state";

export function compare(nodes: readonly NodeData[]): Comparison {
  const parts = [
    comparePublic(nodes),
    ...copiesById(nodes).values().map(compareCopies),
    compareContents(nodes),
  ];
  return {
    compared: parts.flatMap(({ compared = [] }) => compared),
    differences: parts.flatMap(({ differences = [] }) => differences),
    unchecked: parts.flatMap(({ unchecked = [] }) => unchecked),
  };
}

/** Nodes with equal versions agree. For a namespace that a node does not keep, it sides with most of those that share its public state. */
export function versionOf(node: NodeData, nodes: readonly NodeData[]): string {
  const digests = Array.from(copiesById(nodes).values(), (all) => {
    const copies = all.filter(({ digest }) => digest !== null);
    const own = copies.find((copy) => copy.node === node);
    const near = copies.filter((copy) => copy.node.digest === node.digest);
    return (own ?? byDigest(near.length > 0 ? near : copies)[0]?.[0])?.digest ?? "";
  });
  const parts = [node.digest, digests.toSorted(), gapsOf(node, nodes).length > 0 && node.index];
  return hash("sha256", JSON.stringify(parts)).slice(0, 16);
}

/** The folders of a node that another of these nodes has too. */
export function commonFolders(node: NodeData, nodes: readonly NodeData[]): NodeData["folders"] {
  return node.folders.filter(({ name }) => {
    const id = folderId(node, name);
    return (
      id !== undefined && nodes.some((other) => other !== node && folderId(other, name) === id)
    );
  });
}

/** Undefined unless the node has joined the folder and still has access. */
function folderId({ folders, namespaces }: NodeData, folder: string): string | undefined {
  if (!folders.some(({ name }) => name === folder)) return undefined;
  return namespaces.find(({ name, digest }) => name === `@${folder}` && digest !== null)?.id;
}

function copiesById(nodes: readonly NodeData[]): Map<string, Copy[]> {
  const copies = nodes.flatMap((node) => node.namespaces.map((copy) => ({ ...copy, node })));
  return Map.groupBy(copies, ({ id }) => id);
}

/** The largest group first. */
function byDigest<T extends { readonly digest: string | null }>(all: readonly T[]): T[][] {
  return [...Map.groupBy(all, ({ digest }) => digest).values()].toSorted(
    (a, b) => b.length - a.length,
  );
}

function comparePublic(nodes: readonly NodeData[]): Partial<Comparison> {
  const groups = byDigest(nodes).map((same) => formatNodeSet(same.map(({ index }) => index)));
  return { compared: [publicState], differences: differentCopies(publicState, groups) };
}

function differentCopies(data: string, groups: readonly string[]): Remark[] {
  return groups.length > 1 ? [{ data, text: `${groups.join(" | ")} have different copies` }] : [];
}

function compareCopies(all: readonly Copy[]): Comparison {
  const { name } = all[0]!;
  const folder = all.flatMap(({ node }) => node.folders).find((each) => `@${each.name}` === name);
  const data = folder === undefined ? name : dataTitle({ ...folder, kind: "folder" });
  const who = (some: readonly Copy[]): string => formatNodeSet(some.map(({ node }) => node.index));
  const { denied = [], copies = [] } = Object.groupBy(all, ({ digest }) =>
    digest === null ? "denied" : "copies",
  );
  const groups = byDigest(copies).map(who);
  return {
    compared: copies.length > 1 ? [data] : [],
    differences: differentCopies(data, groups),
    unchecked: [
      ...(denied.length > 0 ? [{ data, text: `${who(denied)} lost access` }] : []),
      ...(copies.length === 1 ? [{ data, text: `only node ${who(copies)} has a copy` }] : []),
    ],
  };
}

function compareContents(nodes: readonly NodeData[]): Comparison {
  const shares = nodes.flatMap(({ index, contents }) =>
    contents.flatMap((each) => (each.kind === "share" ? [{ index, data: dataTitle(each) }] : [])),
  );
  const { common = [], single = [] } = Object.groupBy(
    Map.groupBy(shares, ({ data }) => data),
    ([, holders]) => (holders.length > 1 ? "common" : "single"),
  );
  const unchecked = single.map(([data, [only]]) => ({
    data,
    text: `only node ${only!.index} has a copy`,
  }));
  return {
    compared: common.map(([data]) => data),
    differences: nodes.flatMap((node) => gapsOf(node, nodes)),
    unchecked,
  };
}

/** What digests do not show: the copies and contents that a node lacks or holds back. One remark for each data set. */
function gapsOf(node: NodeData, nodes: readonly NodeData[]): Remark[] {
  const gaps = new Map<string, string>();
  const add = (data: string, gap: string | undefined): void => {
    if (gap !== undefined) gaps.set(data, gap);
  };
  for (const other of nodes) {
    for (const { name, digest, filling, spare } of other.namespaces)
      if (digest !== null && (filling.includes(node.peerId) || spare.includes(node.name)))
        add(name, "has no complete copy yet");
    for (const data of other.contents) add(dataTitle(data), reportedGap(node, other, data));
  }
  for (const { name, state, problems } of commonFolders(node, nodes)) {
    const folder = { kind: "folder", name };
    const title = dataTitle(folder);
    const isAudited = nodes.some(
      (other) => other.neighbours.includes(node.peerId) && find(other, folder),
    );
    if (problems > 0 && !isAudited) add(title, "has paths that are not in sync");
    if (state !== "idle" && (state === "paused" || !gaps.has(title)))
      add(title, `reports it as ${state}`);
    add(title, ownGap(find(node, folder)));
  }
  return Array.from(gaps, ([data, gap]) => ({ data, text: `node ${node.index} ${gap}` }));
}

function find(
  { contents }: NodeData,
  wanted: Pick<DataCopies, "kind" | "name">,
): DataCopies | undefined {
  return contents.find(({ kind, name }) => kind === wanted.kind && name === wanted.name);
}

function ownGap(folder: DataCopies | undefined): string | undefined {
  if (folder === undefined) return undefined;
  const { reason } = folder.onlyHere;
  return reason === undefined ? lacking(folder, folder.incoming) : `holds back changes (${reason})`;
}

/** What `other` says that the node lacks. Its receipts are current only for its neighbours. */
function reportedGap(node: NodeData, other: NodeData, data: DataCopies): string | undefined {
  const member = data.members.find(({ peerId }) => peerId === node.peerId);
  if (member === undefined) return undefined;
  if (find(node, data) === undefined)
    return data.kind === "share" && !member.lacks.declined ? "has no complete copy yet" : undefined;
  return other.neighbours.includes(node.peerId) ? lacking(data, member.lacks) : undefined;
}

function lacking(data: DataCopies, lack: Lack): string | undefined {
  const { items, declined = 0, reason } = lack;
  if (items <= declined) return reason && `is unconfirmed (${reason})`;
  return `lacks ${lackText(data, lack)}${reason === undefined ? "" : ` (${reason})`}`;
}
