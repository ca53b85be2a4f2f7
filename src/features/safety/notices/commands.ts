import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";

export function dismissCommand(command: Command): void {
  command
    .description(
      "When another member removes a folder, namespace or share of this node, or makes a folder read-only here, status and sync say so until you dismiss the notice. Status also names files that may have been damaged. Dismissing that notice lets their earlier versions expire, and it is not given again for those files. It also names hooks that have missed messages, and keys with work that was erased unseen; dismissing lets that work expire.",
    )
    .argument("[name]", "of the folder, namespace, share, hook or key (all)")
    .option("--dry-run", "only list the notices")
    .examples("coterie dismiss")
    .run(dismiss);
}

async function dismiss(
  { client, out }: CommandContext,
  name: string | undefined,
  { dryRun }: { readonly dryRun?: true },
): Promise<void> {
  const query = { ...(name !== undefined && { name }), ...(dryRun && { dryRun }) };
  const answer = await client.request("DELETE /v1/notices", { query });
  if (out.json) return out.printJson(answer);
  if (answer.dismissed.length === 0) out.note("there are no notices to dismiss");
  for (const { message } of answer.dismissed)
    await out.printWrapped(escapeText(dryRun ? message : `dismissed: ${message}`));
}
