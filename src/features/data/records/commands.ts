import { authorColumn, authorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import { deleteAndReport, noteRemovedParts, readForNote } from "../../../cli/confirmations.ts";
import { confirmIrreversible } from "../../../cli/irreversible.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeBlock, escapeText, fieldsText, plural, valueText } from "../../../cli/format.ts";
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
import { StoredJson } from "../../../api/stored-json.ts";
import type { WrittenValue } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import { ifFound } from "../../../core/if-found.ts";
import { quote } from "../../../host/platform/shell.ts";
import { erasureCommands } from "../erasure-commands.ts";
import type { RecordItem } from "./routes.ts";

export function recordCommands(record: Command): void {
  record.synonyms({
    cat: "get",
    patch: "set",
    put: "set",
    read: "get",
    show: "get",
    update: "set",
    write: "set",
  });
  record
    .command("set")
    .summary("set fields of a record")
    .description(
      "NAME=TEXT sets a field to text, NAME:=JSON to a number, true, false, null, a list or an object. Other fields stay as they are. If members set different fields at the same time, all are kept; within a field, the last writer wins.",
    )
    .argument("<key>", "key of the record, 1 to 1,024 bytes of text")
    .argument("<field...>", "NAME=TEXT or NAME:=JSON")
    .addOption(namespaceOption())
    .examples('coterie record set task/1 title="Buy paint" done:=false')
    .run(set);
  record
    .command("get")
    .summary("print the fields of a record, or the value of one")
    .argument("<key>", "key of the record")
    .argument("[field]", "print only the value of this field")
    .addOption(namespaceOption())
    .examples("coterie record get task/1", "coterie record get task/1 title")
    .run(get);
  record
    .command("ls")
    .summary("list records in key order")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(limitOption())
    .option("-l, --long", "show the fields, and who changed the record last and when")
    .examples("coterie record ls", "coterie record ls --prefix task/ --long")
    .runWithPrefix(ls);
  record
    .command("unset")
    .summary("remove fields from a record")
    .description("A record without fields does not exist.")
    .argument("<key>", "key of the record")
    .argument("<field...>", "names of the fields")
    .addOption(namespaceOption())
    .examples("coterie record unset task/1 done")
    .run(unset);
  record
    .command("rm")
    .summary("delete a record with all of its fields")
    .description(
      "Fields that other members set before they learn of the deletion are deleted too, even if they set them later, as while offline. Their status then names the record undo that brings them back. Setting a field after that begins a new record.",
    )
    .argument("<key>", "key of the record")
    .addOption(namespaceOption())
    .examples("coterie record rm task/1")
    .run(rm);
  erasureCommands(record, "record");
}

async function set(
  { client, out }: CommandContext,
  key: string,
  fields: readonly string[],
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const json = { set: Object.fromEntries(fields.map(parseField)) };
  const result = await client.request("PATCH /v1/record/{ns}/{key}", { ns, key, json });
  if (out.json) await out.printJson(result);
  else
    out.noteOnTerminal(
      `set ${plural(Object.keys(json.set).length, "field")} of ${escapeText(key)}`,
    );
}

/** Throws `USAGE` or `BAD_VALUE`. */
function parseField(field: string): [name: string, value: string | StoredJson] {
  const [, name, sign, value] = /^(.*?)(:?=)(.*)$/s.exec(field) ?? [];
  if (name === undefined || value === undefined) {
    throw new CoterieError("USAGE", `"${field.slice(0, 40)}" is not a field with a value`, {
      hint: "write NAME=TEXT or NAME:=JSON",
    });
  }
  if (sign === "=") return [name, value];
  try {
    JSON.parse(value);
  } catch (error) {
    throw new CoterieError("BAD_VALUE", `the value of ${name} is not JSON`, {
      hint: `write ${quote(name)}=TEXT to set it to text`,
      cause: error,
    });
  }
  return [name, new StoredJson(value)];
}

async function unset(
  call: CommandContext,
  key: string,
  fields: readonly string[],
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const { client, out } = call;
  await confirmIrreversible(call, "record", { ns, key });
  const present = await readForNote(call, async () => {
    const record = await ifFound(client.request("GET /v1/record/{ns}/{key}", { ns, key }));
    return new Set(Object.keys(record?.fields ?? {}));
  });
  const json = { unset: fields };
  const result = await client.request("PATCH /v1/record/{ns}/{key}", { ns, key, json });
  if (out.json) await out.printJson(result);
  else await noteRemovedParts(call, "record", { ns, key }, fields, present);
}

type NamedValue = WrittenValue & { readonly name: string };

const writtenColumns = (
  nameOf: NameOf,
): readonly Column<Pick<NamedValue, "author" | "writtenAt">>[] => [
  timeColumn("WRITTEN", ({ writtenAt }) => writtenAt),
  authorColumn("AUTHOR", nameOf),
];

const fieldColumns = (nameOf: NameOf): readonly Column<NamedValue>[] => [
  { title: "FIELD", plain: ({ name }) => name, widthMax: 48 },
  { title: "VALUE", plain: valueText },
  ...writtenColumns(nameOf),
];

async function get(
  call: CommandContext,
  key: string,
  field: string | undefined,
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const { client, out } = call;
  const record = await client.request("GET /v1/record/{ns}/{key}", { ns, key });
  if (field !== undefined) return printField(call, record, field);
  if (out.json) return out.printJson(record);
  const fields = Object.entries(record.fields).map(([name, value]) => ({ ...value, name }));
  return out.printTable(fieldColumns(await authorNames(call)), fields);
}

/** Prints the value as `coterie kv get` does. */
async function printField(
  { out }: CommandContext,
  { fields }: RecordItem,
  name: string,
): Promise<void> {
  const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
  if (field === undefined) throw new CoterieError("NOT_FOUND", "the record has no such field");
  if (out.json) return out.printJson(field);
  if (out.tty) return out.printLine(escapeBlock(valueText(field)));
  if (field.valueBase64 !== undefined) return out.write(Uint8Array.fromBase64(field.valueBase64));
  const text = valueText(field);
  return out.write(text.endsWith("\n") ? text : `${text}\n`);
}

async function rm(call: CommandContext, key: string, options: NamespaceOptions): Promise<void> {
  const target = { ns: options.namespace, key };
  await deleteAndReport(call, "record", target, () =>
    call.client.request("DELETE /v1/record/{ns}/{key}", target),
  );
}

async function ls(call: CommandContext, options: ListingOptions): Promise<void> {
  const { client } = call;
  const ns = options.namespace;
  const records = listPages(options, (query) =>
    client.request("GET /v1/record/{ns}", { ns, query }),
  );
  const columns: readonly Column<RecordItem>[] = [
    { title: "KEY", plain: (item) => item.key, widthMax: 48 },
    ...writtenColumns(await authorNames(call)),
    { title: "FIELDS", plain: (item) => fieldsText(item.fields), widthMax: 60 },
  ];
  return printListing(call, records, ({ key }) => key, options.long ? columns : undefined);
}
