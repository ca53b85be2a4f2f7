/** Results of `problems` and `drain` that several features have. */
import type { LocalPort } from "../../api/local-port.ts";
import { plural } from "../../cli/format.ts";
import { type Problem, warning, type WarningCode } from "./problem.ts";

/** For the port that a setting opens, while another program uses it. */
export function portProblems(
  setting: "metrics.listen" | "web.listen",
  { problem }: Pick<LocalPort, "problem">,
): Problem[] {
  const fix = `free the port, or change ${setting} and restart the daemon`;
  return problem === undefined ? [] : [warning("PORT_UNAVAILABLE", problem, fix)];
}

/** For a feature's file in the data directory. */
export function fileProblems(code: WarningCode, message: string | undefined): Problem[] {
  const fix = "repair or remove the file";
  return message === undefined ? [] : [warning(code, message, fix)];
}

/** The result of `drain` for a number of things. */
export function underWay(count: number, one: string): string[] {
  return count === 0 ? [] : [plural(count, one)];
}
