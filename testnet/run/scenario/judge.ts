/** Judges decide about a growing history. They do no I/O, so a test can replay any client to them in virtual time. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Operation } from "../../judge/checkers/history.ts";
import { pauseAfter } from "./always.ts";
import type { EventualOptions } from "./eventually.ts";
import type { CheckResult } from "./check-result.ts";

/** What a judge knows of the run. The counts are of the operations that had begun by then. */
export type Stage = {
  readonly nodes: number;
  /** Undefined if no fault was injected. */
  readonly countAtFault: number | undefined;
  readonly countAtHeal: number;
  /** True if commands of the scenario drive or check the program, so that its clients may all have finished. */
  readonly drivesClients: boolean;
  readonly withinMs: number;
};

/** It is settled if there is no reason to wait any longer. */
export type Judgement = { readonly result: CheckResult; readonly isSettled: boolean };

export type Judge = { judge(all: readonly Operation[], nowMs: number): Judgement };

/** Most programs are ready by then. Later, people wonder what the test is waiting for. */
const quietMs = 1_000;

export async function untilSettled(
  judge: Judge,
  operations: () => readonly Operation[],
  { signal, onNotYet }: EventualOptions,
): Promise<CheckResult> {
  const startedAt = performance.now();
  for (let isTold = false; ;) {
    const now = performance.now();
    const { result, isSettled } = judge.judge(operations(), now - startedAt);
    const pauseMs = pauseAfter(now);
    if (isSettled) return result;
    if (!isTold && !result.ok && now - startedAt >= quietMs) {
      isTold = true;
      await onNotYet(result.seen);
    }
    await sleep(pauseMs, undefined, { signal });
  }
}
