/** `kv history` and `kv undo`. */
import { authorColumn, authorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanCount, plural, valueText } from "../../../cli/format.ts";
import { listPages, printListing } from "../../../cli/listing.ts";
import { namespaceOption, type NamespaceOptions } from "../../../cli/options.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { type Column, timeColumn, truncate } from "../../../cli/table.ts";
import {
  checkUndoChoice,
  undoneText,
  type UndoOptions,
  withUndoOptions,
} from "../../../cli/undo-options.ts";
import { exitCodes } from "../../../core/errors.ts";
import { listErasures, undoErasures } from "../erasure-commands.ts";
import { askToDelete } from "./delete-prefix.ts";
import type { KeyUndo, KeyVersion } from "./history/history-routes.ts";
import { expiryPrefix } from "./expiry/expiry-text.ts";

export function historyCommands(kv: Command): void {
  kv.command("history")
    .summary("list the earlier values of a key")
    .description(
      "Lists the values that this node has had, the latest first. Each node keeps replaced and deleted values for 7 days, up to 64 MiB (settings state.historyDays and state.historySize).",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("--multi", "for a multi-value key")
    .examples("coterie kv history hello")
    .run(history);
  withUndoOptions(kv.command("undo"))
    .summary("write the previous value of a key again")
    .description(
      "An undo is a new write, so it reaches every member. A second undo does nothing; --to chooses any version. A key that did not exist before is deleted. If this node may have missed the earlier value, the key is left alone, and a member to try instead is named.\n\nWith --since, keys get the values that they had at that time. With --prefix, it asks before it deletes keys. Exits with 5 if some were left alone, because the history is incomplete or another member has written them since.",
    )
    .argument("[key]", "1 to 1,024 bytes of text")
    .option("--multi", "for a multi-value key")
    .option("-y, --yes", "do not ask before --prefix deletes keys")
    .examples("coterie kv undo hello", "coterie kv undo --prefix config/ --since 10m --dry-run")
    .run(undo);
}

type Multi = { readonly multi?: boolean };

const valueColumns = 60;

/** An expiry has the stamp of its value, and `--to` with that stamp restores the value. */
const isExpiry = ({ deleted, expiresAt }: KeyVersion): boolean =>
  deleted && expiresAt !== undefined;

function shownValue(version: KeyVersion): string {
  if (!version.deleted) return valueText(version);
  return isExpiry(version) ? "(expired)" : "(deleted)";
}

async function history(call: CommandContext, key: string, options: NamespaceOptions & Multi) {
  if (options.multi) return listErasures(call, "multi", key, options);
  const { client, out } = call;
  const found = await client.request("GET /v1/history/{ns}/{key}", { ns: options.namespace, key });
  if (out.json) return out.printJson(found);
  const nameOf = await authorNames(call);
  const columns: Column<KeyVersion>[] = [
    { title: "STAMP", plain: (version) => (isExpiry(version) ? "-" : version.stamp) },
    timeColumn("WRITTEN", ({ undated, writtenAt }) => (undated ? null : writtenAt), "unknown"),
    authorColumn("AUTHOR", nameOf),
    {
      title: "VALUE",
      plain: shownValue,
      human: (each) => expiryPrefix(each, Date.now()) + shownValue(each),
      widthMax: valueColumns,
    },
  ];
  await out.printTable(columns, found.versions);
  if (found.truncated) out.note("Older versions are not shown; kv undo --since reaches them.");
}

async function undo(
  call: CommandContext,
  key: string | undefined,
  options: UndoOptions & Multi & { readonly yes?: boolean },
) {
  if (options.multi) return undoErasures(call, "multi", key, options);
  checkUndoChoice("kv undo", key, options);
  const { namespace: ns, prefix, since, to, dryRun = false, replace, yes } = options;
  const flags = { dryRun, ...(replace && { replace }) };
  if (key === undefined) {
    const query = { ...flags, prefix: prefix!, since: since! };
    if (!dryRun && !yes) await askBeforeDeleting(call, ns, query);
    return undoPrefix(call, ns, query);
  }
  const query = {
    ...flags,
    ...(since !== undefined && { since }),
    ...(to !== undefined && { to }),
  };
  const done = await call.client.request("POST /v1/undo/{ns}/{key}", { ns, key, query });
  if (call.out.json) await call.out.printJson(done);
  else await call.out.printWrapped(escapeText(undoText(done, dryRun)));
  return done.action === "changed" ? exitCodes.partial : exitCodes.ok;
}

function undoText(
  { key, action, version, isUndone, member = "another member" }: KeyUndo,
  dryRun: boolean,
): string {
  if (action === "delete") return `${dryRun ? "would delete" : "deleted"} ${key}`;
  if (action === "none") return isUndone ? undoneText(key) : `nothing to undo for ${key}`;
  if (action === "unknown")
    return `left ${key}: this node's history may lack its value of that time; run it on ${member}`;
  if (action === "changed")
    return `left ${key}: it was written since; --replace restores it anyway`;
  const value = truncate(valueText(version!), valueColumns);
  const note = version?.expiresAt === undefined ? "" : " (its lifetime starts anew)";
  return `${dryRun ? "would restore" : "restored"} ${key}: ${value}${note}`;
}

type PrefixQuery = { readonly prefix: string; readonly since: number; readonly dryRun: boolean };

/** The keys that are new since then need not be part of the mistake. */
async function askBeforeDeleting(
  call: CommandContext,
  ns: string,
  query: PrefixQuery,
): Promise<void> {
  const keys: string[] = [];
  const pages = listPages({}, ({ after }) =>
    call.client.request("POST /v1/undo/{ns}", {
      ns,
      query: { ...query, dryRun: true, ...(after && { after }) },
    }),
  );
  for await (const { items } of pages)
    for (const { key, action } of items) if (action === "delete") keys.push(key);
  if (keys.length > 0) await askToDelete(call, keys, "--dry-run");
}

async function undoPrefix(call: CommandContext, ns: string, query: PrefixQuery): Promise<number> {
  const counts = { restore: 0, delete: 0, none: 0, unknown: 0, changed: 0 };
  const progress = new ProgressLine(call.io.stderr);
  const pages = listPages({}, async ({ after }) => {
    if (after !== undefined) progress.show(() => `at ${truncate(escapeText(after), valueColumns)}`);
    const page = await call.client
      .request("POST /v1/undo/{ns}", { ns, query: { ...query, ...(after && { after }) } })
      .finally(() => progress.clear());
    for (const { action } of page.items) counts[action]++;
    return page;
  });
  await printListing(call, pages, (item) => undoText(item, query.dryRun));
  const left = counts.unknown + counts.changed;
  const summary = `${plural(counts.restore, "key")} restored, ${humanCount(counts.delete)} deleted, ${humanCount(left)} left alone`;
  call.out.noteUnlessJson(query.dryRun ? `dry run: ${summary}; nothing was written` : summary);
  return left > 0 ? exitCodes.partial : exitCodes.ok;
}
