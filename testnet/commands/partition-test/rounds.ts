/**
 * One round of the partition test: the nodes agree, the network is cut, all sides write, the network is healed. It
 * measures the time until all nodes show the same, and checks that against the history of the writes.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Finding } from "../../judge/model/check-history.ts";
import {
  countByKind,
  type CountsByKind,
  type Load,
  type Space,
  tally,
  type View,
} from "../../judge/model/load.ts";
import { verdictLines, waitForVerdict } from "../../judge/verdict/verdict.ts";
import { requireAgreement, waitForAgreement } from "../../judge/model/spaces.ts";
import type { TemporaryTestnet } from "../../run/steps/temporary-testnet.ts";
import { checkDaemons } from "../../lab/processes/crashes.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import type { PartitionPlan } from "./partitions.ts";
import { hasSignals } from "../../../src/host/process/process-tree.ts";

const convergeTimeoutMs = 60_000;
const sideConvergeTimeoutMs = 5_000;
/** A cut that comes and goes: so often, and away for this part of the time. */
const flapCount = 4;
const flapAway = 0.3;

type RoundOptions = {
  readonly testnet: TemporaryTestnet;
  readonly spaces: readonly Space[];
  /** Keys of the round begin so. */
  readonly prefix: string;
  readonly plan: PartitionPlan;
  readonly outage: Outage | undefined;
  readonly forMs: number;
  /** On each side, to each space. */
  readonly writes: number;
  readonly random: () => number;
  /** See Writers. */
  readonly plain?: boolean;
  /** `testnet heal`, however it is to be run. */
  readonly heal: () => Promise<void>;
};

export type Round = {
  readonly plan: PartitionPlan;
  readonly outage: Outage | undefined;
  /** From the start of the heal command until all nodes were seen to show the same in the first space; null if they never did in one. */
  readonly equalMs: number | null;
  /** Of it: the command, and then until digests were equal. */
  readonly healMs: number;
  readonly digestsMs: number;
  /** As `equalMs`, for all spaces. Folders wait for files to rest, and copies of sharded namespaces move back. */
  readonly allEqualMs: number | null;
  readonly difference: string | undefined;
  readonly acknowledged: number;
  readonly unanswered: number;
  readonly data: CountsByKind;
  /** The part of `data` that was acknowledged during the partition. */
  readonly whileCut: CountsByKind;
  /** Number of keys, set elements and files that were checked on each node. */
  readonly subjects: number;
  readonly findings: readonly Finding[];
  /** To look once more at the end of all rounds. */
  readonly check: () => Promise<Finding[]>;
};

/** Throws when the nodes do not agree before the cut, or a daemon has crashed. */
export async function runRound(options: RoundOptions): Promise<Round> {
  const { testnet, spaces, prefix, plan, outage, random, plain = false } = options;
  const loads = spaces.map((space) => space.begin({ prefix, random, plain }));
  checkDaemons(testnet.record().nodes);
  const nodes = testnet.live();
  await Promise.all(loads.map((load) => load.prepare(nodes)));
  await requireAgreement(spaces, nodes);
  for (const load of loads) load.agreed(nodes.map(({ node }) => node.index));
  await testnet.run("partition", ...plan.words);
  for (const load of loads) load.cut(plan.hears);
  const before = countByKind(loads);
  await Promise.all([
    ...spaces.map((space, at) => writeWhileCut(options, space, loads[at]!)),
    outage === undefined ? undefined : injectOutage(testnet, outage, options.forMs, random),
    plan.flaps ? flapPartition(testnet, plan, options.forMs) : undefined,
  ]);
  checkDaemons(testnet.record().nodes);
  const whileCut = countByKind(
    loads.map(({ kind, acknowledged, unanswered }) => ({
      kind,
      acknowledged: acknowledged - (before[kind] ?? 0),
      unanswered,
    })),
  );
  const healed = await healAndWait(options, loads);
  const check = async (): Promise<Finding[]> => {
    const views = await Promise.all(loads.map((load) => viewsOf(load, testnet.live())));
    return views.flat().flatMap(({ findings }) => findings);
  };
  const subjects = loads.reduce((sum, load) => sum + load.subjects, 0);
  return {
    plan,
    outage,
    ...healed,
    ...tally(loads),
    data: countByKind(loads),
    whileCut,
    subjects,
    check,
  };
}

/** In two halves; between them each side agrees, if it can, so that what it had seen by then is sure. */
async function writeWhileCut(options: RoundOptions, space: Space, load: Load): Promise<void> {
  const { testnet, plan, forMs, writes } = options;
  const signal = AbortSignal.timeout(4 * forMs + convergeTimeoutMs);
  const half = (): Promise<unknown> =>
    Promise.all(
      plan.sides.flatMap((side) =>
        side.map((node) =>
          load.writeMany(testnet, node, {
            count: writes / side.length / 2,
            forMs: forMs / 2,
            signal,
          }),
        ),
      ),
    );
  await half();
  const hasCopyOnEachNode = space.kind === "public" || space.kind === "private";
  if (hasCopyOnEachNode && !plan.flaps) await recordSideConvergence(options, space, load);
  await half();
}

async function recordSideConvergence(
  { testnet, plan }: RoundOptions,
  space: Space,
  load: Load,
): Promise<void> {
  const live = testnet.live();
  await Promise.all(
    plan.sides.map(async (side) => {
      const nodes = live.filter(({ node }) => side.includes(node.index));
      if (nodes.length === 0) return;
      const wait = { timeoutMs: sideConvergeTimeoutMs, everyMs: 100 };
      const { agreedMs } = await waitForAgreement([space], nodes, wait);
      if (agreedMs !== null) load.agreed(nodes.map(({ node }) => node.index));
    }),
  );
}

async function flapPartition(
  testnet: TemporaryTestnet,
  { words }: PartitionPlan,
  forMs: number,
): Promise<void> {
  for (let times = 0; times < flapCount; times++) {
    await sleep((forMs / flapCount) * (1 - flapAway));
    await testnet.run("heal");
    await sleep((forMs / flapCount) * flapAway);
    await testnet.run("partition", ...words);
  }
}

type HealResult = Pick<
  Round,
  "equalMs" | "allEqualMs" | "difference" | "healMs" | "digestsMs" | "findings"
>;

async function healAndWait(options: RoundOptions, loads: readonly Load[]): Promise<HealResult> {
  const startedAt = performance.now();
  const sinceMs = (): number => performance.now() - startedAt;
  await options.heal();
  const healMs = sinceMs();
  const nodes = options.testnet.live();
  const results: EqualViews[] = [];
  for (const [at, space] of options.spaces.entries()) {
    results.push(await waitForEqualViews(space, loads[at]!, nodes, sinceMs));
  }
  const allEqualMs = sinceMs();
  const difference =
    results.find((each) => each.difference !== undefined)?.difference ??
    (await reportedDifference(nodes));
  const { equalMs, digestsMs } = results[0]!;
  const findings = results.flatMap(({ views }) => views.flatMap((view) => view.findings));
  const times =
    difference === undefined ? { equalMs, allEqualMs } : { equalMs: null, allEqualMs: null };
  return { ...times, difference, healMs, digestsMs, findings };
}

/** The checkers have found the data equal, so the daemons must say so too. */
async function reportedDifference(nodes: readonly LiveNode[]): Promise<string | undefined> {
  const verdict = await waitForVerdict(nodes, { timeoutMs: convergeTimeoutMs });
  return verdict.agree ? undefined : verdictLines(verdict).join("; ");
}

type EqualViews = {
  readonly equalMs: number;
  readonly digestsMs: number;
  readonly difference: string | undefined;
  /** One when all are equal, else that of each node. */
  readonly views: readonly View[];
};

async function waitForEqualViews(
  space: Space,
  load: Load,
  nodes: readonly LiveNode[],
  sinceMs: () => number,
): Promise<EqualViews> {
  for (;;) {
    const timeoutMs = Math.max(0, convergeTimeoutMs - sinceMs());
    const { difference = `${space.kind}: the nodes show different values`, agreedMs } =
      await waitForAgreement([space], nodes, { timeoutMs });
    const digestsMs = sinceMs();
    const views = await viewsOf(load, nodes);
    const times = { equalMs: sinceMs(), digestsMs };
    if (agreedMs !== null && views.every(({ text }) => text === views[0]?.text)) {
      return { ...times, difference: undefined, views: views.slice(0, 1) };
    }
    if (sinceMs() > convergeTimeoutMs) return { ...times, difference, views };
  }
}

function viewsOf(load: Load, nodes: readonly LiveNode[]): Promise<View[]> {
  return Promise.all(nodes.map((live) => load.view(live)));
}

export type Outage = "kill" | "pause" | "kill and pause";
export const outageKinds: readonly Outage[] = hasSignals
  ? ["kill", "pause", "kill and pause"]
  : ["kill"];

const commands = { kill: ["kill", "start"], pause: ["pause", "resume"] } as const;

/** Each affects one node for two fifths of the time. With `kill and pause` the two overlap. */
async function injectOutage(
  testnet: TemporaryTestnet,
  outage: Outage,
  forMs: number,
  random: () => number,
): Promise<void> {
  const { nodes } = testnet.record();
  const first = Math.floor(random() * nodes.length);
  const second = (first + 1 + Math.floor(random() * (nodes.length - 1))) % nodes.length;
  const hit = async (verbs: readonly [string, string], node: number): Promise<void> => {
    await sleep(forMs * (0.1 + random() * 0.2));
    checkDaemons(nodes.filter(({ index }) => index === node)); // a restart would hide a crash
    await testnet.run(verbs[0], String(node));
    await sleep(forMs * 0.4);
    await testnet.run(verbs[1], String(node));
  };
  await Promise.all([
    ...(outage === "pause" ? [] : [hit(commands.kill, first)]),
    ...(outage === "kill" ? [] : [hit(commands.pause, second)]),
  ]);
}
