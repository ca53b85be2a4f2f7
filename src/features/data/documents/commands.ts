import { liveAuthorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import { deleteAndReport } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeBlock, escapeText, humanBytes, isoTime } from "../../../cli/format.ts";
import { irreversibleHelp } from "../../../cli/irreversible.ts";
import { listPages, printListing } from "../../../cli/listing.ts";
import {
  limitOption,
  type ListingOptions,
  namespaceOption,
  type NamespaceOptions,
  prefixOption,
  startCursor,
} from "../../../cli/options.ts";
import { openOutputFile } from "../../../cli/output-file.ts";
import type { Output } from "../../../cli/output.ts";
import { outputModeOf } from "../../../cli/secret-output.ts";
import { type Column, timeColumn } from "../../../cli/table.ts";
import { erasureCommands } from "../erasure-commands.ts";
import { getChecked, rivalsError } from "./conflict-errors.ts";
import { editCommand } from "./edit-command.ts";
import { refreshCommand } from "./refresh-command.ts";
import { refusals } from "./refusals.ts";
import type { DocList } from "./routes.ts";

export function docCommands(doc: Command): void {
  doc.synonyms({
    cat: "get",
    dump: "export",
    follow: "watch",
    import: "edit",
    keys: "ls",
    merge: "edit",
    put: "edit",
    read: "get",
    save: "export",
    show: "get",
    subscribe: "watch",
    sync: "edit",
    tail: "watch",
    write: "edit",
  });
  doc
    .command("get")
    .summary("print a document")
    .description(
      "A document is a text that several people can edit concurrently, even offline. On a terminal, control characters are escaped. Lines in which rival edits have met are printed as they are, and named on stderr.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .examples("coterie doc get notes", "coterie doc get notes --json")
    .run(get);
  editCommand(doc);
  doc
    .command("export")
    .summary("write the current text of a document to a file")
    .description(
      "The file is written atomically. If rival edits have met in the document, the command writes nothing, shows the lines, and fails.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("-o, --output <file>", "write to a file instead of stdout")
    .examples("coterie doc export notes -o notes.md", "coterie doc export notes | wc -w")
    .run(exportText);
  doc
    .command("watch")
    .summary("print which documents change, as it happens")
    .description(
      "Prints one line per change: cursor, what happened, key, author and time. Pass a cursor to --cursor to continue after that change without missing any.",
    )
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .option("--cursor <cursor>", "continue after this cursor")
    .option("--from-start", "print all existing documents first")
    .examples("coterie doc watch", "coterie doc watch --prefix team/ --json")
    .run(watch);
  doc
    .command("ls")
    .summary("list documents in key order")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(limitOption())
    .option("-l, --long", "show size, writers and time")
    .examples("coterie doc ls", "coterie doc ls --prefix team/ --long")
    .runWithPrefix(ls);
  doc
    .command("del")
    .summary("delete a document")
    .description(
      "Edits that other members make before they learn of the deletion are deleted too, even if they make them later, as while offline. Their status then names the doc undo that brings them back.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("-y, --yes", irreversibleHelp)
    .examples("coterie doc del notes")
    .run(del);
  refreshCommand(doc);
  erasureCommands(doc, "doc");
}

async function get(
  call: CommandContext,
  key: string,
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const { client, out } = call;
  const target = { namespace: ns, key, file: fileFor(key) };
  const { rivals = [], ...found } = await getChecked(client, target);
  if (out.json) return out.printJson(rivals.length > 0 ? { ...found, rivals } : found);
  await printText(out, found.text);
  if (rivals.length === 0) return;
  const { message, hint = "" } = rivalsError(target, refusals.rivals.message, rivals);
  out.note(`${message}; ${call.runnable(hint)}`);
}

/** A file in the current directory for correcting a document. It keeps the extension, which names the format. */
function fileFor(name: string): string {
  return `rivals-${name.replaceAll(/[^\p{L}\p{N}.-]+/gu, "_").slice(-40)}`;
}

/** Exactly the text; on a terminal escaped, and with a final newline. */
async function printText(out: Output, text: string): Promise<void> {
  await out.write(out.tty ? escapeBlock(text) : text);
  if (out.tty && !text.endsWith("\n")) await out.write("\n");
}

async function exportText(
  { client, out }: CommandContext,
  key: string,
  { namespace: ns, output: file }: NamespaceOptions & { readonly output?: string },
): Promise<void> {
  const target = { namespace: ns, key, file: fileFor(file ?? key) };
  const { text, rivals = [] } = await getChecked(client, target);
  if (rivals.length > 0) throw rivalsError(target, refusals.rivals.message, rivals);
  if (file === undefined) return printText(out, text);
  const bytes = Buffer.from(text, "utf8");
  const sink = await openOutputFile(file, outputModeOf(ns));
  try {
    await sink.write(bytes);
    await sink.finish();
  } catch (error) {
    await sink.abort();
    throw error;
  }
  if (out.json) await out.printJson({ key, file, bytes: bytes.length });
  else out.noteOnTerminal(`wrote ${humanBytes(bytes.length)} to ${file}`);
}

type WatchOptions = NamespaceOptions & {
  readonly prefix?: string;
  readonly cursor?: string;
  readonly fromStart?: boolean;
};

/** Prints the name of the changed document and the author; `doc get` has the text. */
async function watch(call: CommandContext, options: WatchOptions): Promise<void> {
  const { client, out } = call;
  const nameOf = liveAuthorNames(call);
  const { namespace: ns, prefix } = options;
  const cursor = startCursor(options);
  const query = {
    types: "doc",
    ...(prefix === undefined ? {} : { prefix }),
    ...(cursor === undefined ? {} : { cursor }),
  };
  for await (const event of client.stream("GET /v1/watch/{ns}", { ns, query })) {
    const what = event.deleted ? "del" : "edit";
    const at = isoTime(Number(BigInt(`0x${event.stamp}`) >> 16n));
    const author = out.tty ? await nameOf(event.author) : event.author;
    if (out.json) await out.printJsonLine(event);
    else await out.printLine([event.cursor, what, escapeText(event.key), author, at].join("\t"));
  }
}

async function ls(call: CommandContext, options: ListingOptions): Promise<void> {
  const { client } = call;
  const ns = options.namespace;
  const documents = listPages(options, (query) =>
    client.request("GET /v1/doc/{ns}", { ns, query }),
  );
  const columns = options.long ? docColumns : undefined;
  await printListing(call, documents, ({ key }) => key, columns);
}

const docColumns: readonly Column<DocList["items"][number]>[] = [
  { title: "KEY", plain: ({ key }) => key, widthMax: 48 },
  timeColumn("WRITTEN", ({ writtenAt }) => writtenAt),
  { title: "WRITERS", plain: ({ writers }) => String(writers), right: true },
  { title: "ENTRIES", plain: ({ entries }) => String(entries), right: true },
  {
    title: "SIZE",
    plain: ({ bytes }) => String(bytes),
    human: ({ bytes }) => humanBytes(bytes),
    right: true,
  },
];

async function del(
  call: CommandContext,
  key: string,
  options: NamespaceOptions & { readonly yes?: boolean },
): Promise<void> {
  const target = { ns: options.namespace, key };
  const send = (): Promise<unknown> => call.client.request("DELETE /v1/doc/{ns}/{key}", target);
  await deleteAndReport(call, "doc", target, send, options);
}
