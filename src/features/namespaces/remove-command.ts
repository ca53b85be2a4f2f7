import type { CommandContext } from "../../cli/context.ts";
import { escapeText, humanBytes, plural } from "../../cli/format.ts";
import { confirm } from "../../cli/input.ts";
import { quote } from "../../cli/next-steps.ts";
import { CoterieError } from "../../core/errors.ts";
import { wouldAsk } from "../losses/farewell.ts";
import type { NamespaceRemoval } from "./schema.ts";

export async function remove(call: CommandContext, name: string, yes = false): Promise<void> {
  const { client, io, out } = call;
  const request = (ns: string, dryRun: boolean): Promise<NamespaceRemoval> =>
    client.request("DELETE /v1/namespaces/{ns}", { ns, query: { dryRun } });
  let removal = await request(name, !yes);
  for (const line of consequences(removal)) out.noteUnlessJson(escapeText(line));
  if (!yes) {
    if (!wouldAsk(call, yes)) {
      throw new CoterieError("USAGE", `this would delete ${removal.name} on every member`, {
        hint: `add --yes to do so, or delete only this node's copy with: coterie namespace purge ${quote(name)}`,
      });
    }
    await confirm(io, `Remove ${removal.name} from every member? This cannot be undone.`);
    // The name may have got a successor while the question was open.
    removal = await request(`${removal.name}.${removal.id}`, false);
  }
  if (out.json) return out.printJson(removal);
  out.note(`removed ${removal.name}`);
}

function* consequences(removal: NamespaceRemoval): Generator<string> {
  const { name, id, creator, holders, values, bytes, isFolder } = removal;
  const names = (some: typeof holders): string => some.map((each) => each.name).join(", ");
  const away = holders.filter(({ online }) => !online);
  const older = holders.filter(({ needsUpgrade }) => needsUpgrade);
  const amount =
    values === null ? "all its data" : `${plural(values, "value")} (${humanBytes(bytes ?? 0)})`;
  yield `${name}, created by ${creator}, id ${id.slice(0, 8)}`;
  if (holders.length === 0) yield "  no member has a copy";
  else yield `  removing it deletes ${amount} and its history on ${names(holders)}`;
  if (isFolder) yield "  the folder stops syncing; each member keeps the files that it has now";
  if (away.length > 0)
    yield `  members that are away follow when they return, and save their unsent writes: ${names(away)}`;
  if (older.length > 0)
    yield `  older versions lose access, but keep their copy until they are upgraded: ${names(older)}`;
}
