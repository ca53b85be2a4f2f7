import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanBytes } from "../../../cli/format.ts";
import { usageLimits } from "./limits.ts";
import type { Group } from "./schema.ts";
import {
  groupTitle,
  partTitle,
  placeNames,
  quotaText,
  totalText,
  withoutIdleQuotas,
} from "./text.ts";

const nameColumns = 40;
const sizeColumns = 10;

export function usageCommand(command: Command): void {
  command
    .description(
      "Lists live data, deletions, history and caches for each namespace and folder, the shares and the jobs, with their quotas and how to free them. The total is that of du for the data directory and the synchronized folders. It samples large namespaces, and lists the directories of all folders.",
    )
    .option("--all", "also list the quotas of which less than 1% is used")
    .examples("coterie usage", "coterie usage --all", "coterie usage --json")
    .run(usage);
}

async function usage(call: CommandContext, { all }: { readonly all?: boolean }): Promise<void> {
  const { client, out } = call;
  const timeoutMs = call.timeoutMs(usageLimits.timeoutMs);
  const report = await client.request("GET /v1/usage", { timeoutMs });
  if (out.json) return out.printJson(report);
  const groups = all ? report.groups : withoutIdleQuotas(report.groups);
  for (const group of groups) await printGroup(call, group);
  await out.printWrapped(totalText(report));
  if (!all) await out.printWrapped(call.runnable("For quotas below 1%, run: coterie usage --all"));
  for (const problem of report.uncounted) out.note(`warning: could not count ${problem}`);
}

async function printGroup(call: CommandContext, group: Group): Promise<void> {
  const { out } = call;
  await out.printWrapped(out.paint("bold", escapeText(groupTitle(group))));
  for (const part of group.parts) {
    const { bytes, place, advice } = part;
    const size = humanBytes(bytes).padStart(sizeColumns);
    await out.printWrapped(`  ${partTitle(part).padEnd(nameColumns)}${size}  ${placeNames[place]}`);
    if (advice !== null) await out.printWrapped(`    ${escapeText(call.runnable(advice))}`);
  }
  for (const quota of group.quotas) {
    await out.printWrapped(`  ${quota.name.padEnd(nameColumns)}${quotaText(quota)}`);
  }
  await out.printLine("");
}
