/**
 * Lets `status` and `doctor` warn of a daemon that is older than the command. No daemon notices a version that is installed in
 * another directory.
 */
import type { Client } from "../../../client/client.ts";
import { isOlder, upgradeHint } from "../../../cli/older-daemon.ts";
import { stillRuns } from "../../../core/versions.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import type { Doctor, Health, Status } from "./schema.ts";
import { problemView } from "./status-problems.ts";

async function olderDaemonProblems(
  status: Status,
  reported: readonly string[],
): Promise<Problem[]> {
  const ending = stillRuns(status.version);
  if (reported.some((message) => message.endsWith(ending))) return [];
  if (!(await isOlder(status.version))) return [];
  return [
    warning("RESTART_NEEDED", `a newer version is installed, ${ending}`, upgradeHint(status, true)),
  ];
}

export async function withOlderDaemonProblem(health: Health, status: Status): Promise<Health> {
  const reported = health.problems.map(({ message }) => message);
  const added = await olderDaemonProblems(status, reported);
  return { ...health, problems: [...health.problems, ...added.map(problemView)] };
}

export async function withOlderDaemonCheck(report: Doctor, client: Client): Promise<Doctor> {
  // A daemon whose store has failed may have a report, but no status.
  const status = await client.request("GET /v1/status").catch(() => undefined);
  if (status === undefined) return report;
  const reported = report.checks.map(({ detail }) => detail);
  const added = await olderDaemonProblems(status, reported);
  // `status` loads this module too, and must not wait for the registry.
  const { checkOf } = await import("./problem-checks.ts");
  return { ...report, checks: [...report.checks, ...added.map(checkOf)] };
}
