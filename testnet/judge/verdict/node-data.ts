/** Asks one daemon what data it has. With only public state, that takes one request. */
import type { Client, Status } from "../../../src/client/client.ts";
import type { DataCopies } from "../../../src/features/safety/sync/schema.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";

export type AskOptions = { readonly timeoutMs: number; readonly signal?: AbortSignal };

/** A copy of a private or sharded namespace, or of the one that lists a folder's files. */
export type NamespaceCopy = {
  readonly id: string;
  readonly name: string;
  /** Null if the node has lost access, so that the copy gets no updates. */
  readonly digest: string | null;
  /** Peer ids of the members whose copies are still to be filled. */
  readonly filling: readonly string[];
  /** Names of the writers without a copy while there are too few copies. Right after creation, they have yet to offer room. */
  readonly spare: readonly string[];
};

export type NodeData = {
  readonly index: number;
  readonly peerId: string;
  readonly name: string;
  /** Members that it believes to be alive. */
  readonly alive: number;
  /** Of the public state. */
  readonly entries: number;
  readonly digest: string;
  readonly namespaces: readonly NamespaceCopy[];
  readonly folders: readonly {
    readonly name: string;
    readonly state: string;
    readonly problems: number;
  }[];
  /** Who lacks what of its folders and shares. */
  readonly contents: readonly DataCopies[];
  /** Peer ids of the members about which `contents` is current. */
  readonly neighbours: readonly string[];
};

/** Rejects if the daemon does not answer. */
export async function readNodeData(
  { node, client }: LiveNode,
  options: AskOptions,
  onStatus?: (status: Status) => void,
): Promise<NodeData> {
  const status = await client.request("GET /v1/status", options);
  onStatus?.(status);
  const folders = status.folders?.list ?? [];
  const hasContents = folders.length > 0 || (status.files?.liveBytes ?? 0) > 0;
  return {
    index: node.index,
    peerId: status.peerId,
    name: status.name,
    alive: status.members.alive,
    entries: status.state.entries,
    digest: status.state.digest,
    namespaces: await readNamespaces(client, status, options),
    folders,
    ...(hasContents ? await readContents(client, options) : { contents: [], neighbours: [] }),
  };
}

async function readNamespaces(
  client: Client,
  status: Status,
  options: AskOptions,
): Promise<NamespaceCopy[]> {
  const copies: NamespaceCopy[] = [];
  for (const { id, name } of status.namespaces?.held ?? []) {
    const { access, copy, digest, placement, writers } = await client.request(
      "GET /v1/namespaces/{ns}",
      {
        ns: `${name}.${id}`,
        ...options,
      },
    );
    if (copy === null) continue; // handed off meanwhile
    const filling = (placement?.members ?? []).flatMap(({ peerId, state }) =>
      copy === "ready" && state === "filling" ? [peerId] : [],
    );
    const isShort = placement?.needsJoin === false && placement.members.length < placement.copies;
    const spare = isShort
      ? writers.filter((writer) => placement.members.every((each) => each.name !== writer))
      : [];
    copies.push({ id, name, digest: access === "none" ? null : digest, filling, spare });
  }
  return copies;
}

async function readContents(
  client: Client,
  options: AskOptions,
): Promise<Pick<NodeData, "contents" | "neighbours">> {
  const { data } = await client.request("GET /v1/copies", options);
  const { peers } = await client.request("GET /v1/peers", options);
  // a pin without a share is meant for this node alone
  const { shares } = data.some(({ kind }) => kind === "share")
    ? await client.request("GET /v1/shares", options)
    : { shares: [] };
  const shared = new Set(shares.map(({ name }) => name));
  return {
    contents: data.filter(
      ({ kind, name }) => kind === "folder" || (kind === "share" && shared.has(name)),
    ),
    neighbours: peers.map(({ peerId }) => peerId),
  };
}

/**
 * Resolves with whether the folder was scanned in time. It leaves a `sync` after the scan: `GET /v1/copies?check` would connect every node
 * to every other, and wait for those that are paused or cut off.
 */
export async function scanFolder(
  { client }: LiveNode,
  folder: string,
  { timeoutMs, ...options }: AskOptions,
): Promise<boolean> {
  const input = { json: { folder, timeoutMs }, timeoutMs, ...options };
  for await (const { data } of client.stream("POST /v1/sync", input)) {
    if (data.some(({ phase }) => phase === "scanning")) continue;
    // a reason without any path says why there was no scan
    return data.every(({ withheld }) => withheld.items > 0 || withheld.reason === undefined);
  }
  return false;
}
