import { unlockNode } from "./passphrase.ts";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, plural } from "../../cli/format.ts";

export function repairCommand(command: Command): void {
  command
    .description(
      "The daemon must be stopped. Keeps what can be read; the other members restore the rest as soon as the daemon runs. A daemon repairs its store automatically unless the file is truncated, as after an interrupted copy: then the whole file may still exist elsewhere.",
    )
    .examples("coterie repair")
    .run(repair);
}

async function repair(call: CommandContext): Promise<void> {
  const { out } = call;
  await unlockNode(call);
  const { repairNode } = await import("../repair-state.ts");
  const repaired = await repairNode(call.dataDir);
  if (out.json) return out.printJson(repaired ?? {});
  if (repaired === undefined) return out.printLine("the store is not damaged");
  const { entries, lostKeys, damagedRows, damagedPages, keptIn, endsVotes } = repaired;
  const lost = `${plural(damagedRows, "row")} and ${plural(damagedPages, "page")}`;
  await out.printWrapped(`kept ${plural(entries, "entry", "entries")}; ${lost} could not be read`);
  const missing =
    lostKeys > 0 ? `At least ${plural(lostKeys, "key")} lost a value` : "Keys may be missing";
  await out.printWrapped(`${missing}. Other members restore what they have.`);
  await out.printWrapped(
    "The repair erased this store's history, so undo cannot go back before it.",
  );
  if (endsVotes) {
    const command = call.commandLine("council voters NAME VOTERS");
    await out.printWrapped(
      `If this node was a council's voter, its vote has ended. To renew it, run: ${command}`,
    );
  }
  await out.printWrapped(`The damaged file is kept in ${escapeText(keptIn)}`);
  return out.printLine(`Next: ${call.commandLine("up")}`);
}
