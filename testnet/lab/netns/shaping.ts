/** Sends what crosses shaped links through the switch; see `switch.ts`. */
import { readFileSync } from "node:fs";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import { startInBackground } from "../background-process.ts";
import { type ProcessIdentity, signalProcess } from "../../../src/host/process/process-tree.ts";
import { appliedLinksPath, changeRecord } from "../record/testnet.ts";
import type { TestnetRecord } from "../record/schema.ts";
import {
  addressOf,
  configureNetwork,
  enterNamespaceWords,
  type Env,
  macOf,
  routerNetwork,
  switchAddress,
  underlayAddressOf,
  underlayNetwork,
  vxlanPort,
} from "./namespaces.ts";
import type { NatKind } from "./nat.ts";

const device = "shaped";
const networkId = 1;
const reloadMs = 5_000;
/** The routes of partitions, see `firewall.ts`, have 0 and win. */
const routeMetric = 10;

type Links = Pick<TestnetRecord, "nodes" | "links"> & { readonly nat: readonly NatKind[] };

/**
 * For `ip`, once for each node. The underlay's address is local without being that of a device, so that daemons do not
 * announce it. All packets go to the switch, whatever the MAC address, so the device needs no ARP.
 */
function deviceLines(index: number): string[] {
  return [
    `route add local ${underlayAddressOf(index)} dev eth0 table local`,
    `route add ${underlayNetwork}.0.0/16 dev eth0 src ${underlayAddressOf(index)}`,
    `link add ${device} address ${macOf(index)} type vxlan id ${networkId} local ${underlayAddressOf(index)} remote ${switchAddress} dstport ${vxlanPort} dev eth0`,
    `link set ${device} arp off up`,
  ];
}

/** Everything between two nodes of which one is behind a router goes through the switch, as well as shaped links. */
function routeLines(index: number, { nodes, links, nat }: Links): string[] {
  const isBehindRouter = (node: number): boolean => (nat[node] ?? "none") !== "none";
  const isShaped = (to: number): boolean =>
    links.some((link) => link.from === index && link.to === to);
  const viaSwitch = nodes
    .map((node) => node.index)
    .filter((to) => to !== index)
    .filter((to) => isBehindRouter(index) || isBehindRouter(to) || isShaped(to))
    .map((to) => `${addressOf(nodes[to]!)}/32`);
  const networks = nat.length === 0 ? viaSwitch : [...viaSwitch, `${routerNetwork}.0.0/16`];
  const routes = networks.map((network) => {
    return `route add ${network} dev ${device} src ${addressOf(nodes[index]!)} metric ${routeMetric}`;
  });
  return [`route flush dev ${device}`, ...routes];
}

type Shaping = {
  readonly dir: string;
  /** The script `coterie`. */
  readonly launcher: string;
  readonly env: Env;
};

/** Makes the namespaces keep to the links and routers on record. Throws `REFUSED` if the system has no VXLAN. */
export async function applyLinks(record: TestnetRecord, shaping: Shaping): Promise<void> {
  const { netns, nodes, links } = record;
  const { nat = [], holder, switch: running } = netns ?? {};
  if (holder === undefined || (links.length === 0 && nat.length === 0 && running === undefined)) {
    return;
  }
  const configure = (linesFor: (index: number, links: Links) => string[]): Promise<void[]> =>
    Promise.all(
      nodes.map(({ index }) => {
        const lines = linesFor(index, { nodes, links, nat });
        return configureNetwork(holder.pid, index, lines, shaping.env);
      }),
    );
  if (running === undefined) {
    const bridgeLines = [`address add ${switchAddress}/16 dev bridge`];
    await configureNetwork(holder.pid, undefined, bridgeLines, shaping.env);
    await configure(deviceLines).catch(refuse);
    const started = await startSwitch(holder, shaping);
    changeRecord(shaping.dir, (current) => {
      return { ...current, netns: { ...current.netns!, switch: started } };
    });
  } else {
    await reloadSwitch(running, shaping.dir, record);
  }
  await configure(routeLines);
}

/** What the switch has to know of the record. */
export function switchedText({ links, nodes }: TestnetRecord): string {
  return JSON.stringify({ links, addresses: nodes.map(addressOf) });
}

/** The switch keeps the mappings of its routers, which a new one would not have. */
async function reloadSwitch(
  running: ProcessIdentity,
  dir: string,
  record: TestnetRecord,
): Promise<void> {
  signalProcess(running, "SIGHUP");
  const isApplied = (): boolean =>
    readFileSync(appliedLinksPath(dir), "utf8") === switchedText(record);
  if (await waitUntil(isApplied, { timeoutMs: reloadMs })) return;
  throw new CoterieError("TIMEOUT", "the process that shapes links did not apply the change", {
    hint: "run the same command again",
  });
}

function refuse(error: unknown): never {
  const { message } = toCoterieError(error);
  throw new CoterieError("REFUSED", `this system cannot shape links: ${message}`, {
    hint: "it needs VXLAN devices; as root, try: modprobe vxlan",
  });
}

async function startSwitch(
  holder: ProcessIdentity,
  { dir, launcher, env }: Shaping,
): Promise<ProcessIdentity> {
  const words = [process.execPath, launcher, "testnet", "switch", "--dir", dir];
  const started = await startInBackground([...enterNamespaceWords(holder.pid), ...words], env);
  if (started === undefined) {
    throw new CoterieError("INTERNAL", "the process that shapes links did not start");
  }
  await started.release();
  return started.process;
}
