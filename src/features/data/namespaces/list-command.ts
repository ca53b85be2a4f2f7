import type { PrivateNamespaceSummary } from "../../../api/schema.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanCount, humanDuration } from "../../../cli/format.ts";
import type { Column } from "../../../cli/table.ts";
import { exitCodes } from "../../../core/errors.ts";
import { systemNamespaces } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import type { RemovedCopy } from "./schema.ts";

const columns: readonly Column<PrivateNamespaceSummary>[] = [
  { title: "NAME", plain: ({ name }) => name },
  { title: "ID", plain: ({ id }) => id, human: ({ id }) => id.slice(0, 8) },
  { title: "CREATOR", plain: ({ creator }) => creator },
  { title: "ACCESS", plain: ({ access }) => access },
  { title: "HERE", plain: ({ copy, copies }) => copy ?? (copies ? "no copy" : "not joined") },
  {
    title: "READY COPIES",
    plain: ({ readyCopies }) => String(readyCopies),
    human: ({ readyCopies, copies, keepers }) =>
      `${readyCopies}${copies ? ` of ${copies}` : ""}${keepers ? `, sealed on ${keepers.join(", ")}` : ""}`,
  },
];

const removedColumns: readonly Column<RemovedCopy>[] = [
  { title: "COPY", plain: ({ name }) => name },
  { title: "REMOVED BY", plain: ({ removedBy }) => removedBy },
  {
    title: "VALUES",
    plain: ({ keeper, values }) => (keeper === undefined ? String(values) : `sealed on ${keeper}`),
  },
  {
    title: "KEPT",
    plain: ({ keptUntil }) => (keptUntil === null ? "-" : new Date(keptUntil).toISOString()),
    human: ({ keptUntil }) =>
      keptUntil === null
        ? "until restored or purged"
        : `for ${humanDuration(Math.max(0, keptUntil - Date.now()))}`,
  },
];

/** A terminal shows both kinds. Scripts get one, since they pass the names on to commands for that kind. */
export async function ls(
  call: CommandContext,
  options: { readonly public?: boolean; readonly removed?: boolean },
): Promise<number | void> {
  if (options.public) return printPublic(call);
  const { client, out } = call;
  const answer = await client.request("GET /v1/namespaces");
  const { removed = [] } = answer;
  if (options.removed) return printRemoved(call, removed);
  if (out.json) return out.printJson(answer);
  if (removed.length > 0) {
    const command = call.commandLine("namespace ls --removed");
    out.noteOnTerminal(`There are copies of removed namespaces; list them with: ${command}`);
  }
  if (out.tty) {
    const { namespaces, truncated } = await requestPublic(call);
    const names = namespaces.map(({ name }) => name).join(", ") || "none";
    await out.printWrapped(escapeText(`Public: ${names}${truncated ? ", and perhaps more" : ""}`));
    if (answer.namespaces.length === 0) return out.printLine("Private: none");
    await out.printLine("\nPrivate:");
  }
  return out.printTable(columns, answer.namespaces);
}

async function printRemoved(call: CommandContext, removed: readonly RemovedCopy[]): Promise<void> {
  const { out } = call;
  if (out.json) return out.printJson({ removed });
  if (removed.length === 0) return out.noteOnTerminal("this node has no such copy");
  await out.printTable(removedColumns, removed);
  out.noteOnTerminal(`Restore one with: ${call.commandLine("namespace undo COPY")}`);
  out.noteOnTerminal(`Delete one with: ${call.commandLine("namespace purge COPY --force")}`);
}

async function printPublic(call: CommandContext): Promise<number> {
  const { out } = call;
  const answer = await requestPublic(call);
  if (out.json) await out.printJson(answer);
  else for (const { name } of answer.namespaces) await out.printLine(escapeText(name));
  if (!answer.truncated) return exitCodes.ok;
  out.noteUnlessJson(`there may be more; a node lists at most ${humanCount(limits.namespacesMax)}`);
  return exitCodes.partial;
}

type PublicNamespaces = {
  readonly namespaces: readonly { readonly name: string }[];
  readonly truncated: boolean;
};

/** Uses the status, in which daemons of every release list them without reading all keys. */
async function requestPublic({ client }: CommandContext): Promise<PublicNamespaces> {
  const { namespaces } = (await client.request("GET /v1/status")).state;
  return {
    namespaces: namespaces.flatMap(({ name }) => (systemNamespaces.includes(name) ? [] : { name })),
    truncated: namespaces.length >= limits.namespacesMax,
  };
}
