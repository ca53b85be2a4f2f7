/**
 * Partitions between network namespaces. Packets are dropped, as on a real network: by nftables at the receiver, or, where that is
 * missing, at the sender by routes to a device that drops them. Routes cannot stop IPv6 multicast, so nodes then have no IPv6.
 */
import { existsSync } from "node:fs";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { blockedSenders, partitionedFrom } from "../record/partition.ts";
import type { NodeRecord, LinkShape, TestnetRecord } from "../record/schema.ts";
import {
  addressOf,
  bridgedMacOf,
  dropDevice,
  enterNamespaceWords,
  type Env,
  routerAddressOf,
  runWithInput,
  switchAddress,
} from "./namespaces.ts";

export type FirewallTool = "nft" | "route";

type PartitionRules = Pick<TestnetRecord, "nodes" | "partition" | "oneWay" | "netns">;

/** Indexes of the nodes whose packets `index` must drop. */
export function blockedSendersOf({ partition, oneWay }: PartitionRules, index: number): number[] {
  return [...new Set([...partitionedFrom(partition, index), ...blockedSenders(oneWay, index)])];
}

/** By which others see them, with and without a router. */
function addressesOf(nodes: readonly NodeRecord[], indexes: readonly number[]): string[] {
  return indexes.flatMap((index) => [addressOf(nodes[index]!), routerAddressOf(nodes[index]!)]);
}

/**
 * A whole rule set; the one before goes in the same step. IPv6 is matched by the senders' MAC addresses, since a node can have any
 * number of IPv6 addresses. Neighbour discovery passes as ARP does: otherwise a one-way cut would stop both directions.
 */
export function nftScript(unheard: readonly string[], macs: readonly string[]): string {
  const fresh = "table inet coterie\ndelete table inet coterie\n";
  if (unheard.length === 0) return fresh;
  return [
    `${fresh}table inet coterie {`,
    "  chain input {",
    "    type filter hook input priority 0;",
    `    ip saddr { ${unheard.join(", ")} } drop`,
    "    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept",
    `    meta nfproto ipv6 ether saddr { ${macs.join(", ")} } drop`,
    "  }",
    "}",
    "",
  ].join("\n");
}

function routeScript(node: NodeRecord, unreached: readonly string[]): string {
  const routes = unreached.map((address) => {
    return `route add ${address}/32 dev ${dropDevice} src ${addressOf(node)}\n`;
  });
  return `route flush dev ${dropDevice}\n${routes.join("")}`;
}

function commandOf(
  plan: PartitionRules,
  index: number,
  tool: FirewallTool,
): { words: string[]; input: string } {
  if (tool === "nft") {
    const unheard = blockedSendersOf(plan, index);
    const input = nftScript(addressesOf(plan.nodes, unheard), unheard.map(bridgedMacOf));
    return { words: ["nft", "-f", "-"], input };
  }
  const others = plan.nodes.map((node) => node.index);
  const unreached = others.filter((other) => blockedSendersOf(plan, other).includes(index));
  return {
    words: ["ip", "-batch", "-"],
    input: routeScript(plan.nodes[index]!, addressesOf(plan.nodes, unreached)),
  };
}

/** Which tool there is, tried in the first node's namespace. */
export async function findFirewallTool(holderPid: number, env: Env): Promise<FirewallTool> {
  try {
    await runWithInput(
      [...enterNamespaceWords(holderPid, 0), "nft", "-f", "-"],
      nftScript([switchAddress], [bridgedMacOf(0)]),
      env,
    );
    await runWithInput(
      [...enterNamespaceWords(holderPid, 0), "nft", "-f", "-"],
      nftScript([], []),
      env,
    );
    return "nft";
  } catch {
    return "route"; // which `ip` can, and without `ip` there are no namespaces
  }
}

/** Takes away the nodes' link-local addresses, without which they cannot send IPv6 to each other. `::1` remains. */
export async function turnOffIpv6(holderPid: number, count: number, env: Env): Promise<void> {
  if (!existsSync("/proc/net/if_inet6")) return; // The kernel has no IPv6.
  const lines = "link set eth0 addrgenmode none\naddress flush dev eth0\n";
  await Promise.all(
    Array.from({ length: count }, (_, index) =>
      runWithInput(
        [...enterNamespaceWords(holderPid, index), "ip", "-6", "-batch", "-"],
        lines,
        env,
      ),
    ),
  );
}

/** Makes the namespaces keep to the cut on record, whether their daemons run or not. Throws `PARTIAL`. */
export async function applyPartition(plan: PartitionRules, env: Env): Promise<void> {
  const { netns, nodes } = plan;
  if (netns === undefined) return;
  const results = await Promise.allSettled(
    nodes.map(({ index }) => {
      const { words, input } = commandOf(plan, index, netns.cutBy);
      return runWithInput([...enterNamespaceWords(netns.holder.pid, index), ...words], input, env);
    }),
  );
  const failed = results.flatMap((result) => (result.status === "rejected" ? [result] : []));
  const [first] = failed;
  if (first === undefined) return;
  const { message } = toCoterieError(first.reason);
  throw new CoterieError(
    "PARTIAL",
    `${failed.length} of ${nodes.length} namespaces did not apply the partition (${message})`,
    { hint: "run the same command again" },
  );
}

/** What happens to what one node sends to another. */
export function shapeOfLink(
  record: TestnetRecord,
  from: number,
  to: number,
): LinkShape | undefined {
  if (blockedSendersOf(record, to).includes(from)) return { stall: true };
  return record.links.find((link) => link.from === from && link.to === to)?.shape;
}
