/** Link faults as people write them (`--latency 50ms`), and how the daemons are told of all faults. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { CommandContext } from "../../../src/cli/context.ts";
import type { InjectedFaults, LinkFaults } from "../../../src/client/client.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { parseByteRate } from "../../../src/core/units.ts";
import { applyForwardedFaults } from "../loopback/forwarder-control.ts";
import { callRouter } from "../processes/router-control.ts";
import { applyPartition, blockedSendersOf } from "../netns/firewall.ts";
import { applyLinks } from "../netns/shaping.ts";
import { parseNodeSet } from "../record/node-set.ts";
import { changeRecord, readRecord } from "../record/testnet.ts";
import { type LiveNode, liveNodes, nodeState } from "../processes/nodes.ts";
import type {
  Link,
  LinkShape,
  NetworkFaults,
  NodeRecord,
  TestnetRecord,
} from "../record/schema.ts";
import { parseOneWay, partitionedFrom, blockedSenders } from "../record/partition.ts";

/** After an outage, all daemons start at once and answer slowly. */
const faultsTimeoutMs = 30_000;

type FaultPlan = Pick<
  TestnetRecord,
  "nodes" | "partition" | "oneWay" | "silent" | "links" | "netns"
>;

const noFaults: Omit<FaultPlan, "nodes" | "netns"> = { partition: null, oneWay: [], links: [] };

export type FaultFailure = { readonly index: number; readonly reason: string };

/**
 * The faults that one daemon injects. Between namespaces the network itself makes them all. On loopback both sides of a partition
 * get it; one-way partitions and link faults go to the receiver only.
 */
export function faultsForNode(plan: FaultPlan, index: number): InjectedFaults {
  const { partition, oneWay, silent, links } = plan.netns === undefined ? plan : noFaults;
  const peerOf = (other: number): string[] => [plan.nodes[other]?.peerId ?? []].flat();
  const deaf = new Set(silent ? blockedSendersOf(plan, index) : blockedSenders(oneWay, index));
  const shaped = links.filter(({ from, to }) => to === index && !deaf.has(from));
  return {
    blockedPeers: silent ? [] : partitionedFrom(partition, index).flatMap(peerOf),
    links: [
      ...[...deaf]
        .flatMap(peerOf)
        .map((peerId): LinkFaults => ({ peerId, stall: true, ...(silent && { silent }) })),
      ...shaped.flatMap(({ from, shape }) =>
        peerOf(from).map((peerId): LinkFaults => ({ peerId, ...shape })),
      ),
    ],
  };
}

/** For a node that is about to start again. Nobody else enforces a one-way cut for it. */
export function leaveStartFaults({ index, dataDir }: NodeRecord, record: TestnetRecord): void {
  if (!existsSync(join(dataDir, "identity.key"))) return;
  writeFileSync(join(dataDir, "start-faults.json"), JSON.stringify(faultsForNode(record, index)));
}

/** Makes the nodes keep to the faults on record. */
export async function applyFaults(
  nodes: readonly LiveNode[],
  record: TestnetRecord,
): Promise<FaultFailure[]> {
  const results = await Promise.all(
    nodes.map(async ({ node, client }): Promise<FaultFailure[]> => {
      try {
        await client.request("PUT /v1/faults", {
          json: faultsForNode(record, node.index),
          timeoutMs: faultsTimeoutMs,
        });
        return [];
      } catch (error) {
        return [{ index: node.index, reason: toCoterieError(error).message }];
      }
    }),
  );
  return results.flat();
}

export function faultFailuresText(failures: readonly FaultFailure[]): string {
  return failures.map(({ index, reason }) => `node ${index}: ${reason}`).join("; ");
}

/** The record with the faults that are known to hold, which is what reports show. */
export function withAppliedFaults(record: TestnetRecord): TestnetRecord {
  return { ...record, ...record.applied };
}

function networkFaultsOf({
  partition,
  oneWay,
  silent = false,
  links,
}: NetworkFaults): NetworkFaults {
  return { partition, oneWay, silent, links };
}

/** Notes that these faults hold. The record has others only if another command is changing them. */
function confirmed(current: TestnetRecord, faults: NetworkFaults): TestnetRecord {
  const record = { ...current };
  delete record.applied;
  const applied = networkFaultsOf(faults);
  return isDeepStrictEqual(applied, networkFaultsOf(record)) ? record : { ...record, applied };
}

/**
 * Changes the faults of the network, or throws and leaves them as they were. The change goes on record first, where the processes that
 * apply it read it, as does a node that starts meanwhile. Until it has succeeded, `applied` keeps the earlier faults.
 */
export async function changeFaults(
  { io }: CommandContext,
  dir: string,
  change: (record: TestnetRecord) => Partial<NetworkFaults>,
): Promise<void> {
  let changed: Partial<NetworkFaults> = {};
  const wanted = changeRecord(dir, (before) => {
    changed = change(before);
    return { ...before, ...changed, applied: networkFaultsOf(withAppliedFaults(before)) };
  });
  const apply = async (record: TestnetRecord): Promise<void> => {
    await applyPartition(record, io.env);
    if (changed.links !== undefined)
      await applyLinks(record, { dir, launcher: io.script, env: io.env });
    if (record.forwarder !== undefined) await applyForwardedFaults(record.forwarder);
    if (record.router !== undefined) await callRouter(dir, "applyFaults");
    if (record.netns === undefined) await applyToDaemons(dir, record);
  };
  try {
    await apply(wanted);
  } catch (error) {
    const earlier = Object.entries(wanted.applied!).filter(([name]) => name in changed);
    const restored = changeRecord(dir, (current) =>
      confirmed({ ...current, ...Object.fromEntries(earlier) }, withAppliedFaults(current)),
    );
    // What refused the change is likely to refuse this too, and the first error says why.
    await apply(restored).catch(() => undefined);
    throw error;
  }
  changeRecord(dir, (current) => confirmed(current, { ...withAppliedFaults(current), ...changed }));
}

/** Throws `PARTIAL`. A daemon that is starting, or was killed or paused meanwhile, gets its faults when it runs again. */
async function applyToDaemons(dir: string, record: TestnetRecord): Promise<void> {
  const nodes = liveNodes(record.nodes);
  const isServing = (node: NodeRecord): boolean =>
    node.addresses.length > 0 && nodeState(node) === "running";
  const failures = (await applyFaults(nodes, record)).filter(({ index }) =>
    [record, readRecord(dir).record].every((each) => isServing(each.nodes[index]!)),
  );
  if (failures.length === 0) return;
  throw new CoterieError(
    "PARTIAL",
    `${failures.length} of ${nodes.length} running nodes did not apply the change (${faultFailuresText(failures)})`,
    { hint: "run the same command again" },
  );
}

export type LinkDirection = Pick<Link, "from" | "to">;

function linkUsageError(message: string): never {
  throw new CoterieError("USAGE", message, {
    hint: "a link is written 0 1 (both ways) or '0>1' (what 0 sends to 1); sets of nodes also work",
  });
}

/** `0-1 4` both ways, `0-1>4` one way. Throws `USAGE`. */
export function parseDirections(words: readonly string[], count: number): LinkDirection[] {
  const [first = "", second] = words;
  const arrow = parseOneWay(first, count);
  if (arrow !== undefined && second === undefined) return directionsBetween(arrow.from, arrow.to);
  if (arrow !== undefined || second === undefined) return linkUsageError("a link needs two ends");
  const [a, b] = [parseNodeSet(first, count), parseNodeSet(second, count)];
  const both = [...directionsBetween(a, b), ...directionsBetween(b, a)];
  return [...new Map(both.map((each) => [`${each.from}>${each.to}`, each])).values()];
}

function directionsBetween(from: readonly number[], to: readonly number[]): LinkDirection[] {
  const all = from.flatMap((a) => to.flatMap((b) => (a === b ? [] : [{ from: a, to: b }])));
  return all.length > 0 ? all : linkUsageError("a node has no link to itself");
}

/** Bits a second of `512kbit`, `1Mbit` or `2MB/s`. Throws `USAGE`. */
export function parseRate(text: string): number {
  const bits = (parseByteRate(text) ?? 0) * 8;
  if (bits >= 1_000 && bits <= 1e12) return bits;
  return linkUsageError(`--rate must be a bit rate such as 512kbit or 1mbit, not "${text}"`);
}

/** Of `0.1` or `10%`. Throws `USAGE` for 0 and for more than 1. */
export function parseProbability(text: string): number {
  if (text === "1")
    throw new CoterieError("USAGE", "a probability of 1 is ambiguous", {
      hint: "write 1% or 100%",
    });
  const [, number = "", percent] = /^(\d{0,3}(?:\.\d{1,6})?)(%?)$/.exec(text) ?? [];
  const value = Number(number) / (percent === "%" ? 100 : 1);
  if (value > 0 && value <= 1) return value;
  throw new CoterieError("USAGE", `a probability must look like 0.1 or 10%, not "${text}"`);
}

/** Options of `testnet link`: milliseconds, bits a second, and a probability. */
export type ShapeOptions = {
  readonly latency?: number;
  readonly jitter?: number;
  readonly loss?: number;
  readonly rate?: number;
  readonly stall?: boolean;
  readonly reset?: number;
};

/** Throws `USAGE` for a link without any option. */
export function toShape({ latency, jitter, loss, rate, stall, reset }: ShapeOptions): LinkShape {
  const shape: LinkShape = {
    ...(latency !== undefined && { latencyMs: latency }),
    ...(jitter !== undefined && { jitterMs: jitter }),
    ...(loss !== undefined && { loss }),
    ...(rate !== undefined && { bitsPerSecond: rate }),
    ...(stall && { stall }),
    ...(reset !== undefined && { resetPerSecond: reset }),
  };
  if (Object.keys(shape).length > 0) return shape;
  return linkUsageError(
    "the link needs one of --latency, --jitter, --loss, --rate, --stall, --reset and --clear",
  );
}

export function isAmong(directions: readonly LinkDirection[], link: LinkDirection): boolean {
  return directions.some(({ from, to }) => from === link.from && to === link.to);
}

/** The links with these directions given the shape, or cleared when there is none. */
export function withShape(
  links: TestnetRecord["links"],
  directions: readonly LinkDirection[],
  shape: LinkShape | undefined,
): Link[] {
  const others = links.filter((link) => !isAmong(directions, link));
  return shape === undefined
    ? others
    : [...others, ...directions.map((direction) => ({ ...direction, shape }))];
}

export function formatShape({
  latencyMs,
  jitterMs,
  loss,
  bitsPerSecond,
  stall,
  resetPerSecond,
}: LinkShape): string {
  return [
    ...(latencyMs === undefined ? [] : [`latency ${latencyMs} ms`]),
    ...(jitterMs === undefined ? [] : [`jitter ${jitterMs} ms`]),
    ...(loss === undefined ? [] : [`loss ${100 * loss} %`]),
    ...(bitsPerSecond === undefined ? [] : [`rate ${bitsPerSecond / 1_000} kbit/s`]),
    ...(stall === true ? ["stalled"] : []),
    ...(resetPerSecond === undefined ? [] : [`reset ${resetPerSecond} a second`]),
  ].join(", ");
}

export function formatLink({ from, to, shape }: Link): string {
  return `${from} > ${to}: ${formatShape(shape)}`;
}
