/** The routing table of the chosen node, and its latest lookup. */
import { useState } from "preact/hooks";
import type { DhtPeer, Lookup } from "../dht-routes.ts";
import { useRequest } from "../../../../src/pages/shared/use-request.ts";
import type { NodeView } from "../messages.ts";
import { client } from "./client.ts";
import { overlayOfLookup } from "./lookup-overlay.ts";
import type { Note, Overlay } from "./overlay.ts";
import { statesOf, useNotice } from "./use-notice.ts";

const tableEveryMs = 3_000;
/** A lookup waits for each peer that is paused or cut off. */
const lookupMsMax = 120_000;

type Outcome = { readonly state: "running" } | { readonly state: "done"; readonly lookup: Lookup };
export type Search = Outcome & { readonly node: number; readonly id: number };

export type Dht = {
  readonly table: readonly DhtPeer[] | undefined;
  readonly problem: string | undefined;
  readonly search: Search | undefined;
  readonly lookUp: (member: string) => Promise<void>;
};

/** Asks nothing while `node` is undefined. */
export function useDht(node: number | undefined, nodes: readonly NodeView[]): Dht {
  const [search, setSearch] = useState<Search>();
  const states = statesOf(nodes);
  const [failure, setFailure] = useNotice<string>(`${node} ${states}`);
  const { reply, problem } = useRequest(
    async (signal) =>
      node === undefined
        ? undefined
        : client.request("GET /v1/routing-table", { query: { node }, signal }),
    [node, search, states],
    tableEveryMs,
  );
  const lookUp = async (member: string): Promise<void> => {
    if (node === undefined) return;
    const id = performance.now();
    const end = (done: Search | undefined): void =>
      setSearch((latest) => (latest?.id === id ? done : latest));
    setFailure(undefined);
    setSearch({ state: "running", node, id });
    try {
      const input = { json: { node, member }, timeoutMs: lookupMsMax };
      end({ state: "done", lookup: await client.request("POST /v1/lookup", input), node, id });
    } catch (error) {
      end(undefined);
      setFailure((error as Error).message);
    }
  };
  return {
    table: reply?.node === node ? reply?.peers : undefined,
    problem: failure ?? problem,
    search: search?.node === node ? search : undefined,
    lookUp,
  };
}

/** The lookup if there is one, and otherwise the bucket of each peer. */
export function overlayOfDht(dht: Dht, chosen: number, nodes: readonly NodeView[]): Overlay {
  const { table = [], search } = dht;
  const indexOf = new Map(nodes.map(({ peerId, index }) => [peerId, index]));
  if (search?.state === "done")
    return overlayOfLookup(search.lookup, String(search.id), chosen, indexOf);
  const notes = new Map<number, Note>();
  for (const { peerId, bucket } of table) {
    const index = indexOf.get(peerId);
    if (index !== undefined) notes.set(index, { id: "bucket", text: `b${bucket}`, step: 0 });
  }
  notes.set(chosen, { id: "owner", text: "table owner", step: 0, colour: "blue", isOrigin: true });
  return { arrows: [], notes };
}
