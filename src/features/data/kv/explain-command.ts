import { authorColumn, authorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanBytes, humanDuration, isoTime, plural } from "../../../cli/format.ts";
import type { NameOf } from "../../../cli/member-names.ts";
import { namespaceOption, type NamespaceOptions } from "../../../cli/options.ts";
import type { Output } from "../../../cli/output.ts";
import type { Column } from "../../../cli/table.ts";
import { defaultNamespace } from "../../../core/ids.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { ExplainedEntry, ExplainedType, LostWrite, QuarantinedEntry } from "./explain.ts";
import { typeWords } from "./type-words.ts";

export function explainCommand(command: Command): void {
  command
    .description(
      "Shows every live entry of the key, of every type: who wrote it and when, what it contains, and why it counts. Writes that lost to a concurrent one follow, if this node received them and still has them in its history. Quarantined entries with future timestamps are shown last.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("--element <element>", "explain this element of the set")
    .examples("coterie explain hello", "coterie explain fruits --element apple")
    .run(explain);
}

/** The stamp as a time and the counter within its millisecond. */
function writtenAtText({ writtenAt, counter }: { writtenAt: number; counter: number }): string {
  return `${isoTime(writtenAt)}+${counter}`;
}

/** What else there is to say of an entry. */
function entryDetails({ epoch, contextWriters, range }: ExplainedEntry): string {
  return [
    ...(epoch === null ? [] : [`epoch ${epoch}`]),
    ...(contextWriters === null ? [] : [`had seen ${plural(contextWriters, "writer")}`]),
    ...(range === null ? [] : [`from ${range.from} to ${range.to}`]),
  ].join(", ");
}

/** Spells out the one-word descriptions, which scripts rely on. */
function changeText(type: string, says: string): string {
  if (says === "deletes") return "deleted it";
  if (says === "value") return type === "set" ? "added it" : "wrote a value";
  if (says === "item") return type === "doc" ? "edited it" : "appended an item";
  return says;
}

type WrittenEntry = Pick<ExplainedEntry, "author" | "writtenAt" | "counter" | "ageMs">;

const writtenColumns = (nameOf: NameOf): readonly Column<WrittenEntry>[] => [
  authorColumn("AUTHOR", nameOf),
  { title: "STAMP", plain: writtenAtText },
  { title: "AGE", plain: ({ ageMs }) => String(ageMs), human: ({ ageMs }) => humanDuration(ageMs) },
];

const sizeColumn: Column<{ readonly bytes: number }> = {
  title: "SIZE",
  plain: ({ bytes }) => String(bytes),
  human: ({ bytes }) => humanBytes(bytes),
};

/** Rows of a list read alone elsewhere, so each says of which type it is. */
function entryColumns(
  type: string,
  out: Output,
  nameOf: NameOf,
): readonly Column<ExplainedEntry>[] {
  const typed: Column<ExplainedEntry> = { title: "TYPE", plain: () => type };
  return [
    ...(out.tty ? [] : [typed]),
    ...writtenColumns(nameOf),
    sizeColumn,
    { title: "CHANGE", plain: ({ says }) => says, human: ({ says }) => changeText(type, says) },
    { title: "", plain: entryDetails },
  ];
}

const quarantineColumns = (nameOf: NameOf): readonly Column<QuarantinedEntry>[] => [
  {
    title: "HELD BACK",
    plain: ({ type }) => `held ${type}`,
    human: ({ type }) => typeWords(type).noun,
  },
  ...writtenColumns(nameOf),
  sizeColumn,
  {
    title: "DUE IN",
    plain: ({ dueInMs }) => String(dueInMs),
    human: ({ dueInMs }) => humanDuration(dueInMs),
  },
  { title: "FROM", plain: ({ from }) => from, human: ({ from }) => nameOf(from) },
];

async function printType(explained: ExplainedType, out: Output, nameOf: NameOf): Promise<void> {
  const { type, why, count, entries } = explained;
  if (out.tty) await out.printWrapped(escapeText(`${typeWords(type).noun}: ${why}`));
  await out.printTable(entryColumns(type, out, nameOf), entries);
  if (count > entries.length) out.note(`${plural(count, "live entry", "live entries")} in total`);
  if (out.tty) await out.printLine("");
}

async function printLost(lost: readonly LostWrite[], out: Output, nameOf: NameOf): Promise<void> {
  if (out.tty) await out.printWrapped("lost to a later write whose author had not seen them:");
  const typed: Column<LostWrite> = { title: "TYPE", plain: () => "lost register" };
  const value: Column<LostWrite> = {
    title: "VALUE",
    plain: ({ deletes, says }) => (deletes ? "(deleted)" : says),
    widthMax: 60,
  };
  await out.printTable([...(out.tty ? [] : [typed]), ...writtenColumns(nameOf), value], lost);
}

function noteSet(
  call: CommandContext,
  { ns, key }: { readonly ns: string; readonly key: string },
  elements: readonly string[],
): void {
  const names = elements.map((element) => JSON.stringify(element)).join(", ");
  call.out.note(`there is a set of this name, with elements such as ${names}`);
  const namespace = ns === defaultNamespace ? "" : ` -n ${quote(ns)}`;
  const command = call.commandLine(`explain ${quote(key)}${namespace} --element ELEMENT`);
  call.out.note(`each element has its own entries; see them with: ${command}`);
}

async function explain(
  call: CommandContext,
  key: string,
  { namespace: ns, element }: NamespaceOptions & { readonly element?: string },
): Promise<void> {
  const { client, out } = call;
  const query = element === undefined ? {} : { element };
  const found = await client.request("GET /v1/explain/{ns}/{key}", { ns, key, query });
  if (out.json) return out.printJson(found);
  const nameOf = await authorNames(call);
  for (const type of found.types) await printType(type, out, nameOf);
  if (found.lost !== undefined) await printLost(found.lost, out, nameOf);
  if (found.quarantined.length > 0)
    await out.printTable(quarantineColumns(nameOf), found.quarantined);
  if (found.elements !== undefined) noteSet(call, { ns, key }, found.elements);
  else if (found.types.length + found.quarantined.length === 0) out.note("this key has no entries");
}
