/** Daemons with default settings that join one by one with one ticket. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../src/client/client.ts";
import { waitUntil } from "../../src/host/wait.ts";
import { type DaemonProcess, launchDaemon, root } from "../../harness/daemon-process.ts";
import { call, putTo } from "./http.ts";
import { halvesOf, type Link } from "./healing/split-group.ts";
import { requireThat } from "./measurement.ts";
import { hasOwnLoopback } from "./own-loopback.ts";
import { usedCpuSeconds } from "./process-usage.ts";

type Group = readonly DaemonProcess[];
type Place = {
  readonly folder: string;
  readonly stack: AsyncDisposableStack;
  readonly build: string;
  readonly through?: readonly string[];
};

/** Asks one after the other, so that asking costs little. */
export async function untilEach<Node>(
  nodes: readonly Node[],
  what: string,
  holds: (node: Node) => Promise<boolean>,
): Promise<void> {
  for (const node of nodes)
    requireThat(await waitUntil(() => holds(node), { timeoutMs: 900_000, everyMs: 100 }), what);
}

export function untilListed(
  nodes: readonly { readonly client: Client }[],
  status: "alive" | "failed",
  count: number,
): Promise<void> {
  return untilEach(nodes, `each node lists ${count} as ${status}`, async ({ client }) => {
    const { members } = await client.request("GET /v1/members", { query: {} });
    return members.filter((member) => member.status === status).length === count;
  });
}

export async function startMember(
  { folder, stack, build, through = [] }: Place,
  name: string,
  ...words: string[]
): Promise<DaemonProcess> {
  const daemon = await launchDaemon({
    build,
    through,
    dataDir: join(folder, name),
    hasDefaultNetwork: hasOwnLoopback,
    words: ["--name", name, "--enable-faults", ...words],
  });
  stack.defer(daemon.kill);
  // A saturated machine has to catch up, or a later start would time out.
  if (daemon.readyMs > 6_000) await sleep(daemon.readyMs);
  return daemon;
}

/** Several builds take turns. `throughOf` returns the command that puts a member in its network namespace. */
export async function formGroup(
  folder: string,
  stack: AsyncDisposableStack,
  size: number,
  build: string | readonly string[] = root,
  throughOf: (index: number) => readonly string[] = () => [],
): Promise<DaemonProcess[]> {
  const builds = [build].flat();
  const start = (index: number, ...words: string[]): Promise<DaemonProcess> => {
    const place = { folder, stack, build: builds[index % builds.length]! };
    return startMember({ ...place, through: throughOf(index) }, `n${index}`, ...words);
  };
  const group = [await start(0)];
  const { ticket } = await group[0]!.client.request("POST /v1/invite", { query: { uses: size } });
  while (group.length < size) group.push(await start(group.length, "--join", ticket));
  await untilListed(group, "alive", size);
  return group;
}

export const cpuSecondsOf = (group: readonly { readonly pid: number }[]): number =>
  group.reduce((sum, { pid }) => sum + usedCpuSeconds(pid), 0);

export const connectionsOf = (group: Group): Promise<number[]> =>
  Promise.all(
    group.map(async ({ client }) => (await client.request("GET /v1/peers")).peers.length),
  );

/** Each writer puts one key into the namespace. */
export async function writeOn(writers: Group, ns: string): Promise<void> {
  for (const { info } of writers) await putTo(info.socketPath, info.peerId, ns);
}

export function untilWritten(group: Group, writers: Group, ns: string): Promise<void> {
  return untilEach(group, `each node has all of ${ns}`, async ({ info: { socketPath } }) => {
    const page = await call({ socketPath }, `GET /v1/kv/${ns}?limit=1000`);
    return writers.every(({ info }) => page.includes(`"key":"${info.peerId}"`));
  });
}

function block(side: Group, others: Group): Promise<unknown> {
  const json = { blockedPeers: others.map(({ info }) => info.peerId) };
  return Promise.all(side.map(({ client }) => client.request("PUT /v1/faults", { json })));
}

/** Cutting this link injects a fault, which closes the connections and refuses dials. */
export function injectedLink(group: Group): Link {
  const [left, right] = halvesOf(group);
  return {
    cut: () => Promise.all([block(left, right), block(right, left)]),
    restore: () => block(group, []),
  };
}

/** Splits the group in two, and writes on every node. Resolves when each has the writes of its half, and lists the other as failed. */
export async function splitGroup(group: Group): Promise<void> {
  await injectedLink(group).cut();
  await writeOn(group, "apart");
  for (const side of halvesOf(group)) {
    await untilWritten(side, side, "apart");
    await untilListed(side, "failed", group.length - side.length);
  }
}

/** Resolves when each node has all writes of the split, and lists all as alive. */
export async function healGroup(group: Group): Promise<void> {
  await injectedLink(group).restore();
  await untilWritten(group, group, "apart");
  await untilListed(group, "alive", group.length);
}
