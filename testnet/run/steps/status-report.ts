/** Prints the nodes of a testnet, and compares what their daemons use of the machine before and after a test. */
import { basename } from "node:path";
import type { Status } from "../../../src/client/client.ts";
import { humanBytes, humanDuration, shortPeerId } from "../../../src/cli/format.ts";
import type { Output } from "../../../src/cli/output.ts";
import type { Column } from "../../../src/cli/table.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import { descriptorsOf } from "../../../src/host/platform/processes/process-usage.ts";
import { logPath } from "../../lab/processes/launch.ts";
import { addressOf } from "../../lab/netns/namespaces.ts";
import { peersOf, programExit } from "../../lab/processes/program.ts";
import {
  connect,
  type LiveNode,
  nodeState,
  type NodeState,
  processState,
} from "../../lab/processes/nodes.ts";
import type { NodeRecord, TestnetRecord } from "../../lab/record/schema.ts";

const usageTimeoutMs = 10_000;

export type ResourceUsage = {
  readonly index: number;
  readonly rssBytes: number;
  readonly connections: number;
  /** Open file descriptors, sockets of connections among them; null where the system does not list them. */
  readonly descriptors: number | null;
};

export async function readResourceUsage({ node, client }: LiveNode): Promise<ResourceUsage> {
  const { connections, process } = await client.request("GET /v1/status", {
    timeoutMs: usageTimeoutMs,
  });
  const { rssBytes, pid } = process;
  return { index: node.index, rssBytes, connections, descriptors: descriptorsOf(pid) };
}

/** A daemon's heap grows in its first minutes; what grows without end is seen in long runs. */
const rssGrowthBytesMax = 256 * 1024 * 1024;
/** The thread of documents, made at the first, and requests under way bring a dozen and more. */
const descriptorGrowthMax = 32;

/** What node after node holds beyond what it may; a node that was started meanwhile is measured by what it was. */
export function findLeaks(
  before: readonly ResourceUsage[],
  after: readonly ResourceUsage[],
): string[] {
  return after.flatMap((now) => {
    const then = before.find(({ index }) => index === now.index);
    if (then === undefined) return [];
    const grownBytes = now.rssBytes - then.rssBytes;
    const grown = idleDescriptors(now) - idleDescriptors(then);
    return [
      ...(grownBytes > rssGrowthBytesMax
        ? [`node ${now.index} grew by ${Math.round(grownBytes / 2 ** 20)} MiB`]
        : []),
      ...(grown > descriptorGrowthMax
        ? [`node ${now.index} has ${grown} more open files besides its connections`]
        : []),
    ];
  });
}

function idleDescriptors({ descriptors, connections }: ResourceUsage): number {
  return (descriptors ?? connections) - connections;
}

const reportTimeoutMs = 5_000;

export type NodeReport = {
  readonly index: number;
  readonly name: string;
  readonly state: NodeState;
  readonly pid: number | null;
  /** The state of the program under test; null if the testnet has none, or no daemons. */
  readonly program: NodeState | null;
  /** How the program ended by itself, such as `exit code 1`; null if it did not. */
  readonly programExit: string | null;
  readonly peerId: string | null;
  readonly dataDir: string;
  readonly socketPath: string | null;
  readonly addresses: readonly string[];
  /** Of the partition; null when there is none, or when the node is in no group. */
  readonly group: number | null;
  /** Null when the daemon does not answer. */
  readonly connections: number | null;
  readonly members: number | null;
  readonly entries: number | null;
  readonly digest: string | null;
  readonly rssBytes: number | null;
  /** Since it started. */
  readonly cpuMs: number | null;
  /** Why it does not answer though it runs. */
  readonly error: string | null;
};

type DaemonFacts = Pick<
  NodeReport,
  "connections" | "members" | "entries" | "digest" | "rssBytes" | "cpuMs" | "error"
>;

const noFacts: DaemonFacts = {
  connections: null,
  members: null,
  entries: null,
  digest: null,
  rssBytes: null,
  cpuMs: null,
  error: null,
};

function factsOf({ connections, members, state, process: own }: Status): DaemonFacts {
  const { entries, digest } = state;
  const { rssBytes, cpuMs } = own;
  return { connections, members: members.alive, entries, digest, rssBytes, cpuMs, error: null };
}

async function queryDaemon(node: NodeRecord): Promise<DaemonFacts> {
  try {
    return factsOf(
      await connect(node).client.request("GET /v1/status", { timeoutMs: reportTimeoutMs }),
    );
  } catch (error) {
    return { ...noFacts, error: toCoterieError(error).message };
  }
}

export async function reportNode(node: NodeRecord, record: TestnetRecord): Promise<NodeReport> {
  const { index, name, peerId, dataDir, socketPath, addresses } = node;
  const state = nodeState(node);
  const group = record.partition?.findIndex((members) => members.includes(index)) ?? -1;
  return {
    index,
    name,
    state,
    pid: (node.process ?? node.program)?.pid ?? null,
    program: record.program?.isAlone === false ? processState(node.program) : null,
    programExit: processState(node.program) === "ended" ? (programExit(node) ?? "unknown") : null,
    peerId,
    dataDir,
    socketPath,
    addresses: record.program?.isAlone === true ? [programAddress(node, record)] : addresses,
    group: group < 0 ? null : group,
    ...(state === "running" && node.process !== null ? await queryDaemon(node) : noFacts),
  };
}

function programAddress(node: NodeRecord, record: TestnetRecord): string {
  return record.forwarder === undefined ? addressOf(node) : peersOf(record)[node.index]!;
}

export function reportNodes(record: TestnetRecord): Promise<NodeReport[]> {
  return Promise.all(record.nodes.map((node) => reportNode(node, record)));
}

const processColumns: readonly Column<NodeReport>[] = [
  { title: "NODE", plain: ({ index }) => String(index) },
  { title: "STATE", plain: ({ state, error }) => (error === null ? state : "no answer") },
  { title: "PID", plain: ({ pid }) => textOf(pid) },
];

const programColumn: Column<NodeReport> = {
  title: "PROGRAM",
  plain: ({ program }) => textOf(program),
};

const groupColumn: Column<NodeReport> = { title: "GROUP", plain: ({ group }) => textOf(group) };

const addressColumn: Column<NodeReport> = {
  title: "ADDRESS",
  plain: ({ addresses }) => textOf(addresses[0]),
  human: ({ addresses }) => textOf(addresses[0]?.replace(/\/p2p\/.*/, "")),
};

const daemonColumns: readonly Column<NodeReport>[] = [
  {
    title: "PEER",
    plain: ({ peerId }) => textOf(peerId),
    human: ({ peerId }) => (peerId === null ? "-" : shortPeerId(peerId)),
  },
  addressColumn,
  { title: "CONNS", plain: ({ connections }) => textOf(connections) },
  { title: "MEMBERS", plain: ({ members }) => textOf(members) },
  { title: "ENTRIES", plain: ({ entries }) => textOf(entries) },
  {
    title: "DIGEST",
    plain: ({ digest }) => textOf(digest),
    human: ({ digest }) => textOf(digest?.slice(0, 8)),
  },
  groupColumn,
  { title: "DATA", plain: ({ dataDir }) => dataDir, human: ({ dataDir }) => basename(dataDir) },
  {
    title: "RSS",
    plain: ({ rssBytes }) => textOf(rssBytes),
    human: ({ rssBytes }) => (rssBytes === null ? "-" : humanBytes(rssBytes)),
  },
  {
    title: "CPU",
    plain: ({ cpuMs }) => (cpuMs === null ? "-" : String(Math.round(cpuMs))),
    human: ({ cpuMs }) => (cpuMs === null ? "-" : humanDuration(cpuMs)),
  },
];

function textOf(value: string | number | null | undefined): string {
  return String(value ?? "-");
}

export async function printNodes(out: Output, nodes: readonly NodeReport[]): Promise<void> {
  const hasDaemons = nodes.some(({ peerId }) => peerId !== null);
  const hasPrograms = nodes.some(({ program }) => program !== null);
  const columns = hasDaemons ? daemonColumns : [addressColumn, groupColumn];
  const shown = [...processColumns, ...(hasPrograms ? [programColumn] : []), ...columns];
  await out.printTable(shown, nodes, ["DATA", "PEER", "ADDRESS", "CPU", "RSS", "PID"]);
  for (const { name, programExit: exit, dataDir } of nodes) {
    if (exit === null) continue;
    out.note(`the program on ${name} has ended: ${exit}; its output is in ${logPath(dataDir)}`);
  }
}
