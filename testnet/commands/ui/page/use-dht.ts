/** The routing table of the chosen node, and its latest lookup. */
import { useState } from "preact/hooks";
import type { DhtPeer, Lookup } from "../dht-routes.ts";
import { useRequest } from "../../../../src/pages/shared/use-request.ts";
import type { NodeView } from "../messages.ts";
import { client } from "./client.ts";
import type { Arrow, Note, Overlay } from "./overlay.ts";

const tableEveryMs = 3_000;
/** A lookup waits for each peer that is paused or cut off. */
const lookupMsMax = 120_000;

type Outcome =
  | { readonly state: "running" }
  | { readonly state: "failed"; readonly problem: string }
  | { readonly state: "done"; readonly lookup: Lookup };
export type Search = Outcome & { readonly node: number; readonly id: number };

export type Dht = {
  readonly table: readonly DhtPeer[] | undefined;
  readonly problem: string | undefined;
  readonly search: Search | undefined;
  readonly lookUp: (member: string) => Promise<void>;
};

/** Asks nothing while `node` is undefined. */
export function useDht(node: number | undefined): Dht {
  const [search, setSearch] = useState<Search>();
  const { reply, problem } = useRequest(
    async (signal) =>
      node === undefined
        ? undefined
        : client.request("GET /v1/routing-table", { query: { node }, signal }),
    [node, search],
    tableEveryMs,
  );
  const lookUp = async (member: string): Promise<void> => {
    if (node === undefined) return;
    const id = performance.now();
    const end = (outcome: Outcome): void =>
      setSearch((latest) => (latest?.id === id ? { ...outcome, node, id } : latest));
    setSearch({ state: "running", node, id });
    try {
      const input = { json: { node, member }, timeoutMs: lookupMsMax };
      end({ state: "done", lookup: await client.request("POST /v1/lookup", input) });
    } catch (error) {
      end({ state: "failed", problem: (error as Error).message });
    }
  };
  return {
    table: reply?.node === node ? reply?.peers : undefined,
    problem,
    search: search?.node === node ? search : undefined,
    lookUp,
  };
}

/** The lookup if there is one, and otherwise the bucket of each peer. */
export function overlayOfDht(dht: Dht, chosen: number, nodes: readonly NodeView[]): Overlay {
  const { table = [], search } = dht;
  const indexOf = new Map(nodes.map(({ peerId, index }) => [peerId, index]));
  if (search?.state === "done") return overlayOfLookup(search.lookup, search.id, chosen, indexOf);
  const notes = new Map<number, Note>();
  for (const { peerId, bucket } of table) {
    const index = indexOf.get(peerId);
    if (index !== undefined) notes.set(index, { id: "bucket", text: `b${bucket}`, step: 0 });
  }
  return { arrows: [], notes };
}

/** The node asks every peer itself; an answer only names the peers to ask next. */
function overlayOfLookup(
  { peerId: sought, steps }: Lookup,
  lookupId: number,
  origin: number,
  indexOf: ReadonlyMap<string | null, number>,
): Overlay {
  const id = String(lookupId);
  const colour = 0;
  const arrows: Arrow[] = [];
  const notes = new Map<number, Note>();
  for (const [at, { peerId, addresses, hop = 1, namedBy }] of steps.entries()) {
    const to = indexOf.get(peerId);
    if (to === undefined) continue;
    const kind = addresses === null ? "unanswered" : "asked";
    const step = 2 * hop - 1;
    arrows.push({ id: `${id} asked ${at}`, from: origin, to, kind, step, colour });
    notes.set(to, { id, text: `hop ${hop}`, step, colour });
    const from = namedBy ? indexOf.get(namedBy.peerId) : undefined;
    if (from === undefined) continue;
    arrows.push({ id: `${id} named ${at}`, from, to, kind: "named", step: step - 1, colour: 1 });
  }
  notes.set(origin, { id, text: "asks", step: 0, colour, isOrigin: true });
  const target = indexOf.get(sought);
  if (target !== undefined) notes.set(target, { id, text: "sought", step: 0, colour: 2 });
  return { arrows, notes };
}
