/** Waits until the nodes agree: on the state, on who is alive, or on the size of the network. */
import type { Member } from "../../../src/client/client.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import type { NodeRecord } from "../../lab/record/schema.ts";
import { type WaitOptions, waitUntil } from "../../../src/host/wait.ts";

/** Asked more often, ten nodes on two cores spend much of their time on answering instead of agreeing. */
const digestPollMsMin = 250;
const digestPollMsPerNode = 20;
const digestTimeoutMs = 5_000;

/** Nodes with one and the same state; null digest and entries for those that did not answer. */
export type DigestGroup = {
  readonly nodes: readonly number[];
  readonly entries: number | null;
  readonly digest: string | null;
};

export type Convergence = {
  readonly equal: boolean;
  readonly tookMs: number;
  /** The largest first; one when all agree. */
  readonly groups: readonly DigestGroup[];
};

async function readDigest({ client }: LiveNode): Promise<Omit<DigestGroup, "nodes">> {
  try {
    const { entries, digest } = (
      await client.request("GET /v1/status", { timeoutMs: digestTimeoutMs })
    ).state;
    return { entries, digest };
  } catch {
    return { entries: null, digest: null }; // to the caller an answer like another: it cannot agree
  }
}

async function groupByDigest(nodes: readonly LiveNode[]): Promise<DigestGroup[]> {
  const views = await Promise.all(nodes.map(readDigest));
  const groups = Map.groupBy(nodes.keys(), (at) => JSON.stringify(views[at]));
  return [...groups.values()]
    .map((members) => ({
      nodes: members.map((at) => nodes[at]!.node.index),
      ...views[members[0]!]!,
    }))
    .toSorted((a, b) => b.nodes.length - a.nodes.length);
}

export function digestPollMs(nodes: readonly LiveNode[]): number {
  return Math.max(digestPollMsMin, digestPollMsPerNode * nodes.length);
}

/** Resolves when all nodes have the same public state, or the time is up. */
export async function waitForConvergence(
  nodes: readonly LiveNode[],
  options: WaitOptions,
): Promise<Convergence> {
  const startedAt = performance.now();
  const everyMs = digestPollMs(nodes);
  let found: DigestGroup[] = [];
  const equal = await waitUntil(
    async () => {
      found = await groupByDigest(nodes);
      return found.length === 1 && found[0]?.digest !== null;
    },
    { everyMs, ...options },
  );
  return { equal, tookMs: performance.now() - startedAt, groups: found };
}

/** `0-2 have 12 entries (digest ab12cd34)`. */
export function digestGroupText({ nodes, entries, digest }: DigestGroup): string {
  const who = formatNodeSet(nodes);
  if (digest === null) return `${who} do not answer`;
  return `${who} have ${entries} ${entries === 1 ? "entry" : "entries"} (digest ${digest.slice(0, 8)})`;
}

const statusPollMs = 250;
const membersTimeoutMs = 5_000;

/** `unknown` of a member that is not listed, `silent` when the observer does not answer. */
export type ReportedStatus = Member["status"] | "unknown" | "silent";

/** A node that reports another status of a member than expected. */
export type Disagreement = {
  readonly node: number;
  readonly about: number;
  readonly says: ReportedStatus;
};

export type MemberStatusResult = {
  readonly tookMs: number;
  readonly disagreements: readonly Disagreement[];
};

async function disagreementsOf(
  { node, client }: LiveNode,
  about: readonly NodeRecord[],
  wanted: ReportedStatus,
): Promise<Disagreement[]> {
  let said: ReadonlyMap<string, ReportedStatus> | undefined;
  try {
    const { members } = await client.request("GET /v1/members", { timeoutMs: membersTimeoutMs });
    said = new Map(members.map(({ peerId, status }) => [peerId, status]));
  } catch {
    said = undefined; // an answer like another: it says nothing of anybody
  }
  return about.flatMap(({ index, peerId }) => {
    const says = said === undefined ? "silent" : (said.get(peerId ?? "") ?? "unknown");
    return says === wanted || index === node.index
      ? []
      : [{ node: node.index, about: index, says }];
  });
}

/** Waits until all observers report the status `wanted` for all nodes of `about` except themselves. */
export async function waitForMemberStatus(
  observers: readonly LiveNode[],
  about: readonly NodeRecord[],
  wanted: ReportedStatus,
  options: WaitOptions,
): Promise<MemberStatusResult> {
  const startedAt = performance.now();
  let disagreements: Disagreement[] = [];
  await waitUntil(
    async () => {
      const found = await Promise.all(
        observers.map((each) => disagreementsOf(each, about, wanted)),
      );
      disagreements = found.flat();
      return disagreements.length === 0;
    },
    { everyMs: statusPollMs, ...options },
  );
  return { tookMs: performance.now() - startedAt, disagreements };
}

/** `0-3 say that 4 is alive; 2 says that 5 is suspect`. */
export function disagreementsText(disagreements: readonly Disagreement[]): string {
  const claims = Map.groupBy(disagreements, ({ about, says }) => `${about} is ${says}`);
  const texts = [...claims].map(([claim, found]) => {
    const nodes = formatNodeSet(found.map(({ node }) => node).toSorted((a, b) => a - b));
    return `${nodes} ${found.length === 1 ? "says" : "say"} that ${claim}`;
  });
  return texts.join("; ");
}

/** What every node with default settings reaches: three probers and two random links. */
const connectionsRequired = 5;
/** Asking is work for daemons that have other work: of all of them together about fifty times a second. */
const membershipPollMsMin = 200;
const membershipPollMsPerNode = 20;
const membershipTimeoutMs = 5_000;

/** How long a testnet may take to find itself: all daemons share the machine, and each hears of each. */
export function fullMembershipMs(count: number): number {
  return 60_000 + 3_000 * count;
}

export type FullMembership = {
  readonly whole: boolean;
  /** Nodes that count all members and have connections enough, by index. */
  readonly settled: readonly number[];
};

/**
 * Resolves when all is whole or the time is up. A node that does not answer is not settled. Only nodes that were not settled
 * yet are asked again, and at the end once all of them: answering is work, too.
 */
export async function waitForFullMembership(
  nodes: readonly LiveNode[],
  {
    connections = connectionsRequired,
    ...options
  }: WaitOptions & { readonly connections?: number | undefined },
  onProgress: (settled: readonly number[]) => void = () => undefined,
): Promise<FullMembership> {
  const everyMs = Math.max(membershipPollMsMin, membershipPollMsPerNode * nodes.length);
  const settled = new Set<LiveNode>();
  const ask = async (asked: readonly LiveNode[]): Promise<void> => {
    const answers = await Promise.all(
      asked.map((node) => isSettled(node, nodes.length, connections)),
    );
    for (const [at, node] of asked.entries()) {
      if (answers[at] === true) settled.add(node);
      else settled.delete(node);
    }
    onProgress(indexesOf(settled));
  };
  const whole = await waitUntil(
    async () => {
      await ask(nodes.filter((node) => !settled.has(node)));
      if (settled.size === nodes.length) await ask(nodes);
      return settled.size === nodes.length;
    },
    { everyMs, ...options },
  );
  return { whole, settled: indexesOf(settled) };
}

async function isSettled({ client }: LiveNode, count: number, wanted: number): Promise<boolean> {
  try {
    const status = await client.request("GET /v1/status", { timeoutMs: membershipTimeoutMs });
    const enough = Math.min(connectionsRequired, wanted, count - 1);
    return status.members.alive >= count && status.connections >= enough;
  } catch {
    return false; // it is busy or gone, which the caller reports
  }
}

function indexesOf(nodes: Iterable<LiveNode>): number[] {
  return Array.from(nodes, ({ node }) => node.index).toSorted((a, b) => a - b);
}
