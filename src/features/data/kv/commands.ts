import { writeFile } from "node:fs/promises";
import { valueBody } from "../../../api/client/client.ts";
import { sendWrite } from "../../../api/client/write-options.ts";
import { authorColumn, authorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import { deleteAndReport, readForNote } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { checkFileSyntax } from "../../../cli/file-syntax.ts";
import { bytesAsText, escapeBlock, escapeText, plural, valueText } from "../../../cli/format.ts";
import { inputFileError, readValue, type ValueOptions } from "../../../cli/input.ts";
import { listPages, printListing } from "../../../cli/listing.ts";
import type { NameOf } from "../../../cli/member-names.ts";
import {
  limitOption,
  type ListingOptions,
  namespaceOption,
  type NamespaceOptions,
  prefixOption,
} from "../../../cli/options.ts";
import { type Column, timeColumn } from "../../../cli/table.ts";
import { CoterieError } from "../../../core/errors.ts";
import { followLinks } from "../../../cli/output-file.ts";
import { outputModeOf } from "../../../cli/secret-output.ts";
import { refuseNodeFile } from "../../../host/data-dir/guard.ts";
import { type DeleteOptions, deletePrefix } from "./delete-prefix.ts";
import { expiryPrefix } from "./expiry/expiry-text.ts";
import { historyCommands } from "./history-commands.ts";
import { otherTypesIn } from "./other-types.ts";
import { transferCommands } from "./transfer-commands.ts";
import { typeWords } from "./type-words.ts";
import { watchCommand } from "./watch-command.ts";
import {
  copiesNote,
  copiesOption,
  parseTtl,
  type WriteFlags,
  writeOptionsOf,
} from "./write-flags.ts";
import type { MultiItem } from "./multi-values.ts";
import type { KvItem } from "./routes.ts";
import { requestNames } from "./list-names.ts";

export function kvCommands(kv: Command): void {
  kv.synonyms({
    add: "put",
    backup: "export",
    cat: "get",
    dump: "export",
    follow: "watch",
    keys: "ls",
    load: "import",
    read: "get",
    restore: "import",
    revert: "undo",
    scan: "ls",
    show: "get",
    subscribe: "watch",
    tail: "watch",
    unset: "del",
    write: "put",
  });
  kv.command("get")
    .summary("print the value of a key")
    .description(
      "Prints the value as it was written. Text and JSON get a final newline if they have none; bytes and --output add nothing. On a terminal, control characters are escaped.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("-o, --output <file>", "write exactly the value to a file")
    .option("--all", "print all concurrent values of a key written with --multi")
    .examples(
      "coterie kv get hello",
      "coterie kv get photo -o photo.jpg",
      "coterie kv get owner --all",
    )
    .run(get);
  kv.command("put")
    .summary("write a key")
    .description(
      "A value is UTF-8 text unless --json-value or --bytes is given, and at most 256 KiB. The command returns when the value is on this node's disk. A value that begins with a hyphen goes after --.\n\nWith --copies, it also waits for the disks of other members. After --timeout it exits with 4; the write then exists here and will spread.\n\nWith --ttl, the key expires unless it is written again. A put without --ttl makes it permanent.\n\nWith --multi, the write replaces only the values that this node has seen; concurrent values are kept beside it (see kv get --all). The same key with and without --multi is two keys.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .argument("[value]", "the value; - reads it from stdin")
    .addOption(namespaceOption())
    .option("--file <file>", "read the value from a file")
    .option("--json-value", "the value is JSON")
    .option("--bytes", "the value is arbitrary bytes")
    .option("--multi", "keep all concurrent values of the key")
    .option("--ttl <time>", "delete the key after this time, such as 30s or 10m", parseTtl)
    .addOption(copiesOption())
    .examples(
      "coterie kv put hello world",
      "coterie kv put order/17 paid --copies 1",
      "coterie kv put online/laptop yes --ttl 10m",
      "coterie kv put owner alice --multi",
      `coterie kv put limits '{"cpu": 2}' --json-value`,
      "coterie kv put photo --file photo.jpg --bytes",
      "date | coterie kv put now -",
    )
    .run(put);
  kv.command("del")
    .summary("delete a key, or all keys with a prefix")
    .description(
      "If another member puts the key before it learns of the deletion, the later of the two wins. Of a key written with --multi, the values that this node has not received yet stay.",
    )
    .argument("[key]", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("--prefix <prefix>", "delete all keys with this prefix, after asking")
    .option("--all", "delete all keys of the namespace, after asking")
    .option("-y, --yes", "do not ask")
    .option("--multi", "the key was written with --multi")
    .addOption(copiesOption())
    .examples(
      "coterie kv del hello",
      "coterie kv del owner --multi",
      "coterie kv del --prefix tmp/",
    )
    .run(del);
  kv.command("ls")
    .summary("list keys in order")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(limitOption())
    .option("-l, --long", "show each value, its author and its time")
    .option("--multi", "list the keys written with --multi")
    .examples("coterie kv ls", "coterie kv ls --prefix config/ --long")
    .runWithPrefix(ls);
  historyCommands(kv);
  watchCommand(kv);
  transferCommands(kv);
}

type MultiOptions = NamespaceOptions & { readonly multi?: boolean };
type GetOptions = NamespaceOptions & { readonly output?: string; readonly all?: boolean };

async function get(call: CommandContext, key: string, options: GetOptions): Promise<void> {
  try {
    await printValue(call, key, options);
  } catch (error) {
    throw await withOtherType(call, error, { ns: options.namespace, key }, options.all);
  }
}

/** Names another type that has the key, since people may not remember which it was. */
async function withOtherType(
  { client }: CommandContext,
  error: unknown,
  target: { readonly ns: string; readonly key: string },
  isMulti = false,
): Promise<unknown> {
  if (!(error instanceof CoterieError) || error.code !== "NOT_FOUND") return error;
  const { types, elements } = await client.request("GET /v1/explain/{ns}/{key}", target);
  const other = types.find(({ entries }) => entries.some(({ deletes }) => !deletes));
  if (other === undefined && elements !== undefined) {
    const hint = 'there is a set of this name; read it with "set ls"';
    return new CoterieError(error.code, error.message, { hint, cause: error });
  }
  if (other === undefined) return error;
  const { noun, readCommand } = typeWords(other.type);
  const advice = readCommand === undefined ? "" : `; read it with "${readCommand}"`;
  const hasExpired = other.type === "register" && !isMulti;
  return new CoterieError(error.code, error.message, {
    hint: hasExpired ? "its lifetime has ended" : `there is a ${noun} of this name${advice}`,
    cause: error,
  });
}

async function printValue(call: CommandContext, key: string, options: GetOptions): Promise<void> {
  const { client, out } = call;
  const { namespace: ns, output: file } = options;
  if (options.all) {
    if (file === undefined) return getConcurrentValues(call, key, options);
    throw new CoterieError("USAGE", "--all and --output cannot be used together");
  }
  if (out.json && file === undefined) {
    return out.printJson(await client.request("GET /v1/kv/{ns}/{key}", { ns, key }));
  }
  const { headers, bytes } = await client.requestBytes("GET /v1/kv/{ns}/{key}", { ns, key });
  const kind = headers["coterie-value-kind"];
  if (file !== undefined) {
    refuseNodeFile("write", await followLinks(file).catch(() => file)); // writing reports a bad path
    await writeFile(file, bytes, { mode: outputModeOf(ns) }).catch((error: unknown) => {
      throw inputFileError(file, "write", error);
    });
    if (out.json) await out.printJson({ key, kind, bytes: bytes.length, file });
    return;
  }
  await out.write(out.tty ? escapeBlock(bytesAsText(bytes)) : bytes);
  const endsWithNewline = bytes.at(-1) === 0x0a;
  if (!endsWithNewline && (out.tty || kind !== "bytes")) await out.write("\n");
}

/** All values of a key written with `--multi`, the latest first. */
async function getConcurrentValues(
  call: CommandContext,
  key: string,
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const { client, out } = call;
  const item = await client.request("GET /v1/multi/{ns}/{key}", { ns, key });
  if (out.json) return out.printJson(item);
  return out.printTable<(typeof item.values)[number]>(
    [
      { title: "VALUE", plain: valueText },
      timeColumn("WRITTEN", (value) => value.writtenAt),
      authorColumn("AUTHOR", await authorNames(call)),
    ],
    item.values,
  );
}

async function put(
  call: CommandContext,
  key: string,
  given: string | undefined,
  options: MultiOptions & ValueOptions & WriteFlags,
): Promise<void> {
  const { client, out, io } = call;
  if (options.multi && options.ttl !== undefined) {
    const hint = "leave out --multi or --ttl";
    throw new CoterieError("USAGE", "only a key with a single value can expire", { hint });
  }
  checkFileSyntax(out, given);
  const value = await readValue(given, options, io.stdin);
  const route = options.multi ? "PUT /v1/multi/{ns}/{key}" : "PUT /v1/kv/{ns}/{key}";
  const result = await sendWrite(writeOptionsOf(call, options), (input) =>
    client.request(route, { ...input, ns: options.namespace, key, ...valueBody(value) }),
  );
  const size = plural(value.bytes.length, "byte");
  if (out.json) await out.printJson(result);
  else out.noteOnTerminal(`wrote ${escapeText(key)}, ${size}${copiesNote(options)}`);
}

async function del(
  call: CommandContext,
  key: string | undefined,
  options: DeleteOptions & { readonly prefix?: string },
): Promise<void> {
  const { namespace: ns, multi, prefix, all } = options;
  if ([key, prefix, all].filter((each) => each !== undefined).length !== 1)
    throw new CoterieError("USAGE", "give either a key, --prefix or --all");
  if (key === undefined) return deletePrefix(call, prefix ?? "", options);
  const type = multi ? "multi" : "kv";
  const send = (): Promise<unknown> =>
    sendWrite(writeOptionsOf(call, options), (input) =>
      call.client.request(`DELETE /v1/${type}/{ns}/{key}`, { ...input, ns, key }),
    );
  await deleteAndReport(call, type, { ns, key }, send, {
    suffix: copiesNote(options),
    yes: options.yes,
  });
}

async function ls(call: CommandContext, options: ListingOptions & MultiOptions): Promise<void> {
  await printKeys(call, options);
  if (options.multi) return;
  const { namespace: ns, prefix = "" } = options;
  const others = await readForNote(call, async () => {
    const { items } = await requestNames(call.client, ns, { prefix, limit: 1 });
    return items.length === 0 ? otherTypesIn(call.client, ns, { prefix }) : [];
  });
  if (others?.length) call.out.note(`no plain keys, but there are ${others.join(", ")}`);
}

async function printKeys(
  call: CommandContext,
  options: ListingOptions & MultiOptions,
): Promise<void> {
  const { client } = call;
  const { namespace: ns, long, multi } = options;
  if (multi) {
    const items = listPages(options, (query) =>
      client.request("GET /v1/multi/{ns}", { ns, query }),
    );
    return printListing(call, items, ({ key }) => key, long ? multiColumns : undefined);
  }
  if (!long && !call.out.json) {
    const names = listPages(options, (query) => requestNames(client, ns, query));
    return printListing(call, names, ({ key }) => key);
  }
  const items = listPages(options, (query) => client.request("GET /v1/kv/{ns}", { ns, query }));
  const columns = long ? kvColumns(Date.now(), await authorNames(call)) : undefined;
  return printListing(call, items, ({ key }) => key, columns);
}

const keyColumns = 48;
const valueColumns = 60;

function kvColumns(now: number, nameOf: NameOf): readonly Column<KvItem>[] {
  return [
    { title: "KEY", plain: (item) => item.key, widthMax: keyColumns },
    timeColumn("WRITTEN", (item) => item.writtenAt),
    authorColumn("AUTHOR", nameOf),
    {
      title: "VALUE",
      plain: valueText,
      human: (item) => expiryPrefix(item, now) + valueText(item),
      widthMax: valueColumns,
    },
  ];
}

const multiColumns: readonly Column<MultiItem>[] = [
  { title: "KEY", plain: (item) => item.key, widthMax: keyColumns },
  { title: "VALUES", plain: (item) => String(item.count), right: true },
  {
    title: "LATEST",
    plain: (item) => valueText(item.values[0] ?? {}),
    widthMax: valueColumns,
  },
];
