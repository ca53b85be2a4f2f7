/** Results of `checks` and `drain` that several features have. */
import type { LocalPort } from "../api/local-port.ts";
import { plural } from "../cli/format.ts";
import type { DoctorCheckResult } from "./feature.ts";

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
