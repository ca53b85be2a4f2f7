/**
 * Records what happens to a testnet while a scenario runs: the data of each node, and the faults. All times are
 * milliseconds since the first step began.
 */
import { statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type ActiveFault, activeFaults, type FaultKind } from "../../lab/faults/active-faults.ts";
import { withAppliedFaults } from "../../lab/faults/faults.ts";
import { reachableNodes } from "../../lab/record/partition.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { historyPath } from "../../lab/record/history-file.ts";
import type { GossipFigures } from "../maelstrom/figures.ts";
import type { JournalEntry } from "../maelstrom/message-journal.ts";
import type { OperationCounts } from "../../judge/checkers/inconclusive.ts";
import type { CountsByKind } from "../../judge/model/load.ts";
import type { Sample, Sampler } from "../../judge/usage/samples.ts";
import type { DataType } from "../../judge/model/snapshot.ts";
import type { NetKind } from "../../lab/netns/namespaces.ts";
import { readRecord } from "../../lab/record/testnet.ts";
import { connect, type LiveNode, type NodeState, nodeState } from "../../lab/processes/nodes.ts";
import type { NodeRecord, TestnetRecord } from "../../lab/record/schema.ts";
import { versionOf } from "../../judge/verdict/compare.ts";
import { type NodeData, readNodeData } from "../../judge/verdict/node-data.ts";
import { coarsen, groupByDigest } from "./agreement.ts";
import type { CheckResult } from "./check-result.ts";
import { markLogs } from "./log-marks.ts";
import type { HistorySize, OperationSpan } from "./operations.ts";
import type { WriteFates } from "./write-fates.ts";

/** `runs`: a program without a daemon that could answer. */
export type LaneState = "answers" | "runs" | "silent" | "paused" | "stopped";

/** A time in which a node showed one and the same. */
export type StateSpan = {
  readonly fromMs: number;
  readonly toMs: number;
  /** When the node was last asked and still showed it, if that was before `toMs`. */
  readonly seenMs?: number;
  readonly state: LaneState;
  /** Null unless it answers. */
  readonly digest: string | null;
  readonly entries: number | null;
  /** Stands for all of its data, where `digest` covers only the public state. */
  readonly version?: string;
  /** Nodes that agree with it, or that a program without a daemon can reach; null if it does not answer. */
  readonly group: string | null;
};

export type Lane = { readonly node: number; readonly stretches: readonly StateSpan[] };

export type FaultSpan = {
  readonly kind: FaultKind;
  readonly label: string;
  /** See `ActiveFault`. */
  readonly isolated?: readonly number[];
  readonly fromMs: number;
  readonly toMs: number;
};

export type Recording = {
  readonly lanes: readonly Lane[];
  readonly faults: readonly FaultSpan[];
  readonly historySizes: readonly HistorySize[];
};

export type StepResult = Pick<CheckResult, "code" | "observed"> & {
  readonly line: number;
  readonly kind: string;
  readonly text: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly ok: boolean;
  /** What was seen, in words. */
  readonly seen: string;
  /** The step is a check, although others of its kind only act. */
  readonly isAssertion?: true;
  /** The step saw too little to hold. It is `ok` only if the scenario allows that. */
  readonly inconclusive?: true;
  /** See `CheckResult`. */
  readonly warnings?: readonly string[];
};

/** True for steps that say something about the network or the program, and not only do something. */
export function isCheck({ kind, isAssertion }: StepResult): boolean {
  const kinds = ["expect", "run", "model", "program", "recovery", "finish", "availability"];
  return isAssertion ?? kinds.includes(kind);
}

/** The checks of the summary, the page and JUnit. A step that has failed counts too. */
export function checksOf(steps: readonly StepResult[]): StepResult[] {
  return steps.filter((step) => isCheck(step) || !step.ok);
}

/** What failed, if anything. If a program has ended, that explains what else did. */
export function findFailure(steps: readonly StepResult[]): StepResult | undefined {
  const failed = steps.filter(({ ok }) => !ok);
  const wrong = failed.filter(({ inconclusive }) => !inconclusive);
  const worst = wrong.length > 0 ? wrong : failed;
  return worst.find(({ kind }) => kind === "program") ?? worst[0];
}

/** The paths of what is kept of a run. */
export type RunFiles = {
  readonly dir: string;
  /** Leads to the same files until another run ends. */
  readonly latest: string | null;
  readonly logs: readonly string[];
  readonly history: string | null;
  readonly journal: string | null;
  readonly diagram: string | null;
  /** A sentence for each file that has reached its limit. */
  readonly cuts: readonly string[];
};

export type ScenarioReport = Omit<Recording, "historySizes"> & {
  readonly title: string;
  readonly file: string;
  readonly ok: boolean;
  /** Why the run proves nothing, although no check was contradicted. */
  readonly inconclusive?: string;
  /** The command's last sentence, if it has one of its own. */
  readonly verdict?: string;
  readonly nodes: number;
  readonly net: NetKind;
  /** The time of day from which all other times count. */
  readonly startedAt?: string;
  /** Of all steps, without the start of the daemons. */
  readonly tookMs: number;
  readonly upMs: number;
  readonly steps: readonly StepResult[];
  /** What the clients of the program under test wrote; null if nothing. */
  readonly history: string | null;
  readonly operations: readonly OperationSpan[];
  /** Only for a set or a log. */
  readonly writeCounts?: WriteFates;
  /** Only for a Maelstrom program. */
  readonly gossip?: GossipFigures;
  /** The messages of a Maelstrom program that are drawn. */
  readonly messages?: Readonly<Record<"first" | "aroundFailure", readonly JournalEntry[]>>;
  readonly files?: RunFiles | undefined;
  /** The run was interrupted, and there was no time to read its history into `operations`. */
  readonly isAbridged?: true;
  /** The end of each node's log. */
  readonly logs: readonly string[];
  /** Acknowledged writes of `write` and `load`. */
  readonly writes: Readonly<Record<DataType, number>>;
  /** All of these writes by outcome, and the acknowledged ones by kind of data. Absent if there were none. */
  readonly load?: { readonly counts: OperationCounts; readonly data: CountsByKind };
  /** What the nodes used during the load, if the scenario expects no growth. */
  readonly samples?: readonly Sample[];
};

type Pace = {
  /** The least time between two questions to a node. */
  readonly everyMs: number;
  /** Under writes, each answer is a new state. This many are kept for a node, and then folded into as many spans of its past. */
  readonly stretchesMax: number;
};
const usualPace: Pace = { everyMs: 250, stretchesMax: 1_000 };
/** A run that measures growth is long, and must disturb the nodes less. */
const samplingPace: Pace = { everyMs: 1_000, stretchesMax: 200 };
/** Asking is work for a node, so large testnets are asked less often. */
const recordMsPerNode = 20;
/** A node that takes longer is silent. */
const recordTimeoutMs = 1_500;
/** How often the size of the history is sampled, which is the resolution of latencies. */
export const historyMs = 10;

type ShownState = Pick<StateSpan, "state" | "digest" | "entries" | "version" | "group">;
type OngoingFault = ActiveFault & { readonly fromMs: number };

export class Recorder {
  /** `startedAt` in milliseconds since 1970. */
  readonly epochMs: number;
  readonly #dir: string;
  readonly #startedAt: number;
  readonly #everyMs: number;
  readonly #stretchesMax: number;
  readonly #sampler: Sampler | undefined;
  /** By node, since the last fold. They have no groups yet. */
  #stretches: StateSpan[][];
  #past: readonly Lane[] = [];
  readonly #clients = new Map<string, LiveNode>();
  /** The last answer of each node, by index. */
  readonly #answers: (NodeData | undefined)[] = [];
  readonly #loops: Promise<void>[];
  readonly #holding = new Map<string, OngoingFault>();
  readonly #ended: (OngoingFault & { readonly toMs: number })[] = [];
  readonly #historySizes: HistorySize[] = [];
  /** The record and the states of its nodes, as `recordFaults` last saw them. */
  #record: TestnetRecord;
  #states: NodeState[] = [];
  readonly #stopping = new AbortController();

  /** Begins at once; `startedAt` is on the clock of `performance.now`. */
  constructor(dir: string, startedAt: number, sampler?: Sampler) {
    this.#dir = dir;
    this.#sampler = sampler;
    this.#startedAt = startedAt;
    this.epochMs = Date.now() - this.#now();
    this.#record = readRecord(dir).record;
    const { nodes } = this.#record;
    const pace = sampler ? samplingPace : usualPace;
    this.#everyMs = Math.max(pace.everyMs, recordMsPerNode * nodes.length);
    this.#stretchesMax = pace.stretchesMax;
    this.#stretches = nodes.map(() => []);
    this.recordFaults();
    this.#loops = [
      this.#lookOn(),
      this.#measureHistory(),
      ...nodes.map(({ index }) => this.#watch(index)),
    ];
  }

  /** Takes down which faults hold now. */
  recordFaults(): void {
    const { record } = readRecord(this.#dir);
    this.#record = withAppliedFaults(record);
    this.#states = record.nodes.map(nodeState);
    const found = new Map(activeFaults(record, this.#states).map((fault) => [fault.label, fault]));
    const now = this.#now();
    for (const [key, begun] of this.#holding) {
      if (found.has(key)) continue;
      this.#holding.delete(key);
      this.#ended.push({ ...begun, toMs: now });
      this.#mark("ends", begun, now);
    }
    for (const [key, fault] of found) {
      if (this.#holding.has(key)) continue;
      this.#holding.set(key, { ...fault, fromMs: now });
      this.#mark("begins", fault, now);
    }
  }

  #mark(change: "begins" | "ends", fault: ActiveFault, atMs: number): void {
    // Operations get their times between two samples, which must not put them on the wrong side of a fault.
    this.#sampleHistory(atMs);
    if (fault.kind === "ended") return; // Nobody injected it.
    markLogs(this.#record, change, fault.label, this.epochMs + atMs);
  }

  /** Resolves when every node was asked once more. */
  async stop(): Promise<Recording> {
    this.#stopping.abort();
    await Promise.all(this.#loops);
    this.recordFaults();
    await Promise.all(this.#stretches.map((_, index) => this.#ask(index)));
    this.#sampleHistory();
    const endMs = this.#now();
    const faults = [
      ...this.#ended,
      ...[...this.#holding.values()].map((begun) => ({ ...begun, toMs: endMs })),
    ];
    return {
      lanes: this.#lanesUntil(endMs),
      faults: mergeFaultSpans(faults),
      historySizes: this.#historySizes,
    };
  }

  #lanesUntil(endMs: number): Lane[] {
    const recent = this.#stretches.map((all, node) => ({
      node,
      stretches: closeSpans(all, endMs),
    }));
    return groupByDigest(recent).map(({ node, stretches }) => {
      return { node, stretches: [...(this.#past[node]?.stretches ?? []), ...stretches] };
    });
  }

  /** Keeps the memory level, however long the scenario runs. */
  #fold(): void {
    const now = this.#now();
    this.#past = this.#lanesUntil(now).map((lane) => coarsen(lane, this.#stretchesMax));
    this.#stretches = this.#stretches.map((all) =>
      all.slice(-1).map((last) => ({ ...last, fromMs: now, toMs: now })),
    );
  }

  #now(): number {
    return Math.round(performance.now() - this.#startedAt);
  }

  async #lookOn(): Promise<void> {
    while (await this.#pause(this.#everyMs)) this.recordFaults();
  }

  async #measureHistory(): Promise<void> {
    if (this.#record.router !== undefined) return; // Its history has exact times.
    do this.#sampleHistory();
    while (await this.#pause(historyMs));
  }

  #sampleHistory(atMs = this.#now()): void {
    const bytes = statSync(historyPath(this.#dir), { throwIfNoEntry: false })?.size ?? 0;
    const sizes = this.#historySizes;
    // Only the first and the last sample of each size date any line.
    if (sizes.at(-1)?.bytes === bytes && sizes.at(-2)?.bytes === bytes) sizes.pop();
    sizes.push({ atMs, bytes });
  }

  /** All nodes are asked at the same times, so that those that agree are seen to. */
  async #watch(index: number): Promise<void> {
    do await this.#ask(index);
    while (await this.#pause(this.#everyMs - (this.#now() % this.#everyMs)));
  }

  /** False when it is over. */
  async #pause(ms: number): Promise<boolean> {
    const { signal } = this.#stopping;
    await sleep(ms, undefined, { signal }).catch(() => undefined);
    return !signal.aborted;
  }

  async #ask(index: number): Promise<void> {
    const askedMs = this.#now();
    const shown = await this.#shownBy(index);
    if (shown.state !== "answers") this.#answers[index] = undefined;
    const stretches = this.#stretches[index] ?? [];
    const last = stretches.at(-1);
    const fromMs = Math.max(askedMs, last?.fromMs ?? 0); // A fold may have come between.
    if (last !== undefined && hasSameState(last, shown)) {
      stretches[stretches.length - 1] = { ...last, ...shown, toMs: fromMs };
    } else {
      stretches.push({ fromMs, toMs: fromMs, ...shown });
    }
    if (stretches.length > this.#stretchesMax) this.#fold();
  }

  async #shownBy(index: number): Promise<ShownState> {
    const record = this.#record;
    const node = record.nodes[index];
    const state = this.#states[index];
    const nothing = { digest: null, entries: null, group: null };
    if (node === undefined || state === "stopped" || state === "ended") {
      return { state: "stopped", ...nothing };
    }
    if (state === "paused") return { state, ...nothing };
    if (record.program?.isAlone === true) {
      return {
        ...nothing,
        state: "runs",
        group: formatNodeSet(reachableNodes(record, record.nodes.length, index)),
      };
    }
    if (node.socketPath === null) return { state: "silent", ...nothing };
    try {
      const data = await readNodeData(
        this.#connect(node),
        { timeoutMs: recordTimeoutMs },
        (status) => this.#sampler?.noteDelay(index, status.process.loopDelayMaxMs),
      );
      this.#answers[index] = data;
      const version = versionOf(
        data,
        this.#answers.filter((each) => each !== undefined),
      );
      return { state: "answers", digest: data.digest, entries: data.entries, version, group: null };
    } catch {
      return { state: "silent", ...nothing }; // which is what the lane shows
    }
  }

  /** One client for as long as the socket stays, so that connections are kept. */
  #connect(node: NodeRecord): LiveNode {
    const path = node.socketPath ?? "";
    return this.#clients.getOrInsertComputed(path, () => connect(node));
  }
}

function hasSameState(a: ShownState, b: ShownState): boolean {
  return a.state === b.state && a.version === b.version && a.group === b.group;
}

/** Each up to where the next begins. */
function closeSpans(stretches: readonly StateSpan[], endMs: number): StateSpan[] {
  return stretches.map((stretch, at) => ({
    ...stretch,
    seenMs: stretch.toMs,
    toMs: stretches[at + 1]?.fromMs ?? endMs,
  }));
}

/** Faults of single nodes that begin and end together are one. */
function mergeFaultSpans(
  faults: readonly (OngoingFault & { readonly toMs: number })[],
): FaultSpan[] {
  const groups = Map.groupBy(faults, ({ kind, fromMs, toMs, node }) =>
    node === null ? Symbol("alone") : `${kind} ${fromMs} ${toMs}`,
  );
  return [...groups.values()]
    .map((same): FaultSpan => {
      const { kind, label, isolated, fromMs, toMs } = same[0]!;
      const nodes = same.flatMap(({ node }) => node ?? []).toSorted((a, b) => a - b);
      const text = nodes.length === 0 ? label : `${kind} ${formatNodeSet(nodes)}`;
      return { kind, label: text, ...(isolated && { isolated }), fromMs, toMs };
    })
    .toSorted((a, b) => a.fromMs - b.fromMs || a.toMs - b.toMs);
}
