/** `coterie status --all` and `coterie status MEMBER`. Plain `status` does not load this. */
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import { exitCodes, toCoterieError } from "../../../core/errors.ts";
import { groupLines, groupProblemLines, plainGroupLines } from "./group-page.ts";
import { healthLimits } from "./limits.ts";
import type { GroupHealth } from "./schema.ts";
import type { StatusView } from "./status.ts";

/** The members get this share of `--timeout`, so that the answer arrives within it. */
const timeoutShare = 0.8;

export function groupView(
  call: CommandContext,
  member: string | undefined,
  verbose: boolean,
): StatusView {
  const { out } = call;
  return {
    json: () => requestGroup(call, member),
    async lines() {
      const group = await requestGroup(call, member);
      const rows = verbose ? Infinity : out.rows;
      const look = { columns: out.columns, rows, now: Date.now(), paint: out.paint };
      return out.tty ? groupLines(group, look) : plainGroupLines(group, look);
    },
    async check() {
      const group = await requestGroup(call, member).catch((thrown: unknown): GroupHealth => {
        const { message, hint } = toCoterieError(thrown);
        const reason = hint === undefined ? message : `${message}; ${call.runnable(hint)}`;
        return { healthy: false, summary: `No member was asked: ${reason}`, members: [] };
      });
      if (out.json) await out.printJson(group);
      else
        await out.printWrapped(
          [escapeText(group.summary), ...groupProblemLines(group)].join("\n- "),
        );
      return group.healthy ? exitCodes.ok : exitCodes.error;
    },
  };
}

async function requestGroup(
  { client, options: { timeout } }: CommandContext,
  member: string | undefined,
): Promise<GroupHealth> {
  const query = {
    ...(timeout !== undefined && {
      timeoutMs: Math.min(healthLimits.askMsMax, Math.floor(timeout * timeoutShare)),
    }),
    ...(member !== undefined && { member }),
  };
  return client.request("GET /v1/health/members", { query });
}
