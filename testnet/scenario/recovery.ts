/**
 * Watches a program after its last fault. It has recovered when:
 *
 * 1. Each client and each kind of operation that once succeeded succeeds again, or has finished.
 *    One that keeps trying in vain is a failure.
 * 2. A read has succeeded, since only a read shows what was lost; or some process leads.
 *    Otherwise the run is inconclusive.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Operation } from "../checkers/history.ts";
import { hasSucceeded } from "../checkers/inconclusive.ts";
import { injectedFaultTexts, pauseAfter } from "./always.ts";
import { type Evidence, outcomesText } from "./evidence.ts";
import type { EventualOptions } from "./eventually.ts";
import { type CheckResult, inconclusive } from "./expect.ts";
import type { RecoveryAction } from "./recovery-step.ts";

/** A client has finished when it begins nothing for a third of the deadline, and at least this. */
const quietMsMin = 3_000;
const stuckShownMax = 8;

export async function watchRecovery(
  { watchMs, clients }: RecoveryAction,
  evidence: Evidence,
  options: EventualOptions,
): Promise<CheckResult> {
  const leftMs = evidence.lastChange.at + watchMs - performance.now();
  await sleep(Math.max(0, leftMs), undefined, { signal: options.signal });
  const faults = injectedFaultTexts(evidence.dir);
  if (faults.length > 0) return { ok: true, seen: `not expected during ${faults.join(", ")}` };
  const result =
    clients === "ignored"
      ? { ok: true, seen: `watched for ${watchMs / 1_000} s, without a model` }
      : await waitForClients(clients, evidence, options);
  if (!result.ok || evidence.firstFault !== undefined) return result;
  return inconclusive("no fault was injected");
}

async function waitForClients(
  clients: RecoveryAction["clients"],
  evidence: Evidence,
  { withinMs, signal, onNotYet }: EventualOptions,
): Promise<CheckResult> {
  const startedAt = performance.now();
  const recovery = new Recovery(evidence.countAt(evidence.lastChange), clients, withinMs);
  for (let round = 0; ; round++) {
    const now = performance.now();
    const { result, isSettled } = recovery.judge(evidence.operations(), now - startedAt);
    if (evidence.isOptional) return result.ok ? result : inconclusive(result.seen);
    if (isSettled) return result;
    if (round === 0 && !result.ok) await onNotYet(result.seen);
    await sleep(pauseAfter(now), undefined, { signal });
  }
}

/** Applies the rules above to a growing history. */
export class Recovery {
  readonly #countBefore: number;
  readonly #clients: RecoveryAction["clients"];
  readonly #withinMs: number;
  /** For each group, its number of attempts, and when that last changed. */
  readonly #activity = new Map<string, { readonly count: number; readonly atMs: number }>();

  /** `countBefore` operations had begun when the last fault ended. */
  constructor(countBefore: number, clients: RecoveryAction["clients"], withinMs: number) {
    this.#countBefore = countBefore;
    this.#clients = clients;
    this.#withinMs = withinMs;
  }

  /** Returns the result so far, which is settled if there is no reason to wait any longer. */
  judge(all: readonly Operation[], nowMs: number): { result: CheckResult; isSettled: boolean } {
    const since = all.slice(this.#countBefore);
    const waiting = unservedGroups(all.slice(0, this.#countBefore), since).filter((group) =>
      this.#isActive(group, nowMs),
    );
    const stuck = waiting.filter(({ attempts }) => attempts.length > 0);
    const result = stuck.length > 0 ? stuckResult(stuck) : this.#checkProgress(all, since);
    return { result, isSettled: nowMs >= this.#withinMs || (result.ok && waiting.length === 0) };
  }

  #isActive({ name, attempts }: Group, nowMs: number): boolean {
    const last = this.#activity.get(name);
    if (last?.count === attempts.length) {
      return nowMs - last.atMs < Math.max(quietMsMin, this.#withinMs / 3);
    }
    this.#activity.set(name, { count: attempts.length, atMs: nowMs });
    return true;
  }

  #checkProgress(all: readonly Operation[], since: readonly Operation[]): CheckResult {
    const leader =
      all.findLast(({ name, endedAt }) => name === "lead" && endedAt === Infinity) ??
      since.findLast((each) => each.name === "lead" && hasSucceeded(each));
    if (leader !== undefined) return { ok: true, seen: `process ${leader.process} led` };
    if (since.length === 0 && this.#clients === "optional") {
      return { ok: true, seen: "the clients have finished" };
    }
    if (all[0]?.name === "lead") return inconclusive("no process led after the faults");
    if (since.length === 0) {
      return inconclusive(
        "no operation began after the faults: all clients have finished, crashed or hung",
      );
    }
    const seen = outcomesText(since);
    if (since.some((each) => each.name === "read" && hasSucceeded(each))) return { ok: true, seen };
    return inconclusive(`no read succeeded after the faults, so a loss would not show: ${seen}`);
  }
}

/** A client or a kind of operation, with its attempts since the last fault. */
type Group = { readonly name: string; readonly attempts: readonly Operation[] };

/** Clients such as `2-a` count as their node, since their names may change when it restarts. */
function clientOf({ process }: Operation): string {
  return `process ${/^(\d+)-/.exec(process)?.[1] ?? process}`;
}

/** A healthy program also refuses a `lead`, or a `cas` whose comparison fails. */
function shouldSucceed({ name, outcome }: Operation): boolean {
  return name !== "lead" && !(name === "cas" && outcome === "fail");
}

/** The groups that succeeded before but not since, unless they ended with a success. */
function unservedGroups(before: readonly Operation[], since: readonly Operation[]): Group[] {
  return [({ name }: Operation): string => name, clientOf].flatMap((nameOf) => {
    const later = Map.groupBy(since, nameOf);
    return [...Map.groupBy(before.filter(shouldSucceed), nameOf)].flatMap(([name, earlier]) => {
      const attempts = later.get(name) ?? [];
      if (!earlier.some(hasSucceeded)) return [];
      if (attempts.some(hasSucceeded)) return [];
      const isRefusedRightly = attempts.some((each) => !shouldSucceed(each));
      if (isRefusedRightly && attempts.every((each) => each.name === "cas")) return [];
      return attempts.length === 0 && earlier.at(-1)?.outcome === "ok" ? [] : [{ name, attempts }];
    });
  });
}

function stuckResult(stuck: readonly Group[]): CheckResult {
  const shown = stuck.slice(0, stuckShownMax);
  const names = shown.map(({ name }) => name).join(", ");
  const more = stuck.length > shown.length ? ` and ${stuck.length - shown.length} more` : "";
  const lines = shown.map(({ name, attempts }) => `  ${name}: ${outcomesText(attempts)}`);
  const summary = `no success since the faults ended for ${names}${more}`;
  return { ok: false, seen: [summary, ...lines].join("\n") };
}
