/** Compares a running group with the oracle: traffic flows, paths are direct where they can be, and `status --check` agrees. */
import { waitUntil } from "../../src/host/wait.ts";
import type { Direction } from "../../testnet/judge/traffic/probe.ts";
import {
  allProbes,
  checkTraffic,
  trafficFailures,
  type TrafficResult,
} from "../../testnet/judge/traffic/traffic-check.ts";
import type { RoamingNet } from "./roaming-net.ts";
import { isInOffice, type Pair, partnersOf } from "./world.ts";

export type Verification = {
  readonly traffic: readonly TrafficResult[];
  /** The time until paths and status were right as well. */
  readonly settledMs: number;
  readonly failures: readonly string[];
};

const networkCodes = /ALONE|SYNC|GOSSIP|REACH|RELAY|^MEMBER_/;

/** Traffic gets `timeoutMs`, and then paths and status get as much again. */
export async function verify(net: RoamingNet, timeoutMs: number): Promise<Verification> {
  const startedAtMs = performance.now();
  const traffic = await requiredTraffic(net, timeoutMs);
  let failures = trafficFailures(traffic);
  const isSettled = async (): Promise<boolean> => {
    failures = [
      ...(await indirectPaths(net)),
      ...(await needlessWebSockets(net)),
      ...(await proxyFailures(net)),
      ...(await statusFailures(net)),
    ];
    return failures.length === 0;
  };
  if (failures.length === 0) await waitUntil(isSettled, { timeoutMs, everyMs: 250 });
  return { traffic, settledMs: performance.now() - startedAtMs, failures };
}

/** Runs the traffic check for all pairs that must work. */
export function requiredTraffic(net: RoamingNet, timeoutMs: number): Promise<TrafficResult[]> {
  return checkTraffic(allProbes(net.probes), directionsOf(net, net.expected.working), timeoutMs);
}

export function directionsOf(net: RoamingNet, pairs: readonly Pair[]): Direction[] {
  return pairs.flatMap(({ a, b }) => {
    const from = net.member(a);
    const to = net.member(b);
    return [
      { from, to },
      { from: to, to: from },
    ];
  });
}

/** The path that `from` shows for `to`. */
export async function pathOf({
  from,
  to,
}: Direction): Promise<"direct" | "punched" | "relayed" | "missing"> {
  const { peers } = await from.client.request("GET /v1/peers");
  return peers.find(({ peerId }) => peerId === to.node.peerId)?.path ?? "missing";
}

/** One line for each direction that should have a direct path and has none. */
export async function indirectPaths(net: RoamingNet): Promise<string[]> {
  const lines = directionsOf(net, net.expected.direct).map(async ({ from, to }) => {
    const path = await pathOf({ from, to });
    if (path === "direct" || path === "punched") return [];
    return [`path ${from.node.index}>${to.node.index}: ${path}, though one can dial the other`];
  });
  return (await Promise.all(lines)).flat();
}

async function needlessWebSockets(net: RoamingNet): Promise<string[]> {
  if (net.web === undefined) return [];
  const lines = directionsOf(net, net.expected.overTcp).map(async ({ from, to }) => {
    const { peers } = await from.client.request("GET /v1/peers");
    return peers
      .filter(({ peerId, transport }) => peerId === to.node.peerId && transport === "websocket")
      .map(() => `path ${from.node.index}>${to.node.index}: a WebSocket, though TCP works`);
  });
  return (await Promise.all(lines)).flat();
}

/** Members in the office must show the proxy in their path, and the proxy must agree. */
async function proxyFailures(net: RoamingNet): Promise<string[]> {
  const inOffice = partnersOf(net.expected.direct, 0).filter((each) => isInOffice(net.world, each));
  if (net.web === undefined || inOffice.length === 0) return [];
  const failures: string[] = [];
  for (const member of inOffice) {
    const { peers } = await net.member(member).client.request("GET /v1/peers");
    const server = peers.find(({ peerId }) => peerId === net.member(0).node.peerId);
    if (server?.transport !== "websocket" || server.proxy === undefined)
      failures.push(`path ${member}>0: not a WebSocket through the proxy`);
  }
  const carried = (await net.web.proxiedConnections(net.world)).length;
  if (carried < inOffice.length)
    failures.push(`the proxy carries ${carried} of ${inOffice.length} connections`);
  return failures;
}

async function statusFailures(net: RoamingNet): Promise<string[]> {
  const lines = net.live().map(async ({ node, client }) => {
    const partners = partnersOf(net.expected.working, node.index);
    const { problems } = await client.request("GET /v1/health");
    return problems
      .filter((problem) => isFalseAlarm(problem, partners, net.world.members.length))
      .map(({ code, message }) => `status ${node.index}: ${code}: ${message}`);
  });
  return (await Promise.all(lines)).flat();
}

/** Whether a network problem can only concern `partners`, the members with which a node works. */
export function isFalseAlarm(
  { code = "", message }: { readonly code?: string; readonly message: string },
  partners: readonly number[],
  groupSize: number,
): boolean {
  if (!networkCodes.test(code) || partners.length === 0) return false;
  if (code === "NODE_ALONE" || partners.length === groupSize - 1) return true;
  const named = [...message.matchAll(/node-(\d+)/g)].map((match) => Number(match[1]));
  return named.length > 0 && named.every((member) => partners.includes(member));
}
