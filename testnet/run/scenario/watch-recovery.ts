/** The step that watches a program after its last fault; recovery.ts judges what its clients achieve. */
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "../../../src/host/wait.ts";
import { isOpen } from "../../judge/checkers/clients.ts";
import { injectedFaultTexts } from "./always.ts";
import type { Evidence } from "./evidence.ts";
import type { EventualOptions } from "./eventually.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import { untilSettled } from "./judge.ts";
import type { RecoveryAction } from "./recovery-step.ts";
import { Recovery } from "./recovery.ts";

const underWayMs = 1_000;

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
      : await waitForClients(evidence, options);
  if (!result.ok || evidence.firstFault !== undefined) return result;
  return inconclusive("no fault was injected");
}

async function waitForClients(evidence: Evidence, options: EventualOptions): Promise<CheckResult> {
  const recovery = new Recovery(evidence.stage(options.withinMs));
  if (!evidence.isOptional) return untilSettled(recovery, () => evidence.operations(), options);
  // A request that is merely under way gets a moment to end.
  const begun = evidence.operations().length;
  const hasEnded = (): boolean => !evidence.operations().slice(0, begun).some(isOpen);
  recovery.judge(evidence.operations().slice(0, begun), 0);
  await waitUntil(hasEnded, { timeoutMs: underWayMs, everyMs: 100, signal: options.signal });
  const { result } = recovery.judge(evidence.operations(), 0);
  return result.ok ? result : inconclusive(result.seen);
}
