/** Turns problems into checks of `coterie doctor`, so that no problem is decided twice. */
import { localNetworkAdvice } from "../../../host/platform/network/local-network.ts";
import type { Problem } from "../../framework/problem.ts";
import type { problemRegistry } from "../../framework/problem-registry.ts";
import { isError, markConsequences } from "./consequences.ts";
import type { DoctorCheck } from "./schema.ts";

/** `check` names the check of the feature that reports the problem. */
export type CheckedProblem = Problem & { readonly check?: string };

export const aloneRemedy = [
  localNetworkAdvice ?? [],
  "where only HTTPS is allowed, a member needs a working wss:// address",
  "check the network and firewalls, or join with a new ticket",
  "if a member has moved, run: coterie ping MEMBER --address HOST",
]
  .flat()
  .join("; ");

/**
 * `doctor` judges the installation, and `status` whether the node can work now. So an occupied port fails `doctor` although the node
 * runs, and a laptop that is merely away from its network passes with a warning.
 */
const checkOfCode: Readonly<Record<string, Partial<DoctorCheck>>> = {
  CLOCK_WRONG: { name: "clock" },
  DATA_DIR_UNREADABLE: { name: "disk", verdict: "fail" },
  DISK_NEARLY_FULL: { name: "disk", verdict: "fail" },
  FAULTS_ENABLED: { name: "testing", verdict: "ok", remedy: null },
  FILES_LOST: { name: "key-files" },
  MEMBER_INCOMPATIBLE: { name: "versions", verdict: "fail" },
  NODE_ALONE: { name: "peers", verdict: "warn", remedy: aloneRemedy },
  NOT_ADMITTED: { name: "membership" },
  PLUGIN_FAULTY: { name: "plugins" },
  PORT_UNAVAILABLE: { verdict: "fail" },
  STATE_QUOTA: { name: "state" },
  STORE_READ_ONLY: { name: "state" },
  STORE_REPAIRED: { name: "damage" },
  TIMESTAMPS_AHEAD: { name: "state" },
  TOKENS_UNREADABLE: { verdict: "fail" },
} satisfies { [Code in keyof typeof problemRegistry]?: Partial<DoctorCheck> };

export function checkOf(problem: CheckedProblem): DoctorCheck {
  const { check = "health", code, message, fix, causedBy } = problem;
  return {
    name: check,
    verdict: isError(problem) ? "fail" : "warn",
    detail: message,
    remedy: fix,
    ...checkOfCode[code],
    code,
    ...(causedBy !== undefined && { causedBy }),
  };
}

/** Problems come first, and take the place of the check that has their name. */
export function withProblems(
  checks: readonly DoctorCheck[],
  problems: readonly CheckedProblem[],
): DoctorCheck[] {
  const derived = markConsequences(problems).map(checkOf);
  // The exit code counts hidden failures too, so their cause must show as a failure.
  const failing = new Set(
    derived.flatMap(({ verdict, causedBy }) => (verdict === "fail" && causedBy) || []),
  );
  for (const check of derived) if (failing.has(check.code!)) check.verdict = "fail";
  // A plugin may be named like a check, and must not replace what that check has found.
  const replaces = (problem: DoctorCheck, { name, verdict }: DoctorCheck): boolean =>
    problem.name === name &&
    (verdict === "ok" || verdict === "skip" || checkOfCode[problem.code!]?.name === name);
  return [...derived, ...checks.filter((check) => !derived.some((each) => replaces(each, check)))];
}
