import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import { confirm } from "../../../cli/input.ts";
import { CoterieError } from "../../../core/errors.ts";
import { printLosses, refuseNewLosses, wouldAsk } from "../../safety/losses/farewell.ts";
import type { KeeperRemoval } from "./schema.ts";

export async function remove(
  call: CommandContext,
  name: string,
  member: string,
  { yes = false }: { readonly yes?: boolean },
): Promise<void> {
  const { client, io, out } = call;
  const request = (dryRun: boolean): Promise<KeeperRemoval> =>
    client.request("DELETE /v1/keepers/{name}/members/{member}", {
      name,
      member,
      query: { dryRun },
    });
  const copy = `the sealed copy of ${name} on ${member}`;
  let removal = await request(!yes);
  printLosses(call, "warning: deleting the sealed copy puts data at risk:", removal.losses);
  if (!yes) {
    if (!wouldAsk(call, yes))
      throw new CoterieError("USAGE", `this would delete ${copy}`, { hint: "add --yes to do so" });
    await confirm(io, escapeText(`Delete ${copy}?`));
    refuseNewLosses(call, removal.losses, (await request(true)).losses);
    removal = await request(false);
  }
  if (out.json) return out.printJson(removal);
  out.note(
    escapeText(
      removal.isMember
        ? `${member} is no longer a keeper of ${name}, and deletes its copy once it hears of this.`
        : `${member} is no longer a member, so it cannot hear of this. Delete its data directory to free the space.`,
    ),
  );
}
