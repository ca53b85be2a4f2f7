import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, humanBytes, humanCount } from "../../../../cli/format.ts";
import { listNames, withNames } from "../../../../cli/member-names.ts";
import { requestNames } from "../../../../cli/request-names.ts";
import { ProgressLine } from "../../../../cli/output.ts";
import { type Column, truncate } from "../../../../cli/table.ts";
import { CoterieError, exitCodes } from "../../../../core/errors.ts";
import { lackText, runnableFix } from "../../../safety/sync/text.ts";
import type { FolderDetails, FolderPaths, FolderSpace } from "../schema.ts";
import {
  activityText,
  isUnasked,
  keeperText,
  memberText,
  nextStepText,
  spaceText,
  summaryText,
} from "../summary-text.ts";
import { findFolders } from "./find-folder.ts";

const pollMs = 100;
const problemsShownMax = 20;
const membersShownMax = 10;
const stepsShownMax = 3;

type MeasuredFolder = FolderDetails & Partial<FolderPaths> & { readonly space?: FolderSpace };

type Row = Readonly<Record<"name" | "state" | "files" | "size" | "path", string>>;
const columns: readonly Column<Row>[] = [
  { title: "NAME", plain: ({ name }) => name },
  { title: "STATE", plain: ({ state }) => state },
  { title: "FILES", plain: ({ files }) => files, right: true },
  { title: "SIZE", plain: ({ size }) => size, right: true },
  { title: "DIRECTORY", plain: ({ path }) => path },
];

export async function ls(call: CommandContext): Promise<void> {
  const { client, out } = call;
  const list = await client.request("GET /v1/folders");
  if (out.json) return out.printJson(list);
  const joined = list.folders.map((folder) => {
    const { name, files, bytes, path } = folder;
    const size = out.tty ? humanBytes(bytes) : String(bytes);
    return { name, state: activityText(folder), files: String(files), size, path };
  });
  const nameOf = await requestNames(call);
  const others = list.others.map(({ name, creator, creatorId, access, isAbandoned }) => {
    const by = nameOf(creatorId, creator);
    const here = access === "none" ? "no access" : "not joined";
    const state = `${here}; created by ${by}${isAbandoned ? "; everyone has left" : ""}`;
    return { name, state, files: "-", size: "-", path: "-" };
  });
  await out.printTable(columns, [...joined, ...others]);
  const steps = list.folders.flatMap(
    (folder) => nextStepText(folder, (text) => call.runnable(text)) ?? [],
  );
  for (const step of steps.slice(0, stepsShownMax)) out.noteOnTerminal(step);
}

export async function status(
  call: CommandContext,
  given: string | undefined,
  { wait = false, all = false }: { readonly wait?: boolean; readonly all?: boolean },
): Promise<number> {
  const { client, out } = call;
  const folders: MeasuredFolder[] = [];
  for (const { name, state } of await findFolders(call, given)) {
    const route =
      wait || state === "paused" ? "POST /v1/folders/{name}/scan" : "GET /v1/folders/{name}";
    const folder = await client.request(route, { name });
    const measured = await withSpace(call, wait ? await untilSettled(call, folder) : folder);
    folders.push(all || out.json ? await withPaths(call, measured, all) : measured);
  }
  if (out.json) await out.printJson({ folders });
  else for (const folder of folders) await printFolder(call, folder);
  if (folders.length === 0)
    out.noteUnlessJson(`No folders. Add one with: ${call.commandLine("folder add DIRECTORY")}`);
  const isAmiss = folders.some(({ warnings, state }) => warnings.length > 0 || state === "paused");
  return wait && isAmiss ? exitCodes.partial : exitCodes.ok;
}

async function withSpace(call: CommandContext, folder: FolderDetails): Promise<MeasuredFolder> {
  const space = await call.client.request("GET /v1/folders/{name}/space", { name: folder.name });
  return { ...folder, space };
}

/** Adds the whole lists. */
async function withPaths(
  call: CommandContext,
  folder: MeasuredFolder,
  scan: boolean,
): Promise<MeasuredFolder> {
  const request = { name: folder.name, query: { scan: scan && folder.state !== "stopped" } };
  return { ...folder, ...(await call.client.request("GET /v1/folders/{name}/paths", request)) };
}

/** Shows progress meanwhile. */
export async function untilSettled(
  call: CommandContext,
  first: FolderDetails,
): Promise<FolderDetails> {
  const { client, io, options } = call;
  using line = new ProgressLine(io.stderr);
  const deadlineMs = performance.now() + (options.timeout ?? Infinity);
  let folder = first;
  while (folder.state === "scanning" || folder.state === "syncing") {
    if (performance.now() > deadlineMs) {
      throw new CoterieError("TIMEOUT", `${folder.name} is still ${activityText(folder)}`);
    }
    line.show(() =>
      truncate(`${folder.name}: ${summaryText(folder)}`, (io.stderr.columns || 80) - 1),
    );
    await sleep(pollMs);
    folder = await client.request("GET /v1/folders/{name}", { name: folder.name });
  }
  return folder;
}

/** The members that lack the most come first. */
function* copiesRows(folder: FolderDetails, membersMax: number): Generator<[string, string]> {
  const { copies } = folder;
  if (copies === undefined) return;
  const { onlyHere, members } = copies;
  if (onlyHere.items > 0) yield ["only here", lackText(copies, onlyHere)];
  const shown = members
    .toSorted(
      (a, b) => Number(isUnasked(a)) - Number(isUnasked(b)) || b.lacks.items - a.lacks.items,
    )
    .slice(0, membersMax);
  for (const [at, member] of shown.entries())
    yield [at === 0 ? "members" : "", `${member.name}: ${memberText(folder, member)}`];
  if (shown.length < members.length) yield ["", `and ${members.length - shown.length} more`];
}

export async function printFolder(call: CommandContext, folder: MeasuredFolder): Promise<void> {
  const { out } = call;
  if (out.json) return out.printJson(folder);
  const nameOf = await requestNames(call);
  const named = folder.copies ? { ...folder, copies: withNames(folder.copies, nameOf) } : folder;
  const { name, path, writers, readers, warnings, problems, problemList } = folder;
  const row = (title: string, text: string): Promise<void> =>
    out.printWrapped(`  ${title.padEnd(11)}${escapeText(text)}`);
  await out.printWrapped(escapeText(`${name}: ${summaryText(named)}`));
  await row("directory", path);
  const space = folder.space && spaceText(folder, folder.space);
  if (space !== undefined) await row("on disk", `${space}; see: ${call.commandLine("usage")}`);
  await row("writers", listNames(nameOf, writers, folder.writerIds) || "nobody");
  if (readers.length > 0) await row("readers", listNames(nameOf, readers, folder.readerIds));
  for (const [title, text] of copiesRows(named, out.tty ? membersShownMax : Infinity))
    await row(title, text);
  for (const [at, copy] of (folder.keepers ?? []).entries()) {
    await row(at === 0 ? "keepers" : "", `${copy.keeper}: ${keeperText(folder, copy)}`);
    if (copy.fix !== null)
      await row(
        "",
        runnableFix(copy.fix, (text) => call.runnable(text)),
      );
  }
  const step = nextStepText(folder, (text) => call.runnable(text));
  if (step !== undefined) await row("next", step);
  for (const { message, hint } of warnings) {
    await row("warning", message);
    if (!hint.startsWith("see why")) await row("", call.runnable(hint));
  }
  const isWhole = folder.noticeList !== undefined;
  const shown = out.tty && !isWhole ? problemList.slice(0, problemsShownMax) : problemList;
  for (const problem of shown) await row("", `${problem.path}: ${problem.reason}`);
  if (problems > shown.length && !isWhole) {
    const command = call.commandLine(`folder status ${name} --all`);
    await row("", `and ${humanCount(problems - shown.length)} more; list all with: ${command}`);
  }
  const listed = new Set(problemList.map((problem) => problem.path));
  for (const each of folder.withheldPaths ?? [])
    if (!listed.has(each.path)) await row("not sent", `${each.path}: ${each.reason}`);
  for (const each of folder.noticeList ?? [])
    await row("notice", `${each.path}: ${call.runnable(each.fix)}`);
  for (const each of folder.uncoveredPaths ?? []) {
    const note = each.kind === "sent" ? ": no longer synchronized, but a version was sent" : "";
    await row(each.kind, each.path + note);
  }
}
