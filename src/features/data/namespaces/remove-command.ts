import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanBytes, plural } from "../../../cli/format.ts";
import { confirm } from "../../../cli/input.ts";
import { quote } from "../../../cli/next-steps.ts";
import { CoterieError } from "../../../core/errors.ts";
import { wouldAsk } from "../../safety/losses/farewell.ts";
import type { NamespaceRemoval } from "./schema.ts";

export async function remove(call: CommandContext, name: string, yes = false): Promise<void> {
  const { client, io, out } = call;
  const request = (ns: string, dryRun: boolean): Promise<NamespaceRemoval> =>
    client.request("DELETE /v1/namespaces/{ns}", { ns, query: { dryRun } });
  let removal = await request(name, !yes);
  printConsequences(call, removal);
  if (!yes) {
    if (!wouldAsk(call, yes)) {
      throw new CoterieError("USAGE", `this would delete ${removal.name} on every member`, {
        hint: `add --yes to do so, or delete only this node's copy with: coterie namespace purge ${quote(name)}`,
      });
    }
    // While the question is open, the name may get a successor, and a holder may return with more values.
    const exact = `${removal.name}.${removal.id}`;
    for (;;) {
      const finality =
        isUndoable(removal) || removal.retainingKeepers?.length ? "" : " This cannot be undone.";
      await confirm(io, `Remove ${removal.name} from every member?${finality}`);
      const away = uncounted(removal).map(({ peerId }) => peerId);
      if (away.length === 0) break;
      removal = await request(exact, true);
      const stillAway = uncounted(removal).filter(({ peerId }) => away.includes(peerId));
      if (stillAway.length === away.length) break;
      out.note("a holder has returned in the meantime");
      printConsequences(call, removal);
    }
    removal = await request(exact, false);
  }
  if (out.json) return out.printJson(removal);
  out.note(`removed ${removal.name}`);
  if (removal.keptHere !== undefined)
    out.note(
      escapeText(
        `this node keeps its copy: ${removal.keptHere}; see: ${call.commandLine("status")}`,
      ),
    );
}

function uncounted({ holders }: NamespaceRemoval): NamespaceRemoval["holders"] {
  return holders.filter(({ isCounted, online }) => !(isCounted ?? online));
}

function isUndoable({ isFolder, values, retentionMs, holders }: NamespaceRemoval): boolean {
  return !isFolder && values !== 0 && Boolean(retentionMs) && holders.length > 0;
}

function printConsequences(call: CommandContext, removal: NamespaceRemoval): void {
  for (const line of [...consequences(removal), ...wayBack(call, removal)])
    call.out.noteUnlessJson(escapeText(line));
}

function* wayBack(call: CommandContext, removal: NamespaceRemoval): Generator<string> {
  const { name, id, retainingKeepers = [], retentionMs = 0 } = removal;
  const days = (ms: number): string => plural(Math.round(ms / 86_400_000), "day");
  const undo = call.commandLine(`namespace undo ${quote(name)}`);
  if (isUndoable(removal))
    yield `  each holder keeps its copy for ${days(retentionMs)}, or as its state.historyDays says`;
  for (const keeper of retainingKeepers)
    yield `  ${keeper.name} keeps its sealed copy for ${days(keeper.retentionMs)}`;
  if (retainingKeepers.length > 0) {
    const purge = `namespace purge ${quote(`${name}.${id.slice(0, 8)}`)} --force`;
    yield `  to bring it back, run: ${undo}`;
    yield `  to free that space sooner, run: ${call.commandLine(purge)}`;
  } else if (isUndoable(removal)) yield `  to bring it back, run on a holder: ${undo}`;
}

function* consequences(removal: NamespaceRemoval): Generator<string> {
  const {
    name,
    id,
    creator,
    holders,
    keepers,
    retainingKeepers = [],
    values,
    bytes,
    isFolder,
  } = removal;
  const names = (some: typeof holders): string => some.map((each) => each.name).join(", ");
  const away = uncounted(removal);
  const amount =
    values === null ? "all its data" : `${plural(values, "value")} (${humanBytes(bytes ?? 0)})`;
  yield `${name}, created by ${creator}, id ${id.slice(0, 8)}`;
  if (holders.length === 0) yield `  no member has a ${keepers ? "readable " : ""}copy`;
  else yield `  removing it deletes ${amount} and its history on ${names(holders)}`;
  const deleting = keepers?.filter((each) => !retainingKeepers.some((kept) => kept.name === each));
  if (deleting?.length)
    yield `  the sealed copy on ${deleting.join(", ")} is deleted at once, with any changes that no holder has read`;
  if (isFolder) yield "  the folder stops syncing; each member keeps the files that it has now";
  if (away.length > 0 && values === null) {
    yield "  this node has no copy to count, so the holders keep what it has not seen until they restore or purge it";
  } else if (away.length > 0) {
    yield `  the count leaves out what is only on members that are away or not in sync: ${names(away)}`;
    yield "  they keep those writes until they restore or purge them";
  }
}
