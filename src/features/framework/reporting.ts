/** Results of `problems`, `checks` and `drain` that several features have. */
import type { LocalPort } from "../../api/local-port.ts";
import { plural } from "../../cli/format.ts";
import type { DoctorCheckResult, RunningFeature } from "./feature.ts";
import { type Problem, warning, type WarningCode } from "./problem.ts";

type Report = Required<Pick<RunningFeature, "problems" | "checks">>;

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

/** For warnings about a part that the node runs without. It stays healthy, but `doctor` fails, since the installation is broken. */
export function reportSetup(name: string, problems: () => readonly Problem[]): Report {
  return {
    problems,
    checks: async () => checksOf(name, problems()).map((check) => ({ ...check, verdict: "fail" })),
  };
}

/** For the port that a setting opens, while another program uses it. */
export function reportPort(
  setting: "metrics.listen" | "web.listen",
  port: Pick<LocalPort, "problem">,
): Report {
  const fix = `free the port, or change ${setting} and restart the daemon`;
  return reportSetup(setting, () =>
    port.problem === undefined ? [] : [warning("PORT_UNAVAILABLE", port.problem, fix)],
  );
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
