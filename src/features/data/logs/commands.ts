import { valueBody } from "../../../api/client/client.ts";
import type { WriteResult } from "../../../api/schema.ts";
import { liveAuthorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import { deleteAndReport } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { checkFileSyntax } from "../../../cli/file-syntax.ts";
import { clockTime, escapeText, isoTime, plural, valueText } from "../../../cli/format.ts";
import {
  readChunks,
  readValue,
  toValueInput,
  type ValueInput,
  type ValueOptions,
} from "../../../cli/input.ts";
import { irreversibleHelp } from "../../../cli/irreversible.ts";
import { listPages, printListing } from "../../../cli/listing.ts";
import {
  parseCountOption,
  limitOption,
  type ListingOptions,
  namespaceOption,
  type NamespaceOptions,
  prefixOption,
} from "../../../cli/options.ts";
import type { Output } from "../../../cli/output.ts";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { type LineBytes, LineSplitter } from "../../../core/line-splitter.ts";
import { asUtf8 } from "../../../core/text-file.ts";
import { erasureCommands } from "../erasure-commands.ts";
import { logLimits } from "./limits.ts";
import type { LogItemView } from "./routes.ts";

export function logCommands(log: Command): void {
  log.synonyms({
    add: "append",
    cat: "tail",
    follow: "tail",
    get: "tail",
    put: "append",
    read: "tail",
    show: "tail",
    write: "append",
  });
  log
    .command("append")
    .summary("append an item to a log")
    .description(
      "All nodes can append to the same log. They read its items in the same order, by the time of writing. An item is a value as in kv put.",
    )
    .argument("<name>", "name of the log")
    .argument("[value]", "the item; - reads it from stdin")
    .addOption(namespaceOption())
    .option("--file <file>", "read the item from a file")
    .option("--json-value", "the item is JSON")
    .option("--bytes", "the item is arbitrary bytes")
    .option("--lines", "append each line of stdin (-) or of --file as an item")
    .examples(
      "coterie log append diary 'it rains'",
      "make 2>&1 | coterie log append builds - --lines",
    )
    .run(append);
  log
    .command("tail")
    .summary("print the last items of a log")
    .description(
      "The oldest comes first. With --follow, new items are printed as they reach this node, which may be out of order after a network partition.",
    )
    .argument("<name>", "name of the log")
    .addOption(namespaceOption())
    .option("--tail <n>", "how many items (10)", parseCountOption)
    .option("-f, --follow", "keep printing new items")
    .option("--before <position>", "only items before this position (from --json)")
    .examples("coterie log tail diary", "coterie log tail diary --follow --json")
    .run(tail);
  log
    .command("ls")
    .summary("list logs")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(limitOption())
    .examples("coterie log ls")
    .runWithPrefix(ls);
  log
    .command("del")
    .summary("delete a log")
    .description(
      "Items that other members append before they learn of the deletion are deleted too, even if they append them later, as while offline. Their status then names the log undo that brings them back.",
    )
    .argument("<name>", "name of the log")
    .addOption(namespaceOption())
    .option("-y, --yes", irreversibleHelp)
    .examples("coterie log del diary")
    .run(del);
  erasureCommands(log, "log");
}

const carriageReturn = 0x0d;
const lineFeed = Uint8Array.of(0x0a);

type AppendOptions = NamespaceOptions & ValueOptions & { readonly lines?: boolean };

async function append(
  call: CommandContext,
  key: string,
  given: string | undefined,
  options: AppendOptions,
): Promise<void> {
  if (options.lines) return appendLines(call, key, given, options);
  const { client, out, io } = call;
  checkFileSyntax(out, given);
  const value = await readValue(given, options, io.stdin);
  const result = await client.request("POST /v1/log/{ns}/{key}", {
    ns: options.namespace,
    key,
    ...valueBody(value),
  });
  if (out.json) await out.printJson(result);
  else out.noteOnTerminal(`appended ${plural(value.bytes.length, "byte")}`);
}

/** One batch after the other, so that the lines keep their order. */
async function appendLines(
  { client, out, io }: CommandContext,
  key: string,
  given: string | undefined,
  options: AppendOptions,
): Promise<void> {
  const source = given ?? options.file;
  if (source === undefined || (given !== undefined && given !== "-")) {
    throw new CoterieError("USAGE", "--lines reads stdin or a file", {
      hint: "give - as the value, or --file FILE",
    });
  }
  let written = 0;
  let last: WriteResult | undefined;
  const batch: ValueInput[] = [];
  const send = async (): Promise<void> => {
    if (batch.length === 0) return;
    const items = batch.splice(0);
    last = await appendItems(client, { ns: options.namespace, key }, items);
    written += items.length;
  };
  for await (const lines of readLines(readChunks(source, io.stdin), options)) {
    try {
      for (const line of lines) {
        if (batch.push(toValueInput(line, options)) === logLimits.linesMax) await send();
      }
    } finally {
      await send(); // also the lines before an invalid one
    }
  }
  if (out.json) await out.printJson({ written, stamp: last?.stamp ?? "0".repeat(16) });
  else out.noteOnTerminal(`appended ${plural(written, "line")}`);
}

function appendItems(
  client: CommandContext["client"],
  log: { readonly ns: string; readonly key: string },
  items: readonly ValueInput[],
): Promise<WriteResult> {
  const bytes = Buffer.concat(items.flatMap((item) => [item.bytes, lineFeed]));
  const body = valueBody({ kind: items[0]!.kind, bytes });
  return client.request("POST /v1/log/{ns}/{key}/lines", { ...log, ...body });
}

/** The lines of each chunk. Not by `node:readline`, which decodes them and also splits at other characters. Throws `TOO_LARGE`. */
async function* readLines(
  chunks: AsyncIterable<Uint8Array>,
  { bytes }: ValueOptions,
): AsyncGenerator<Iterable<Uint8Array>> {
  const splitter = new LineSplitter(limits.valueBytesMax);
  const toItems = function* (lines: Iterable<LineBytes>): Generator<Uint8Array> {
    for (const line of lines) {
      if (line === undefined) throw new CoterieError("TOO_LARGE", "a line is too long for an item");
      const isWindows = !bytes && line.at(-1) === carriageReturn;
      yield isWindows ? line.subarray(0, -1) : line;
    }
  };
  for await (const chunk of bytes ? chunks : asUtf8(chunks)) yield toItems(splitter.push(chunk));
  yield toItems(splitter.end());
}

type TailOptions = NamespaceOptions & {
  readonly tail?: number;
  readonly follow?: boolean;
  readonly before?: string;
};

async function tail(
  call: CommandContext,
  key: string,
  { namespace: ns, tail: limit = 10, follow, before }: TailOptions,
): Promise<void> {
  const { client, out } = call;
  const nameOf = liveAuthorNames(call);
  if (follow) {
    const items = client.stream("GET /v1/log/{ns}/{key}/follow", {
      ns,
      key,
      query: { tail: limit },
    });
    for await (const item of items) await printItem(item, await nameOf(item.author), out);
    return;
  }
  const query = { limit, ...(before === undefined ? {} : { before }) };
  const page = await client.request("GET /v1/log/{ns}/{key}", { ns, key, query });
  if (out.json) await out.printJson(page);
  else for (const item of page.items) await printItem(item, await nameOf(item.author), out);
}

async function printItem(item: LogItemView, name: string, out: Output): Promise<void> {
  const text = escapeText(valueText(item));
  if (out.json) await out.printJsonLine(item);
  else if (out.tty) {
    const head = `${clockTime(item.writtenAt)} ${name}`;
    await out.printLine(`${out.paint("dim", head)}  ${text}`);
  } else await out.printLine([isoTime(item.writtenAt), item.author, text].join("\t"));
}

async function ls(call: CommandContext, options: ListingOptions): Promise<void> {
  const { client } = call;
  const ns = options.namespace;
  const logs = listPages(options, (query) => client.request("GET /v1/log/{ns}", { ns, query }));
  await printListing(call, logs, (name) => name);
}

async function del(
  call: CommandContext,
  key: string,
  options: NamespaceOptions & { readonly yes?: boolean },
): Promise<void> {
  const target = { ns: options.namespace, key };
  const send = (): Promise<unknown> => call.client.request("DELETE /v1/log/{ns}/{key}", target);
  await deleteAndReport(call, "log", target, send, options);
}
