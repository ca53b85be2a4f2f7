/** The expectations about a scenario's own writes, and about what they have cost the daemons. */
import { plural } from "../../../src/cli/format.ts";
import { type WaitOptions, waitUntil } from "../../../src/host/wait.ts";
import { currentDifferenceLines } from "../../judge/evidence/differences.ts";
import { lossText, type NodeLosses } from "../../judge/model/losses.ts";
import { tally, type View } from "../../judge/model/load.ts";
import { waitForAgreement } from "../../judge/model/spaces.ts";
import { checkAll, type Workload } from "../../judge/model/workload.ts";
import { growthOf, hasGrown } from "../../judge/usage/samples.ts";
import { lastLogLine } from "../../lab/processes/log-end.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import type { NodeRecord } from "../../lab/record/schema.ts";
import { findLeaks, readResourceUsage, type ResourceUsage } from "../steps/status-report.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import type { ScenarioLoad } from "./load.ts";

/** Looking for losses reads everything. */
const lossesPollMs = 500;

export type CheckTarget = {
  /** Nodes that are looked at. */
  readonly on: readonly LiveNode[];
  /** Of the whole testnet. */
  readonly nodes: readonly NodeRecord[];
  readonly load: ScenarioLoad;
};
export type Wait = WaitOptions & { readonly signal: AbortSignal };

export async function checkWritable({ on, load }: CheckTarget, wait: Wait): Promise<CheckResult> {
  for (const workload of await load.open(wait.signal)) {
    for (const { node } of on) {
      if (await workload.writeOne(node.index, wait)) continue;
      const what = `no write to ${workload.kind} data within ${wait.timeoutMs / 1_000} s`;
      const line = lastLogLine(node);
      const log = line === "" ? "" : `; its log ends with: ${line}`;
      return inconclusive(`node ${node.index} acknowledged ${what}${log}`);
    }
  }
  return { ok: true, seen: "" };
}

/** Once the nodes show the same, nothing can repair a loss, so the first such view decides. */
export async function checkHealed({ on, load }: CheckTarget, wait: Wait): Promise<CheckResult> {
  const startedAt = performance.now();
  const sinceMs = (): number => performance.now() - startedAt;
  const results: EqualViews[] = [];
  for (const workload of await load.open(wait.signal))
    results.push(await waitForEqualViews(workload, on, wait, sinceMs));
  const { digestsMs, equalMs } = results[0]!;
  const difference = results.find((each) => each.difference !== undefined)?.difference;
  const healing = { digestsMs, equalMs, allEqualMs: sinceMs(), difference };
  const lost = on
    .map(({ node }, at) => {
      return { node: node.index, losses: results.flatMap(({ views }) => views[at]!.findings) };
    })
    .filter(({ losses }) => losses.length > 0);
  const observed = { healing, lost };
  if (difference !== undefined) {
    const lines = [
      `no agreement (${difference})`,
      ...(await currentDifferenceLines(on, wait.signal)),
    ];
    if (lost.length > 0) lines.push(lossText(lost, indexesOf(on)));
    return { ok: false, code: "TIMEOUT", seen: lines.join(";\n  "), observed };
  }
  if (lost.length > 0)
    return { ok: false, code: "PARTIAL", seen: lossText(lost, indexesOf(on)), observed };
  return { ok: true, seen: "all data equal, and nothing lost", observed };
}

type EqualViews = {
  readonly digestsMs: number;
  readonly equalMs: number;
  readonly difference: string | undefined;
  readonly views: readonly View[];
};

async function waitForEqualViews(
  workload: Workload,
  nodes: readonly LiveNode[],
  { timeoutMs, signal }: Wait,
  sinceMs: () => number,
): Promise<EqualViews> {
  for (;;) {
    const wait = { timeoutMs: Math.max(0, timeoutMs - sinceMs()), signal };
    const { difference = `${workload.kind}: the nodes show different values`, agreedMs } =
      await waitForAgreement([workload.space], nodes, wait);
    const digestsMs = sinceMs();
    const views = await Promise.all(nodes.map((live) => workload.viewRound(live)));
    const found = { digestsMs, equalMs: sinceMs(), views };
    if (agreedMs !== null && views.every(({ text }) => text === views[0]?.text))
      return { ...found, difference: undefined };
    if (sinceMs() > timeoutMs) return { ...found, difference };
  }
}

export async function checkNoLosses({ on, load }: CheckTarget, wait: Wait): Promise<CheckResult> {
  let lost: NodeLosses[] = [];
  const isWhole = async (): Promise<boolean> => {
    const all = on.map(async (live) => {
      return { node: live.node.index, losses: await checkAll(load.workloads, live) };
    });
    lost = (await Promise.all(all)).filter(({ losses }) => losses.length > 0);
    return lost.length === 0;
  };
  const ok = await waitUntil(isWhole, { everyMs: lossesPollMs, ...wait });
  const all = `${plural(tally(load.workloads).acknowledged, "acknowledged write")} on ${plural(on.length, "node")}`;
  if (!ok)
    return {
      ok,
      code: "PARTIAL",
      seen: `of ${all}, ${lossText(lost, indexesOf(on))}`,
      observed: { lost },
    };
  const doubt = load.whyUnproven();
  return doubt === undefined ? { ok, seen: `all ${all}` } : inconclusive(doubt);
}

function indexesOf(nodes: readonly LiveNode[]): number[] {
  return nodes.map(({ node }) => node.index);
}

/** It waits, since connections that have ended give their descriptors back only after a while. */
export async function checkNoLeaks({ on, load }: CheckTarget, wait: Wait): Promise<CheckResult> {
  const before = load.usageBefore;
  if (before.length === 0) return inconclusive("nothing was written");
  let after: ResourceUsage[] = [];
  const isReleased = async (): Promise<boolean> => {
    after = await Promise.all(on.map(readResourceUsage));
    return findLeaks(before, after).length === 0;
  };
  const ok = await waitUntil(isReleased, { everyMs: 500, ...wait });
  const leaked = findLeaks(before, after);
  const observed = { before, after, leaked };
  if (!ok) return { ok, code: "PARTIAL", seen: leaked.join("; "), observed };
  return { ok, seen: `${usageText(before)} before; ${usageText(after)} after`, observed };
}

function usageText(all: readonly ResourceUsage[]): string {
  const mib = Math.round(Math.max(...all.map(({ rssBytes }) => rssBytes)) / 2 ** 20);
  const files = all.flatMap(({ descriptors }) => descriptors ?? []);
  return `at most ${mib} MiB${files.length === 0 ? "" : ` and ${Math.max(...files)} open files`}`;
}

export function checkNoGrowth({ load }: CheckTarget): CheckResult {
  const { samples, lastedMs, hasSteadyNode } = load.sampler!;
  const growth = growthOf(samples, lastedMs, load.workloads.length, load.isFixed);
  if (growth.length === 0 && !hasSteadyNode)
    return { ok: true, seen: "not checked, since every node was restarted" };
  const grown = growth
    .filter(hasGrown)
    .map(({ node, what, after, most }) => `node ${node}: ${what} ${after}, over ${most}`);
  const seen = growth.length === 0 ? "too short to tell whether anything grew" : grown.join("; ");
  return { ok: seen === "", seen, observed: { growth } };
}
