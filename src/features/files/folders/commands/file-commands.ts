/** The commands about versions of files. */
import { lstatSync } from "node:fs";
import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, humanBytes, isoTime, plural } from "../../../../cli/format.ts";
import { listNames, type NameOf } from "../../../../cli/member-names.ts";
import { quote } from "../../../../cli/next-steps.ts";
import { requestNames } from "../../../../cli/request-names.ts";
import { ProgressLine } from "../../../../cli/output.ts";
import { type Column, timeColumn } from "../../../../cli/table.ts";
import { CoterieError, exitCodes } from "../../../../core/errors.ts";
import { expandHome } from "../../../../host/data-dir/data-dir.ts";
import { unlessFailing } from "../../../../host/files.ts";
import { folderLimits } from "../limits.ts";
import type { Conflicts, FileHistory, RestoreProgress } from "../schema.ts";
import { findFolders, findPath } from "./find-folder.ts";

type ConflictRow = Conflicts["conflicts"][number] & { readonly folder: string };

const conflictTexts = { copy: "conflict copy", loser: "unresolved", merge: "merged" } as const;
const conflictColumns = (nameOf: NameOf): Column<ConflictRow>[] => [
  { title: "FOLDER", plain: ({ folder }) => folder },
  { title: "PATH", plain: ({ path }) => path },
  { title: "KIND", plain: ({ kind }) => kind, human: ({ kind }) => conflictTexts[kind] },
  { title: "BY", plain: ({ authors, authorIds }) => listNames(nameOf, authors, authorIds) },
  timeColumn("WHEN", ({ at }) => at),
];

export async function conflicts(call: CommandContext, given: string | undefined): Promise<void> {
  const { client, out } = call;
  const rows: ConflictRow[] = [];
  for (const { name } of await findFolders(call, given)) {
    const input = { name, query: { all: true } };
    const answer = await client.request("GET /v1/folders/{name}/conflicts", input);
    for (const conflict of answer.conflicts) rows.push({ folder: name, ...conflict });
  }
  if (out.json) return out.printJson({ conflicts: rows });
  if (rows.length === 0) return out.noteOnTerminal("no conflicts");
  await out.printTable(conflictColumns(await requestNames(call)), rows);
  if (!rows.some(({ kind }) => kind === "copy")) return undefined;
  return out.noteOnTerminal("Take what you need from a conflict copy, and then delete it.");
}

export async function explain(call: CommandContext, given: string): Promise<void> {
  const { client, out } = call;
  const found = await client.request("GET /v1/folders/{name}/explain", await findPath(call, given));
  if (out.json) return out.printJson(found);
  await out.printWrapped(escapeText(`${found.path || given}: ${found.here}`));
  const nameOf = await requestNames(call);
  for (const { kind, size, id, author, authorId, editors, at, wins, why } of found.versions) {
    const what = [kind, id, size === null ? null : humanBytes(size)].filter(Boolean).join(", ");
    const line = `${wins ? "wins " : "loses"}  ${what}, by ${editors?.join(" and ") ?? nameOf(authorId, author)} at ${isoTime(at)}`;
    await out.printWrapped(`  ${escapeText(line)}\n         ${escapeText(why)}`);
  }
}

type HistoryRow = FileHistory["versions"][number];

const losingText = "loses a conflict";
const replacedColumn = timeColumn<HistoryRow>("REPLACED", ({ until }) => until, "current");
const historyColumns = (nameOf: NameOf): Column<HistoryRow>[] => [
  { title: "ID", plain: ({ id }) => id ?? "-" },
  {
    title: "BY",
    plain: ({ author, authorId, editors }) =>
      editors ? escapeText(editors.join(", ")) : nameOf(authorId, author),
  },
  timeColumn("WRITTEN", ({ at }) => at),
  {
    ...replacedColumn,
    plain: (row) => (row.isLosing ? losingText : replacedColumn.plain(row)),
    human: (row) => (row.isLosing ? losingText : replacedColumn.human!(row)),
  },
  {
    title: "SIZE",
    plain: ({ size }) => String(size ?? "-"),
    human: ({ size }) => (size === null ? "-" : humanBytes(size)),
    right: true,
  },
  {
    title: "STORED",
    plain: ({ isOnKeeper, isStored }) => (isStored ? "here" : isOnKeeper ? "keeper" : "not here"),
  },
  { title: "PATH", plain: ({ path }) => path },
];

export async function history(call: CommandContext, given: string): Promise<void> {
  const { client, out } = call;
  const found = await client.request("GET /v1/folders/{name}/history", await findPath(call, given));
  if (out.json) return out.printJson(found);
  if (found.unlisted !== undefined) out.note(`note: ${call.runnable(found.unlisted)}`);
  if (found.versions.length === 0) return out.noteOnTerminal("no earlier versions");
  return out.printTable(historyColumns(await requestNames(call)), found.versions);
}

export async function restore(
  call: CommandContext,
  given: string,
  { at, id }: { readonly at?: number; readonly id?: string },
): Promise<number> {
  const { client, io, out } = call;
  const { name, query } = await findPath(call, given);
  const line = new ProgressLine(io.stderr);
  const events = client.stream("POST /v1/folders/{name}/restore", {
    name,
    json: { ...query, ...(at !== undefined && { at }), ...(id !== undefined && { id }) },
  });
  for await (const event of events) {
    const { restored, total, failed } = event;
    line.show(() => `restored ${restored} of ${plural(total, "file")}`);
    if (failed === undefined) continue;
    line.clear();
    if (out.json) await out.printJson(event);
    const version = event.id !== undefined && restored > 0 ? ` (version ${event.id})` : "";
    out.noteUnlessJson(`restored ${plural(restored, "file")}${version}`);
    for (const { path, reason } of failed) out.noteUnlessJson(`not restored: ${path}: ${reason}`);
    const unlisted = total - restored - failed.length;
    if (unlisted > 0) out.noteUnlessJson(`not restored: ${plural(unlisted, "more file")}`);
    printLeftOut(call, event);
    if (event.unlisted !== undefined)
      out.noteUnlessJson(`incomplete: ${call.runnable(event.unlisted)}`);
    printAdvice(call, name, event);
    if (failed.length > 0) return restored === 0 ? exitCodes.error : exitCodes.partial;
    const hasGap = event.unlisted !== undefined || event.leftOut?.some((each) => each.isMissing);
    return hasGap ? exitCodes.partial : exitCodes.ok;
  }
  throw new CoterieError("UNREACHABLE", "the daemon stopped before the end");
}

function printAdvice(
  call: CommandContext,
  name: string,
  { failed = [], unsent = 0 }: RestoreProgress,
): void {
  const { out } = call;
  const confirm = call.commandLine(`folder confirm ${quote(name)} --unignored`);
  const advice = {
    ignored:
      "Remove the rule that ignores it, or add a line that starts with ! to .coterieignore. Then run this again.",
    unignored: `Run this again after: ${confirm}`,
    other:
      "Run this again when the other members are online, or choose a version that is stored here.",
  };
  for (const cause of new Set(failed.map((each) => each.cause)))
    out.noteUnlessJson(advice[cause ?? "other"]);
  if (unsent > 0) {
    const files = plural(unsent, "restored file was", "restored files were");
    out.noteUnlessJson(`${files} ignored earlier; to send what was ignored, run: ${confirm}`);
  }
}

function printLeftOut(
  { out }: CommandContext,
  { later = [], leftOut = [] }: RestoreProgress,
): void {
  const print = (lead: string, lines: readonly string[]): void => {
    const shown = out.tty ? lines.slice(0, folderLimits.leftOutShownMax) : lines;
    for (const line of shown) out.noteUnlessJson(`${lead}: ${line}`);
    const more = plural(lines.length - shown.length, "more file");
    if (lines.length > shown.length) out.noteUnlessJson(`${lead}: ${more}; --json lists all`);
  };
  const whyLater = (renamedFrom: string | undefined): string =>
    renamedFrom === undefined
      ? "it has no version from that time"
      : `it was renamed from ${renamedFrom}, so it exists twice now`;
  print(
    "left out",
    leftOut.map(({ path, reason }) => `${path}: ${reason}`),
  );
  print(
    "stays",
    later.map(({ path, renamedFrom }) => `${path}: ${whyLater(renamedFrom)}`),
  );
}

export async function keep(call: CommandContext, given: string): Promise<void> {
  const { client, out } = call;
  const target = await findPath(call, given);
  const answer = await client.request("POST /v1/folders/{name}/keep", target);
  if (out.json) return out.printJson(answer);
  const isHere = unlessFailing(() => lstatSync(expandHome(given))) !== undefined;
  return out.noteOnTerminal(
    isHere
      ? "this machine's version replaces all others"
      : "this machine has no such file, so it is deleted on the others too",
  );
}
