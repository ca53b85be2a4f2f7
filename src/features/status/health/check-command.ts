/**
 * `coterie status --check`: a health check for scripts and containers. Exit code 0 means healthy, and 1 everything else, a
 * daemon that does not answer included: Docker reserves the other codes.
 */
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import { exitCodes, toCoterieError } from "../../../core/errors.ts";
import { runnableFix } from "../../safety/sync/text.ts";
import { copyLines } from "./copies-text.ts";
import { splitHeadline } from "./shown-problems.ts";
import type { Health } from "./schema.ts";

/** Adds to the daemon's report what only the command line can see. */
export type AmendHealth = (call: CommandContext, health: Health) => Promise<Health>;

export async function checkHealth(call: CommandContext, amend: AmendHealth): Promise<number> {
  const { out } = call;
  const health = await amend(call, await requestHealth(call));
  if (out.json) await out.printJson(health);
  else {
    await out.printWrapped(escapeText(health.summary));
    const { headline, others } = splitHeadline(health);
    for (const problem of headline === undefined ? others : [headline, ...others]) {
      const { message, fix } = problem;
      const lead = problem === headline ? "" : `${call.runnable(message)}; `;
      await out.printWrapped(
        `- ${escapeText(lead + runnableFix(fix, (text) => call.runnable(text)))}`,
      );
    }
    for (const line of copyLines(health.copies)) await out.printWrapped(escapeText(line));
  }
  return health.healthy ? exitCodes.ok : exitCodes.error;
}

async function requestHealth(call: CommandContext): Promise<Health> {
  try {
    return await call.client.request("GET /v1/health");
  } catch (thrown) {
    const { code, message, hint = "for details, run: coterie doctor" } = toCoterieError(thrown);
    return {
      healthy: false,
      summary: "The daemon does not answer.",
      problems: [{ code, severity: "error", message, fix: hint }],
    };
  }
}
