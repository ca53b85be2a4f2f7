/** Tells what became of the clients' writes, and at which fault they were acknowledged. */
import { plural } from "../../../src/cli/format.ts";
import { abridge, type Operation } from "../../judge/checkers/history.ts";
import {
  type CountedWrite,
  countWrites,
  noProof,
  type WriteCounts,
  writeCountsText,
} from "../../judge/checkers/write-counts.ts";
import type { OperationSpan } from "./operations.ts";
import type { FaultSpan, StepResult } from "./recorder.ts";
import type { Settled } from "./settle.ts";
import { periodText, timeAfter } from "./time-of-day.ts";

const troubleWords = {
  lost: "lost",
  undecided: "either lost or late",
  duplicated: "duplicated",
  late: "only late",
} as const;
type Trouble = keyof typeof troubleWords;

/** Writes that had the same trouble at the same fault. */
export type WriteGroup = {
  readonly fate: Trouble;
  readonly count: number;
  /** Such as `during partition 0 | 1-2` or `before kill 1`. */
  readonly when: string;
  /** The times of day of the first and the last acknowledgement. */
  readonly from: string;
  readonly to: string;
  /** The first few, with the lines of the history at which they began. */
  readonly examples: readonly { readonly value: string; readonly line: number }[];
};

export type WriteFates = WriteCounts & {
  readonly groups: readonly WriteGroup[];
  /** Why the undecided ones could not be decided. */
  readonly doubt?: string;
};

const examplesMax = 5;

type Run = {
  readonly nodes: number;
  readonly startedAt: string;
  readonly faults: readonly FaultSpan[];
  /** One for each operation. */
  readonly operations: readonly OperationSpan[];
};

/** What a failed step proves that has itself waited for the last reads. */
export function proofOfLastReads(
  { kind, fromMs, toMs }: StepResult,
  { faults, operations }: Pick<Run, "faults" | "operations">,
): Settled {
  if (faults.some((fault) => fault.toMs > toMs))
    return { ...noProof, doubt: "the run ended during a fault" };
  const count = operations.filter((each) => each.fromMs <= fromMs).length;
  const doubt = "the last reads of the clients do not settle it";
  return { readsFrom: count, writesUntil: kind === "finish" ? Infinity : count, doubt };
}

export function writeFates(
  all: readonly Operation[],
  model: "set" | "log",
  { doubt = "the run ended before all clients had read them", ...proof }: Settled,
  run: Run,
): WriteFates {
  const { counts, writes } = countWrites(all, model, { nodes: run.nodes, ...proof });
  const endMs = new Map(all.map((operation, at) => [operation, run.operations[at]!.toMs]));
  const msOf = ({ operation }: CountedWrite): number => endMs.get(operation)!;
  const groups = (Object.keys(troubleWords) as Trouble[]).flatMap((fate) => {
    const troubled = writes
      .filter((write) => (fate === "duplicated" ? write.isDuplicated : write.fate === fate))
      .toSorted((a, b) => msOf(a) - msOf(b))
      .map((write) => ({ ...write, ...momentOf(msOf(write), run.faults) }));
    const byMoment = Map.groupBy(troubled, ({ when, sinceMs }) => `${sinceMs} ${when}`);
    return Array.from(byMoment.values(), (same): WriteGroup => ({
      fate,
      count: same.length,
      when: same[0]!.when,
      from: timeAfter(run.startedAt, msOf(same[0]!)),
      to: timeAfter(run.startedAt, msOf(same.at(-1)!)),
      examples: same.slice(0, examplesMax).map(({ operation: { input, startedAt } }) => {
        return { value: abridge(JSON.stringify(input ?? null)), line: startedAt };
      }),
    }));
  });
  return { ...counts, groups, ...(counts.undecided > 0 && { doubt }) };
}

/** Between faults, the nearer one is named: a crash loses what came just before it. `sinceMs` tells repetitions of a fault apart. */
function momentOf(ms: number, faults: readonly FaultSpan[]): { when: string; sinceMs: number } {
  const active = faults.filter(({ fromMs, toMs }) => fromMs <= ms && ms <= toMs);
  const distance = ({ fromMs, toMs }: FaultSpan): number => Math.max(fromMs - ms, ms - toMs);
  const [nearest] = faults.toSorted((a, b) => distance(a) - distance(b));
  if (nearest === undefined) return { when: "without faults", sinceMs: 0 };
  if (active.length === 0) {
    const when = `${ms < nearest.fromMs ? "before" : "after"} ${nearest.label}`;
    return { when, sinceMs: nearest.fromMs };
  }
  const when = `during ${active.map(({ label }) => label).join(" and ")}`;
  return { when, sinceMs: active.at(-1)!.fromMs };
}

export function groupCountText({ count, fate }: WriteGroup): string {
  return `${count} ${troubleWords[fate]}`;
}

export function doubtText({ undecided, doubt }: WriteFates): string[] {
  return doubt === undefined
    ? []
    : [`cannot tell what became of ${plural(undecided, "write")}: ${doubt}`];
}

const printedGroupsMax = 6;

/** The counts, and a line for each of the worst groups. */
export function writeFatesText(fates: WriteFates): string {
  const lines = fates.groups.slice(0, printedGroupsMax).map((group) => {
    return `${groupCountText(group)}, acknowledged ${group.when}, at ${periodText(group.from, group.to)}`;
  });
  const more = fates.groups.length > printedGroupsMax ? ["the report lists the others"] : [];
  return [writeCountsText(fates), ...lines, ...more, ...doubtText(fates)].join("\n  ");
}
