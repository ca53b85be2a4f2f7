import { authorColumn, authorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import { type KeyTarget, noteRemovedParts, readForNote } from "../../../cli/confirmations.ts";
import { confirmIrreversible } from "../../../cli/irreversible.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, plural } from "../../../cli/format.ts";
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
import { CoterieError, exitCodes } from "../../../core/errors.ts";
import { ifFound } from "../../../core/if-found.ts";
import { erasureCommands } from "../erasure-commands.ts";
import { setLimits } from "./limits.ts";
import type { SetElementView } from "./routes.ts";

export function setCommands(set: Command): void {
  set.synonyms({ contains: "has", get: "has", insert: "add", members: "ls", put: "add" });
  set
    .command("add")
    .summary("add elements to a set")
    .description("An add wins over a concurrent remove.")
    .argument("<name>", "name of the set")
    .argument("<element...>", "text; together with the name at most 1,023 bytes")
    .addOption(namespaceOption())
    .examples("coterie set add fruits apple pear")
    .run((call, name: string, elements: string[], options: NamespaceOptions) =>
      changeSet(call, name, { add: elements }, options),
    );
  set
    .command("rm")
    .summary("remove elements from a set")
    .description("An element stays if another member adds it before learning of the removal.")
    .argument("<name>", "name of the set")
    .argument("<element...>", "elements to remove")
    .addOption(namespaceOption())
    .examples("coterie set rm fruits apple")
    .run((call, name: string, elements: string[], options: NamespaceOptions) =>
      changeSet(call, name, { remove: elements }, options),
    );
  set
    .command("has")
    .summary("check whether an element is in a set")
    .description("The exit code is 0 if it is, and 1 if it is not.")
    .argument("<name>", "name of the set")
    .argument("<element>", "the element")
    .addOption(namespaceOption())
    .examples("coterie set has fruits apple")
    .run(has);
  set
    .command("ls")
    .summary("list the elements of a set, or all sets")
    .argument("[name]", "name of the set")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(limitOption())
    .option("-l, --long", "show who added each element last, and when")
    .examples("coterie set ls", "coterie set ls fruits")
    .run(ls);
  erasureCommands(set, "set");
}

async function changeSet(
  call: CommandContext,
  key: string,
  change: { readonly add: string[] } | { readonly remove: string[] },
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const { client, out } = call;
  const elements = "add" in change ? change.add : change.remove;
  if ("remove" in change) await confirmIrreversible(call, "set", { ns, key });
  const present = await readForNote(call, () => findElements(call, { ns, key }, new Set(elements)));
  let result = { written: 0 };
  for (let at = 0; at < elements.length; at += setLimits.elementsPerRequestMax) {
    const part = elements.slice(at, at + setLimits.elementsPerRequestMax);
    const json = "add" in change ? { add: part } : { remove: part };
    const last = await client.request("POST /v1/set/{ns}/{key}", { ns, key, json });
    result = { ...last, written: result.written + last.written };
  }
  if (out.json) return out.printJson(result);
  if ("remove" in change) return noteRemovedParts(call, "set", { ns, key }, elements, present);
  const known = present?.size ?? 0;
  const added = `${present === undefined ? "up to " : ""}${plural(new Set(elements).size - known, "element")}`;
  out.noteOnTerminal(
    `added ${added} to ${escapeText(key)}${known > 0 ? `; it had ${known} of them already` : ""}`,
  );
}

/** For more elements than this, listing the set usually takes fewer requests. */
const lookupsMax = 32;

/** Returns those of the elements that are in the set. */
async function findElements(
  { client }: CommandContext,
  target: KeyTarget,
  wanted: ReadonlySet<string>,
): Promise<Set<string>> {
  const found = new Set<string>();
  if (wanted.size <= lookupsMax) {
    for (const element of wanted) {
      const lookup = client.request("GET /v1/set/{ns}/{key}/{element}", { ...target, element });
      if (await ifFound(lookup)) found.add(element);
    }
    return found;
  }
  const pages = listPages({}, (query) =>
    client.request("GET /v1/set/{ns}/{key}", { ...target, query }),
  );
  for await (const { items } of pages)
    for (const { element } of items) if (wanted.has(element)) found.add(element);
  return found;
}

async function has(
  { client, out }: CommandContext,
  key: string,
  element: string,
  { namespace: ns }: NamespaceOptions,
): Promise<number> {
  try {
    const found = await client.request("GET /v1/set/{ns}/{key}/{element}", { ns, key, element });
    if (out.json) await out.printJson(found);
    else out.noteOnTerminal("yes");
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof CoterieError) || error.code !== "NOT_FOUND" || out.json) throw error;
    out.noteOnTerminal("no");
    return exitCodes.error;
  }
}

const elementColumns = (nameOf: NameOf): readonly Column<SetElementView>[] => [
  { title: "ELEMENT", plain: (item) => item.element, widthMax: 60 },
  timeColumn("ADDED", (item) => item.writtenAt),
  authorColumn("BY", nameOf),
];

async function ls(
  call: CommandContext,
  key: string | undefined,
  options: ListingOptions,
): Promise<void> {
  const { client } = call;
  const ns = options.namespace;
  if (key === undefined) {
    const sets = listPages(options, (query) => client.request("GET /v1/set/{ns}", { ns, query }));
    return printListing(call, sets, (name) => name);
  }
  const elements = listPages(options, (query) =>
    client.request("GET /v1/set/{ns}/{key}", { ns, key, query }),
  );
  const columns = options.long ? elementColumns(await authorNames(call)) : undefined;
  return printListing(call, elements, ({ element }) => element, columns);
}
