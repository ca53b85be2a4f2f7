/**
 * Adds what only the command line can see to the daemon's report of its health. The code for service managers would add a tenth to the
 * time of `status`, so it is loaded only when it is needed.
 */
import type { CommandContext } from "../../cli/context.ts";
import { CoterieError } from "../../core/errors.ts";
import type { Health } from "../../features/status/health/schema.ts";
import { hasEntries } from "../../host/platform/autostart/entry-folders.ts";

export async function amendHealth(call: CommandContext, health: Health): Promise<Health> {
  return withStaleEntry(call, await withCauseOfAbsence(call, health));
}

async function withCauseOfAbsence(call: CommandContext, health: Health): Promise<Health> {
  const [first] = health.problems;
  if (first?.code !== "NOT_RUNNING") return health;
  const { explainNotRunning } = await import("./job-problems.ts");
  const absent = new CoterieError(first.code, first.message, { hint: first.fix });
  const { message, hint: fix = first.fix } = await explainNotRunning(call, absent);
  return { ...health, problems: [{ ...first, message, fix }] };
}

/** The daemon does not know its entry, so its own advice to restart would leave autostart broken. */
async function withStaleEntry(call: CommandContext, health: Health): Promise<Health> {
  if (!hasEntries(call.io.env)) return health;
  const stale = await (await import("./stale-entry.ts")).staleEntry(call);
  if (stale === undefined) return health;
  const [code, fix] = ["RESTART_NEEDED", stale.fix];
  const problems = health.problems.map((each) => (each.code === code ? { ...each, fix } : each));
  if (!problems.some((each) => each.code === code))
    problems.push({ code, severity: "warning", message: stale.message, fix });
  return { ...health, problems };
}
