import { authorColumn, authorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import { deleteAndReport } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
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
import { erasureCommands } from "../erasure-commands.ts";
import type { CounterItem } from "./routes.ts";

export function counterCommands(counter: Command): void {
  counter.synonyms({
    count: "add",
    inc: "add",
    incr: "add",
    increment: "add",
    read: "get",
    reset: "del",
    show: "get",
  });
  counter
    .command("add")
    .summary("add to a counter")
    .description(
      "Prints the new local value. Concurrent increments on all nodes are summed. A negative number subtracts.",
    )
    .argument("<key>", "key of the counter")
    .argument("[n]", "how much to add (1)")
    .addOption(namespaceOption())
    .examples("coterie counter add visits", "coterie counter add stock -3")
    .run(add);
  counter
    .command("get")
    .summary("print a counter")
    .argument("<key>", "key of the counter")
    .addOption(namespaceOption())
    .examples("coterie counter get visits")
    .run(get);
  counter
    .command("del")
    .summary("delete a counter")
    .description(
      "Additions that other members make before they learn of the deletion are deleted too, even if they make them later, as while offline. Their status then names the counter undo that brings them back. Adding after that begins a new counter.",
    )
    .argument("<key>", "key of the counter")
    .addOption(namespaceOption())
    .examples("coterie counter del visits")
    .run(del);
  counter
    .command("ls")
    .summary("list counters in key order")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(limitOption())
    .option("-l, --long", "show the value, and who last updated it and when")
    .examples("coterie counter ls --long")
    .runWithPrefix(ls);
  erasureCommands(counter, "counter");
}

async function add(
  { client, out }: CommandContext,
  key: string,
  amount: string | undefined,
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const by = String(parseAmount(amount ?? "1"));
  const result = await client.request("POST /v1/counter/{ns}/{key}", {
    ns,
    key,
    json: { by },
  });
  await (out.json ? out.printJson(result) : out.printLine(result.value));
}

function parseAmount(text: string): bigint {
  if (/^[+-]?\d{1,20}$/.test(text)) return BigInt(text.replace(/^\+/, ""));
  throw new CoterieError("USAGE", `the amount must be a whole number, not "${text.slice(0, 40)}"`);
}

async function get(
  { client, out }: CommandContext,
  key: string,
  { namespace: ns }: NamespaceOptions,
): Promise<void> {
  const item = await client.request("GET /v1/counter/{ns}/{key}", { ns, key });
  await (out.json ? out.printJson(item) : out.printLine(item.value));
}

async function del(call: CommandContext, key: string, options: NamespaceOptions): Promise<void> {
  const target = { ns: options.namespace, key };
  await deleteAndReport(call, "counter", target, () =>
    call.client.request("DELETE /v1/counter/{ns}/{key}", target),
  );
}

const counterColumns = (nameOf: NameOf): readonly Column<CounterItem>[] => [
  { title: "KEY", plain: (item) => item.key, widthMax: 48 },
  { title: "VALUE", plain: (item) => item.value, right: true },
  timeColumn("COUNTED", (item) => item.writtenAt),
  authorColumn("BY", nameOf),
];

async function ls(call: CommandContext, options: ListingOptions): Promise<void> {
  const { client } = call;
  const ns = options.namespace;
  const listing = listPages(options, (query) =>
    client.request("GET /v1/counter/{ns}", { ns, query }),
  );
  const columns = options.long ? counterColumns(await authorNames(call)) : undefined;
  await printListing(call, listing, ({ key }) => key, columns);
}
