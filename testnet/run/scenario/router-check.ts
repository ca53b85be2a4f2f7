/** The check that runs throughout a Maelstrom test. */
import { setTimeout as sleep } from "node:timers/promises";
import type { RepeatedCheck } from "./always.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import { routerStatus } from "../../lab/processes/router-control.ts";

const askEveryMs = 400;

/** Holds while the programs run and keep to the protocol, and the router keeps up. */
export async function checkRouter(dir: string): Promise<CheckResult> {
  const { problem, refusals = [] } = await routerStatus(dir);
  if (problem === null) return { ok: refusals.length === 0, seen: refusals.join("\n") };
  return problem.verdict === "failed"
    ? { ok: false, seen: problem.text }
    : inconclusive(problem.text);
}

/** The router remembers its problem, so it need not be asked often. */
export function routerCheck(dir: string): RepeatedCheck {
  return async (isLast) => {
    if (!isLast) await sleep(askEveryMs);
    return checkRouter(dir);
  };
}
