import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, plural } from "../../../cli/format.ts";
import { namespaceOption, type NamespaceOptions } from "../../../cli/options.ts";
import { CoterieError } from "../../../core/errors.ts";
import { refreshDocuments, withDeletedText } from "../../safety/deleted-text/documents.ts";

export function refreshCommand(doc: Command): void {
  doc
    .command("refresh")
    .summary("replace a document by a fresh copy without its deleted text")
    .description(
      "A document keeps all text that was ever in it, and a member that gets access receives that too. A fresh copy has the same text and no past. A member whose edits it lacks, as after working offline, finds the doc undo that merges them in its status. Prints the documents that had deleted text.",
    )
    .argument("[key]", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("--all", "every document of the namespace that carries deleted text")
    .option("--dry-run", "only list the documents")
    .examples("coterie doc refresh notes", "coterie doc refresh --all -n @pay --dry-run")
    .run(refresh);
}

type RefreshOptions = NamespaceOptions & { readonly all?: boolean; readonly dryRun?: boolean };

async function refresh(
  call: CommandContext,
  key: string | undefined,
  { namespace, all = false, dryRun = false }: RefreshOptions,
): Promise<void> {
  const { client, out } = call;
  if (all === (key !== undefined)) throw new CoterieError("USAGE", "give either a key or --all");
  // A mistyped key must not pass for a document without deleted text.
  if (key !== undefined && dryRun)
    await client.request("GET /v1/doc/{ns}/{key}", { ns: namespace, key });
  const found =
    key === undefined || dryRun
      ? await Array.fromAsync(withDeletedText(call, namespace))
      : [{ namespace, key }];
  const chosen = found.filter((each) => all || each.key === key);
  const keys = (dryRun ? chosen : await refreshDocuments(call, chosen)).map((each) => each.key);
  if (out.json) return out.printJson({ keys });
  for (const each of keys) await out.printLine(escapeText(each));
  const did = dryRun ? "would make" : "made";
  out.noteOnTerminal(
    keys.length === 0
      ? "there is no deleted text"
      : `${did} a fresh copy of ${plural(keys.length, "document")}`,
  );
}
