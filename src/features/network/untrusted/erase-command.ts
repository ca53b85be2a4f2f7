import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { plural } from "../../../cli/format.ts";
import { confirm } from "../../../cli/input.ts";
import { CoterieError } from "../../../core/errors.ts";

export function eraseLeftoversCommand(command: Command): void {
  command
    .summary("erase the user data on this untrusted member")
    .description(
      "An untrusted member keeps the keys that it got from members on 0.8.0 until a trusted member has taken them. This gives them up at once, with their history and the cached files of shares, and restarts the daemon. Sealed copies stay.",
    )
    .option("-y, --yes", "do not ask")
    .examples("coterie network erase-leftovers")
    .run(erase);
}

async function erase(
  { client, io, out }: CommandContext,
  { yes }: { readonly yes?: true },
): Promise<void> {
  const route = "DELETE /v1/network/leftovers";
  const { entries } = await client.request(route, { query: { dryRun: true } });
  const amount = plural(entries, "entry", "entries");
  if (entries > 0 && !yes) {
    const risk = `this node may have the only copy of ${amount}`;
    const hint = "save them with: coterie export FILE; then add --yes";
    if (io.stdin.isTTY !== true) throw new CoterieError("USAGE", risk, { hint });
    await confirm(io, `Erase them, although ${risk}?`);
  }
  const answer = await client.request(route);
  if (out.json) return out.printJson(answer);
  if (entries === 0) return out.printLine("this node has no user data");
  const when = answer.isRestarting ? "restarts now to erase" : "erases, at its next start,";
  return out.printLine(`the daemon ${when} ${amount}`);
}
