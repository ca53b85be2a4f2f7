/** What laptops do to their network: they leave it while they sleep, and come back with another address. */
import type { NodeRecord, TestnetRecord } from "../record/schema.ts";
import { addressOf, configureNetwork, type Env } from "./namespaces.ts";

type Netns = NonNullable<TestnetRecord["netns"]>;

/** Pulls the cables of these nodes, or plugs them in again. */
export async function setCables(
  { holder }: Netns,
  nodes: readonly NodeRecord[],
  state: "up" | "down",
  env: Env,
): Promise<void> {
  if (nodes.length === 0) return;
  const lines = nodes.map(({ index }) => `link set port-${index} ${state}`);
  await configureNetwork(holder.pid, undefined, lines, env);
}

/** The third number of an address counts the moves of its node; 1 is for the observer beside the bridge. */
export function nextAddress(node: NodeRecord): string {
  const [a, b, moves, host] = addressOf(node).split(".").map(Number);
  const next = moves === 255 ? 0 : Math.max(2, moves! + 1);
  return `/ip4/${a}.${b}.${next}.${host}/tcp/0`;
}

export async function changeAddress(
  { holder }: Netns,
  before: NodeRecord,
  after: NodeRecord,
  env: Env,
): Promise<void> {
  const lines = [
    `address add ${addressOf(after)}/16 dev eth0`,
    `address delete ${addressOf(before)}/16 dev eth0`,
  ];
  await configureNetwork(holder.pid, after.index, lines, env);
}
