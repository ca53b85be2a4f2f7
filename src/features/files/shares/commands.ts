import { readdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Option } from "commander";
import { authorNames, replacePeerIds, withMemberNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanBytes, isoTime, plural, shortPeerId } from "../../../cli/format.ts";
import { readChunks } from "../../../cli/input.ts";
import { memberNames, type NameOf } from "../../../cli/member-names.ts";
import { choiceOption } from "../../../cli/options.ts";
import { writeChunksToFile } from "../../../cli/output-file.ts";
import { showProgress } from "../../../cli/stream-progress.ts";
import type { Column } from "../../../cli/table.ts";
import { CoterieError, exitCodes, quotePath } from "../../../core/errors.ts";
import { unlessFailing } from "../../../host/files.ts";
import type { LinkAction } from "../user-tree.ts";
import { pinNotes, removalNotes, unpinNotes } from "./confirmations.ts";
import { isPartialName, withPartialHint } from "./download/partial-name.ts";
import { leftOutNotes } from "./left-out.ts";
import { pinColumns, pinText } from "./pins/pin-text.ts";
import type { AddedShare, OutsideLinks, ShareStatus, ShareView } from "./schemas.ts";
import { serveCommand } from "./serve-command.ts";
import { fileNameProblem } from "../../../host/platform/files/file-names.ts";
import { onlyCopyNote } from "../../../cli/only-copy.ts";

export function shareCommands(share: Command): void {
  share.synonyms({
    check: "verify",
    clean: "gc",
    collect: "gc",
    create: "add",
    diagnose: "diag",
    download: "get",
    fetch: "get",
    fsck: "verify",
    holders: "status",
    info: "status",
    keep: "pin",
    print: "cat",
    publish: "add",
    put: "add",
    show: "cat",
    why: "diag",
  });
  share
    .command("add")
    .summary("share a file or directory")
    .description(
      "The CID is the one that other IPFS software computes with the profile unixfs-v1-2025. All files of a directory are added, including hidden ones, except for nodes' data directories, a synchronized folder's .coterie, and what such a folder ignores. Modes and times are not kept. A symbolic link that points outside the directory is refused unless --links says otherwise.",
    )
    .argument("<path>", "file or directory; - is stdin and needs --name")
    .option("--name <name>", "name of the share (the file's own name)")
    .option("--copies <n|min..max>", "how many members keep a copy in all (as before, or 2..3)")
    .addOption(linksOption("follow"))
    .option("--include-ignored", "also add what git or a synchronized folder ignores")
    .option("--replace", "replace the share with this name, if you have its latest version")
    .option("--force", "replace it even if others have changed it since you got it")
    .examples(
      "coterie share add photos --copies 2..4",
      "tar c src | coterie share add - --name src.tar",
    )
    .run(add);
  share
    .command("get")
    .summary("write a share to a file or directory")
    .description(
      "The path must not exist yet, unless --replace is given and it has an earlier version of the share without changes. It appears when the share is complete and on disk. Nothing is written outside of it, whatever names the share contains. With --partial, a directory appears without the files that no member has intact or that the disk cannot hold; these are listed, and the exit code is 5. --links skip does the same for symbolic links on a disk that has none.",
    )
    .argument("<name|cid>", shareOrCid)
    .option("-o, --output <path>", "where to write (the share's name, in this directory)")
    .option("--replace", "update an earlier version that has no changes of its own")
    .option("--partial", "leave out what is unavailable or the disk cannot hold")
    .addOption(linksOption())
    .examples(
      "coterie share get photos",
      "coterie share get photos -o /tmp/photos",
      "coterie share get photos --replace",
    )
    .run(get);
  share
    .command("cat")
    .summary("print a file")
    .argument("<name|cid>", shareOrCid)
    .examples("coterie share cat notes.txt")
    .run(cat);
  serveCommand(share.command("serve"));
  share
    .command("ls")
    .summary("list the shares of the network")
    .option("--pins", "list this node's pins instead")
    .examples("coterie share ls", "coterie share ls --pins")
    .run(ls);
  share
    .command("status")
    .summary("show which members hold a share")
    .argument("<name>", "name of the share")
    .examples("coterie share status photos")
    .run(status);
  share
    .command("rm")
    .summary("stop sharing")
    .description("Members delete its blocks when they need the space. Pinned content stays.")
    .argument("<name>", "name of the share")
    .option("--force", "also remove a share of another member")
    .examples("coterie share rm photos")
    .run(rm);
  share
    .command("pin")
    .summary("keep a file or directory on this node")
    .argument("<name|cid>", shareOrCid)
    .option("--follow", "replace the pinned version with each update, once that is complete")
    .examples("coterie share pin photos", "coterie share pin photos --follow")
    .run(pin);
  share
    .command("unpin")
    .summary("remove a pin; the copy stays while needed for replication")
    .argument("<name|cid>", shareOrCid)
    .examples("coterie share unpin photos")
    .run(unpin);
  share
    .command("verify")
    .summary("check every block on this node")
    .description(
      "Reads all blocks and compares each with its CID. Damaged blocks are deleted, so that they can be fetched again. The exit code is 1 if anything is damaged or incomplete.",
    )
    .examples("coterie share verify")
    .run(verify);
  share
    .command("gc")
    .summary("garbage-collect unreferenced blocks")
    .description(
      "The daemon does this in the background; this command does all of it now. It first recounts the references to all blocks, which frees what a damaged share has left behind.",
    )
    .option("--cache", "also delete cached downloads and delivered results of jobs")
    .examples("coterie share gc", "coterie share gc --cache")
    .run(gc);
  share
    .command("diag")
    .summary("diagnose why content cannot be fetched")
    .argument("<name|cid>", shareOrCid)
    .examples("coterie share diag photos")
    .run(diag);
  share
    .command("export")
    .summary("write a file or directory as a CAR file")
    .argument("<name|cid>", shareOrCid)
    .argument("<file>", "where to write; - is stdout")
    .examples("coterie share export photos photos.car")
    .run(exportCar);
  share
    .command("import")
    .summary("store the blocks of a CAR file and pin its roots")
    .argument("<file>", "a CAR file, version 1; - is stdin")
    .examples("coterie share import photos.car")
    .run(importCar);
}

const shareOrCid = "a share, or the CID of a file or directory";

function linksOption(...more: readonly string[]): Option {
  const help = "symbolic links that point outside the directory (refuse)";
  return choiceOption("--links <action>", help, ["refuse", "keep", "skip", ...more]);
}

type AddOptions = {
  readonly name?: string;
  readonly copies?: string;
  readonly links?: LinkAction;
  readonly includeIgnored?: boolean;
  readonly replace?: boolean;
  readonly force?: boolean;
};

async function add(call: CommandContext, path: string, options: AddOptions): Promise<void> {
  const { client, out, io } = call;
  const { name, links = "refuse", includeIgnored, replace = false, force = false } = options;
  const query = { ...parseCopies(options.copies), replace, force };
  if (path === "-" && name === undefined) {
    throw new CoterieError("USAGE", "a share from stdin needs a name", { hint: "add --name NAME" });
  }
  const progress =
    path === "-"
      ? client.stream("PUT /v1/shares", {
          type: "application/octet-stream",
          body: readChunks("-", io.stdin),
          query: { ...query, name: name ?? "" },
        })
      : client.stream("POST /v1/shares", {
          query: {
            ...query,
            path: resolve(path),
            links,
            ...(includeIgnored && { includeIgnored }),
            ...(name === undefined ? {} : { name }),
          },
        });
  const share: AddedShare = await showProgress(call, progress);
  for (const note of leftOutNotes(share)) out.noteUnlessJson(note);
  if (query.copiesMin === 1)
    out.noteUnlessJson(`${onlyCopyNote}; for a second, add it again with --replace --copies 2`);
  await (out.json
    ? out.printJson(share)
    : out.printWrapped(`${share.root}  ${escapeText(share.name)}`));
}

/** `3`, or `2..4`. */
function parseCopies(
  text: string | undefined,
): { copiesMin: number; copiesMax: number } | undefined {
  if (text === undefined) return undefined;
  const [, min, max] = /^(\d{1,3})(?:\.\.(\d{1,3}))?$/.exec(text) ?? [];
  if (min === undefined) {
    throw new CoterieError(
      "USAGE",
      `--copies must be a number or a range such as 2..4, not ${text}`,
    );
  }
  return { copiesMin: Number(min), copiesMax: Number(max ?? Number(min) + 1) };
}

type GetOptions = {
  readonly output?: string;
  readonly links?: OutsideLinks;
  readonly replace?: boolean;
  readonly partial?: boolean;
};

async function get(call: CommandContext, what: string, options: GetOptions): Promise<number> {
  const { client, out } = call;
  const { output, links = "refuse", replace = false, partial } = options;
  const path = resolve(output ?? defaultOutput(what));
  const query = { path, links, replace, ...(partial && { partial }) };
  const progress = client.stream("POST /v1/files/{what}/get", { what, query });
  const interrupted = (): void => {
    for (const each of partialsOf(path))
      out.noteUnlessJson(`repeat the command to continue; to give up, delete ${quotePath(each)}`);
    process.kill(process.pid, "SIGINT"); // This time, it ends the process.
  };
  process.once("SIGINT", interrupted);
  const got = await showProgress(call, progress)
    .catch((error: unknown) => {
      throw namingPartial(error, path);
    })
    .finally(() => process.off("SIGINT", interrupted));
  await (out.json ? out.printJson(got) : out.printLine(escapeText(got.path)));
  const reasons = new Map(got.unwritable?.map((each) => [each.path, ` (${each.reason})`]));
  for (const each of got.missing ?? [])
    out.noteUnlessJson(`missing: ${each}${reasons.get(each) ?? ""}`);
  return got.missing === undefined ? exitCodes.ok : exitCodes.partial;
}

/** The hidden directories that interrupted downloads have left. They are named, since they may be large. */
function partialsOf(target: string): string[] {
  const names = unlessFailing(() => readdirSync(dirname(target))) ?? [];
  return names
    .filter((name) => isPartialName(target, name))
    .map((name) => join(dirname(target), name));
}

const lostDaemonCodes = ["UNKNOWN", "UNREACHABLE", "SHUTTING_DOWN"];

/** A daemon names the directory in its own errors, but cannot if it is killed. */
function namingPartial(error: unknown, target: string): unknown {
  if (!(error instanceof CoterieError) || !lostDaemonCodes.includes(error.code)) return error;
  const unnamed = partialsOf(target).filter((path) => !error.hint?.includes(quotePath(path)));
  if (unnamed.length === 0) return error;
  // The outcome is known after all: the download is unfinished.
  const stopped = new CoterieError("UNREACHABLE", "the daemon stopped before the end");
  return unnamed.reduce(withPartialHint, stopped);
}

/** Another member chose the name of the share. */
function defaultOutput(what: string): string {
  const name = what.split("/").findLast((part) => part !== "") ?? "";
  const problem = fileNameProblem(name);
  if (problem === undefined) return name;
  throw new CoterieError("USAGE", `${JSON.stringify(name)} cannot name a file here: ${problem}`, {
    hint: "choose a path with -o",
  });
}

async function cat(call: CommandContext, what: string): Promise<void> {
  const { client, out } = call;
  if (out.json) throw new CoterieError("USAGE", "the bytes of a file cannot be printed as JSON");
  let bytes = 0;
  try {
    for await (const chunk of client.streamBytes("GET /v1/files/{what}", { what })) {
      bytes += chunk.length;
      await out.write(chunk);
    }
  } catch (cause) {
    if (bytes === 0) throw await withMemberNames(call, cause);
    // a stream of bytes cannot carry the daemon's reason
    throw new CoterieError("UNREACHABLE", `the file is incomplete after ${humanBytes(bytes)}`, {
      cause,
      hint: "find out why with: coterie share diag NAME; or look for an earlier version with: coterie share status NAME",
    });
  }
}

function hereText({ isHere, isDamaged }: ShareView, ifWhole: string): string {
  if (isDamaged) return "damaged";
  return isHere ? ifWhole : "no";
}

const shareColumns = (nameOf: NameOf): readonly Column<ShareView>[] => [
  { title: "NAME", plain: ({ name }) => name, widthMax: 40 },
  { title: "SIZE", plain: ({ bytes }) => String(bytes), human: ({ bytes }) => humanBytes(bytes) },
  { title: "KIND", plain: ({ kind }) => kind },
  {
    title: "COPIES",
    plain: ({ copies, copiesMin, copiesMax }) => `${copies}/${copiesMin}..${copiesMax}`,
  },
  {
    title: "HERE",
    plain: ({ isHere }) => (isHere ? "yes" : "no"),
    human: (share) => hereText(share, "yes"),
  },
  { title: "OWNER", plain: ({ owner }) => owner, human: ({ owner }) => nameOf(owner) },
  {
    title: "ROOT",
    plain: ({ root, isContested }) => (isContested ? `${root} (name taken twice)` : root),
  },
];

async function ls(call: CommandContext, options: { readonly pins?: boolean }): Promise<void> {
  const { client, out } = call;
  const answer = await client.request("GET /v1/shares");
  const { shares, pins = [] } = answer;
  if (out.json) return out.printJson(options.pins ? { pins } : answer);
  if (options.pins) return out.printTable(pinColumns, pins);
  await out.printTable(shareColumns(await authorNames(call)), shares);
  // Scripts expect only shares on stdout.
  for (const each of pins) out.note(`pinned: ${each.name ?? "-"} ${pinText(each)}`);
}

/** `nameOf` describes a member by its peer id. */
function statusLines(share: ShareStatus, nameOf: (peer: string) => string): string[] {
  const { copies, copiesMin, copiesMax, lastRepairAt, holders, held } = share;
  return [
    `name         ${escapeText(share.name)}`,
    `root         ${share.root}${share.isContested ? " (name taken twice)" : ""}`,
    `size         ${humanBytes(share.bytes)}, a ${share.kind}`,
    `copies       ${copies} present, ${copiesMin} to ${copiesMax} wanted`,
    `holders      ${holders.length === 0 ? "-" : holders.map(nameOf).join(", ")}`,
    `owner        ${nameOf(share.owner)}`,
    `here         ${hereText(share, `whole (${held.join(", ")})`)}`,
    `last repair  ${lastRepairAt === null ? "-" : isoTime(lastRepairAt)}`,
    ...(share.pins ?? []).map((each) => `pin          ${pinText(each)}`),
    ...earlierLines(share, nameOf),
  ];
}

function earlierLines(share: ShareStatus, nameOf: (peer: string) => string): string[] {
  const { earlier = [], readableRoot } = share;
  if (earlier.length === 0) return [];
  const lines = earlier.flatMap(({ root, bytes, storedAt, holders }) => [
    `earlier      ${root}`,
    `             ${humanBytes(bytes)}, stored ${isoTime(storedAt)}, on ${holders.map(nameOf).join(", ")}`,
  ]);
  if (!readableRoot) return [...lines, "readable     no version, until a holder is back"];
  if (readableRoot === share.root) return [...lines, "readable     the latest version"];
  return [
    ...lines,
    `readable     only an earlier version: coterie share get ${readableRoot} -o PATH`,
  ];
}

async function status(call: CommandContext, name: string): Promise<void> {
  const { client, out } = call;
  const answer = await client.request("GET /v1/shares/{name}", { name });
  if (out.json) return out.printJson(answer);
  const { members } = await client.request("GET /v1/members");
  const formerName = await authorNames(call);
  const distinctName = memberNames(members, Infinity);
  const nameOf = (peer: string): string => {
    const member = members.find(({ peerId }) => peerId === peer);
    if (member === undefined) return formerName(peer, `${shortPeerId(peer)} (removed)`);
    const state = member.status === "alive" ? "" : ` (${member.status})`;
    return `${distinctName(peer)}${state}`;
  };
  const lines = answer.shares.flatMap((share) => statusLines(share, nameOf));
  for (const line of lines) await out.printWrapped(line);
}

async function rm(
  { client, out }: CommandContext,
  name: string,
  { force = false }: { readonly force?: boolean },
): Promise<void> {
  const before = out.json ? undefined : await client.request("GET /v1/shares");
  await client.request("DELETE /v1/shares/{name}", { name, query: { force } });
  if (before === undefined) return out.printJson({ ok: true });
  for (const note of removalNotes(name, before)) out.note(note);
}

async function pin(
  call: CommandContext,
  what: string,
  { follow }: { readonly follow?: boolean },
): Promise<void> {
  const { client, out } = call;
  const query = follow ? { follow } : {};
  const before = out.json ? undefined : await client.request("GET /v1/shares");
  const pinned = await showProgress(
    call,
    client.stream("PUT /v1/files/{what}/pin", { what, query }),
  );
  if (before === undefined) return out.printJson(pinned);
  out.note(`pinned ${pinned.root}${follow ? "; the pin follows updates" : ""}`);
  for (const note of pinNotes(what, before, await client.request("GET /v1/shares"))) out.note(note);
}

async function unpin({ client, out }: CommandContext, what: string): Promise<void> {
  const before = out.json ? undefined : await client.request("GET /v1/shares");
  await client.request("DELETE /v1/files/{what}/pin", { what });
  if (before === undefined) return out.printJson({ ok: true });
  const after = await client.request("GET /v1/shares");
  const statusOf = async (name: string): Promise<ShareStatus[]> =>
    (await client.request("GET /v1/shares/{name}", { name })).shares;
  for (const note of await unpinNotes(before, after, statusOf)) out.note(note);
}

async function gc(call: CommandContext, { cache }: { readonly cache?: boolean }): Promise<void> {
  const { client, out } = call;
  const query = cache ? { cache } : {};
  const usage = await showProgress(call, client.stream("POST /v1/blocks/collect", { query }));
  if (out.json) return out.printJson(usage);
  const used = `${humanBytes(usage.diskBytes)} of ${humanBytes(usage.quotaBytes)} used`;
  return out.printLine(`${humanBytes(usage.freedBytes)} freed; ${used}`);
}

async function verify(call: CommandContext): Promise<number> {
  const { client, out } = call;
  const found = await showProgress(call, client.stream("POST /v1/blocks/verify"));
  if (out.json) await out.printJson(found);
  else {
    await out.printLine(`${plural(found.blocks, "block")}, ${humanBytes(found.bytes)} read`);
    for (const cid of found.damaged) await out.printLine(`damaged     ${cid}`);
    for (const cid of found.incomplete) await out.printLine(`incomplete  ${cid}`);
  }
  return found.damaged.length + found.incomplete.length > 0 ? exitCodes.error : exitCodes.ok;
}

async function diag(call: CommandContext, what: string): Promise<number> {
  const { client, out } = call;
  let isFailing = false;
  for await (const finding of client.stream("GET /v1/files/{what}/diag", { what })) {
    const { verdict, step } = finding;
    const detail = await replacePeerIds(call, finding.detail);
    isFailing = verdict === "fail";
    if (out.json) await out.printJsonLine(finding);
    else await out.printWrapped(`${verdict.padEnd(4)}  ${step.padEnd(9)}  ${escapeText(detail)}`);
  }
  return isFailing ? exitCodes.error : exitCodes.ok;
}

async function exportCar(call: CommandContext, what: string, file: string): Promise<void> {
  const { client, out } = call;
  const chunks = client.streamBytes("GET /v1/files/{what}/car", { what });
  if (file !== "-") {
    const bytes = await writeChunksToFile(call, chunks, file);
    if (out.json) return out.printJson({ file, bytes });
    return out.printWrapped(`${humanBytes(bytes)} written to ${file}`);
  }
  if (out.json || out.tty) {
    throw new CoterieError("USAGE", "a CAR file is binary", { hint: "name a file, or use a pipe" });
  }
  for await (const chunk of chunks) await out.write(chunk);
}

async function importCar(call: CommandContext, file: string): Promise<void> {
  const { client, out, io } = call;
  const progress = client.stream("PUT /v1/blocks", {
    type: "application/vnd.ipld.car",
    body: readChunks(file, io.stdin),
  });
  const { roots } = await showProgress(call, progress);
  if (out.json) await out.printJson({ roots });
  else for (const root of roots) await out.printLine(root);
}
