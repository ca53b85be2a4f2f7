/** Results of `checks` and `drain` that several features have. */
import type { LocalPort } from "../api/local-port.ts";
import { plural } from "../cli/format.ts";
import type { DoctorCheckResult } from "./feature.ts";
import type { Problem } from "./problem.ts";

/** One check for each problem. Without problems, one that passes with the detail `fine`, if that is given. */
export function checksOf(
  name: string,
  problems: readonly Problem[],
  fine?: string,
): DoctorCheckResult[] {
  if (problems.length === 0 && fine !== undefined)
    return [{ name, verdict: "ok", detail: fine, remedy: null }];
  return problems.map(({ severity, message, fix }) => ({
    name,
    verdict: severity === "error" ? "fail" : "warn",
    detail: message,
    remedy: fix,
  }));
}

/** The check for the port that a setting opens. While another program uses the port, the node runs without it. */
export function checkPort(
  setting: "metrics.listen" | "web.listen",
  { problem }: Pick<LocalPort, "problem">,
): DoctorCheckResult[] {
  if (problem === undefined) return [];
  const remedy = `free the port, or change ${setting} and restart the daemon`;
  return [{ name: setting, verdict: "fail", detail: problem, remedy }];
}

/** The result of `drain` for a number of things. */
export function underWay(count: number, one: string): string[] {
  return count === 0 ? [] : [plural(count, one)];
}
