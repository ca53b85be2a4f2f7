/** Private and sharded namespaces that all nodes of a testnet write to. */
import { CoterieError } from "../../../src/core/errors.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import type { LiveNode, LiveTestnet } from "../../lab/processes/nodes.ts";
import { keyCells } from "./fixed-load.ts";
import { KeyLoad } from "./key-load.ts";
import type { Space } from "./load.ts";

const copiesMax = 3;
/** Far below the default, so that copies move during most faults. */
const replaceAfterMs = 2_000;
const announceTimeoutMs = 60_000;

/** Creates and joins it, unless an earlier run has. */
export async function openPrivateSpace(testnet: LiveTestnet, ns: string): Promise<Space<KeyLoad>> {
  await joinNamespace(testnet, ns, {});
  return {
    kind: "private",
    cells: keyCells(ns),
    begin: (options) => new KeyLoad({ ...options, kind: "private", namespace: ns }),
    difference: (nodes) => digestDifference(nodes, ns),
  };
}

/** At least one node has no copy, and forwards its requests. */
export async function openShardedSpace(testnet: LiveTestnet, ns: string): Promise<Space<KeyLoad>> {
  const copies = Math.min(copiesMax, testnet.record().nodes.length - 1);
  await joinNamespace(testnet, ns, { copies, replaceAfterMs });
  return {
    kind: "sharded",
    cells: keyCells(ns),
    begin: (options) => new KeyLoad({ ...options, kind: "sharded", namespace: ns }),
    difference: (nodes) => placementDifference(nodes, ns),
  };
}

function joinNamespace(
  testnet: LiveTestnet,
  ns: string,
  sharding: { readonly copies?: number; readonly replaceAfterMs?: number },
): Promise<void> {
  return joinEach(testnet.live(), ns, async ({ client }, isNew) => {
    if (!isNew) await client.request("PUT /v1/namespaces/{ns}/copy", { ns });
    else
      await client.request("POST /v1/namespaces/{ns}", {
        ns,
        json: { write: ["all"], ...sharding },
      });
  });
}

/** Calls `join` for the first node, which may have to create the namespace, and for each other node once it has heard of it. Throws `TIMEOUT`. */
export async function joinEach(
  [first, ...others]: readonly LiveNode[],
  ns: string,
  join: (live: LiveNode, isNew: boolean) => Promise<void>,
): Promise<void> {
  const knows = async ({ client }: LiveNode): Promise<boolean> => {
    const { namespaces } = await client.request("GET /v1/namespaces");
    return namespaces.some(
      ({ name, access, readyCopies }) => name === ns && access === "write" && readyCopies > 0,
    );
  };
  await join(first!, !(await knows(first!)));
  const joinLater = async (live: LiveNode): Promise<void> => {
    if (!(await waitUntil(() => knows(live), { timeoutMs: announceTimeoutMs, everyMs: 100 }))) {
      throw new CoterieError("TIMEOUT", `node ${live.node.index} has not heard of ${ns}`);
    }
    await join(live, false);
  };
  await Promise.all(others.map(joinLater));
}

const detailsOf = (nodes: readonly LiveNode[], ns: string) =>
  Promise.all(nodes.map(({ client }) => client.request("GET /v1/namespaces/{ns}", { ns })));

export async function digestDifference(
  nodes: readonly LiveNode[],
  ns: string,
): Promise<string | undefined> {
  const details = await detailsOf(nodes, ns);
  const at = details.findIndex(
    ({ copy, digest }) => copy !== "ready" || digest !== details[0]!.digest,
  );
  return at < 0 ? undefined : `the copy of node ${nodes[at]!.node.index} is incomplete or differs`;
}

/** The nodes agree once exactly the chosen ones have a copy, and the copies are equal. */
async function placementDifference(
  nodes: readonly LiveNode[],
  ns: string,
): Promise<string | undefined> {
  const details = await detailsOf(nodes, ns);
  const holders = nodes.filter((_live, at) => details[at]!.copy !== null);
  for (const [at, { placement }] of details.entries()) {
    const { members, copies } = placement!;
    if (
      holders.length === copies &&
      members.length === copies &&
      members.every(({ state }) => state === "ready")
    )
      continue;
    const states = members.map(({ name, state }) => `${name} ${state}`).join(", ");
    return `${holders.length} nodes have a copy, and node ${nodes[at]!.node.index} sees: ${states}`;
  }
  return digestDifference(holders, ns);
}
