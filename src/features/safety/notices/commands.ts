import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, plural } from "../../../cli/format.ts";
import { confirm } from "../../../cli/input.ts";
import { CoterieError } from "../../../core/errors.ts";

export function dismissCommand(command: Command): void {
  command
    .description(
      "Ends warnings about past events: what another member removed or made read-only, files that may be damaged, missed messages, rollbacks, repairs, dropped values, incidents on keepers, and work that was erased unseen. The earlier versions of such files may then expire, and those files are not reported again. Erased work may expire too, so without a name it asks first.",
    )
    .argument(
      "[name]",
      "of the folder, namespace, share, hook, key or member, as status prints it (all)",
    )
    .option("--dry-run", "only list the notices")
    .option("-y, --yes", "do not ask before it gives up all erased work")
    .examples("coterie dismiss")
    .run(dismiss);
}

async function dismiss(
  call: CommandContext,
  name: string | undefined,
  { dryRun, yes }: { readonly dryRun?: true; readonly yes?: true },
): Promise<void> {
  const { client, out } = call;
  if (name === undefined && !dryRun && !yes) await askAboutWork(call);
  const query = { ...(name !== undefined && { name }), ...(dryRun && { dryRun }) };
  const answer = await client.request("DELETE /v1/notices", { query });
  if (out.json) return out.printJson(answer);
  if (answer.dismissed.length === 0) out.note("there are no notices to dismiss");
  for (const { message } of answer.dismissed)
    await out.printWrapped(escapeText(dryRun ? message : `dismissed: ${message}`));
  if (answer.more > 0) out.note(`and ${plural(answer.more, "more notice")}`);
}

async function askAboutWork({ client, io }: CommandContext): Promise<void> {
  const { work } = await client.request("DELETE /v1/notices", { query: { dryRun: true } });
  if (work === 0) return;
  const what = `${plural(work, "erased change")} that only this node may have`;
  if (io.stdin.isTTY === true) return confirm(io, `Give up ${what}?`);
  throw new CoterieError("USAGE", `this would give up ${what}`, {
    hint: "add --yes to give them up, or list them with: coterie dismiss --dry-run",
  });
}
