/** Adding, joining, pausing and leaving folders. */
import { existsSync } from "node:fs";
import { join as joinPath, basename, resolve } from "node:path";
import type { CommandContext } from "../../../../cli/context.ts";
import { humanBytes, plural } from "../../../../cli/format.ts";
import { requestNames } from "../../../../cli/request-names.ts";
import { confirm as askToConfirm } from "../../../../cli/input.ts";
import { quote } from "../../../../cli/next-steps.ts";
import { CoterieError, quotePath, toCoterieError } from "../../../../core/errors.ts";
import { expandHome } from "../../../../host/data-dir/data-dir.ts";
import { printNotes, warnOrAsk, wouldAsk } from "../../../safety/losses/farewell.ts";
import type { Loss } from "../../../safety/losses/loss-schema.ts";
import { unchecked } from "../../../safety/losses/losses.ts";
import { ignoredByGit } from "../ignored-by-git.ts";
import { ignoreFile } from "../model/paths.ts";
import type { FolderDetails } from "../schema.ts";
import { nextStepText } from "../summary-text.ts";
import { findFolder } from "./find-folder.ts";
import { printFolder, untilSettled } from "./status-commands.ts";

type AddOptions = {
  readonly name?: string;
  readonly write?: string[];
  readonly read?: string[];
  readonly merge?: string[];
  readonly gitignore?: boolean;
};

export async function add(
  call: CommandContext,
  directory: string,
  options: AddOptions,
): Promise<void> {
  const path = directoryOf(directory);
  const { name = nameFor(path), write = [], read = [], merge, gitignore = true } = options;
  const folder = await call.client.request("POST /v1/folders/{name}", {
    name,
    json: { path, write, read, ...(merge && { merge }), ...(!gitignore && { gitignore }) },
  });
  await noteGitignore(call, folder);
  if (write.length + read.length === 0) {
    const who = folder.otherMembers === "noAccess" ? "Every trusted member" : "Every member";
    call.out.noteUnlessJson(`${who} can join and change this folder, including future ones.`);
  }
  // A terminal shows the next step with the folder's status, but piped output may go unread.
  if (!call.out.tty || nextStepText(folder) === undefined) {
    call.out.noteUnlessJson(
      `On the other machines: coterie folder join ${quote(folder.name)} DIRECTORY`,
    );
  }
  await follow(call, folder);
}

const namedMax = 5;

async function noteGitignore(call: CommandContext, folder: FolderDetails): Promise<void> {
  if (existsSync(joinPath(folder.path, ".git")))
    call.out.noteUnlessJson(
      ".git stays on this machine: others get the files, but not the commits.",
    );
  if (folder.gitignore !== true || call.out.json) return;
  const paths = await ignoredByGit(folder.path, namedMax + 1);
  if (paths.length === 0) return;
  const names = paths.map((path, at) => (at < namedMax ? quotePath(path) : "…")).join(", ");
  const command = (verb: string, flag: string): string =>
    call.commandLine(`folder ${verb} ${quote(folder.name)} ${flag}`);
  call.out.note(
    `What git ignores is left out: ${names}. List it with: ${command("status", "--all")}`,
  );
  call.out.note(
    `To include a path, add a line such as !build/ to ${ignoreFile}, and run: ${command("confirm", "--unignored")}`,
  );
}

function directoryOf(given: string): string {
  if (given === "") throw new CoterieError("USAGE", "the path of the directory is empty");
  return resolve(expandHome(given));
}

function nameFor(path: string): string {
  const letters = basename(path).normalize("NFKD").replaceAll(/\p{M}/gu, "").toLowerCase();
  const name = letters
    .match(/[a-z0-9]+/g)
    ?.join("-")
    .slice(0, 63)
    .replace(/-$/, "");
  if (name !== undefined) return name;
  throw new CoterieError("USAGE", `cannot derive a folder name from ${quotePath(path)}`, {
    hint: "choose one with --name",
  });
}

/** On a terminal it shows the progress of the first sync. */
export async function follow(call: CommandContext, folder: FolderDetails): Promise<void> {
  if (!call.out.tty || call.out.json) return printFolder(call, folder);
  call.out.note("It keeps synchronizing in the background, even after Ctrl-C.");
  return printFolder(call, await untilSettled(call, folder));
}

type JoinOptions = {
  readonly only?: string[];
  readonly receiveOnly?: boolean;
  readonly yes?: boolean;
};

export async function join(
  call: CommandContext,
  name: string,
  directory: string,
  { yes = false, only = [], receiveOnly = false }: JoinOptions,
): Promise<void> {
  const { client, io, out } = call;
  const path = directoryOf(directory);
  const request = (confirmed: boolean): Promise<FolderDetails> =>
    client.request("PUT /v1/folders/{name}", {
      name,
      json: { path, only, receiveOnly, confirm: confirmed },
    });
  const folder = await request(yes).catch(async (error: unknown) => {
    if (toCoterieError(error).code !== "FILE_CHANGED" || io.stdin.isTTY !== true) throw error;
    const sent = receiveOnly ? "" : " They will be sent to the other members.";
    out.note(
      `${quotePath(path)} has files.${sent} Those that differ from the folder's are kept as conflict copies.`,
    );
    await askToConfirm(io, "Continue?");
    return request(true);
  });
  const creator = (await requestNames(call))(folder.creatorId, folder.creator);
  out.noteUnlessJson(`Joined ${folder.name}, created by ${creator}.`);
  await noteGitignore(call, folder);
  await follow(call, folder);
}

export async function setPaused(
  call: CommandContext,
  given: string | undefined,
  paused: boolean,
): Promise<void> {
  const { name } = await findFolder(call, given);
  await printFolder(
    call,
    await call.client.request("PATCH /v1/folders/{name}", { name, json: { paused } }),
  );
}

export async function compact(call: CommandContext, given: string | undefined): Promise<void> {
  const { name } = await findFolder(call, given);
  const request = { name, timeoutMs: Infinity };
  const result = await call.client.request("POST /v1/folders/{name}/compact", request);
  if (call.out.json) return call.out.printJson(result);
  const used = `${humanBytes(result.bytes)} of ${humanBytes(result.quotaBytes)}`;
  const paths = plural(result.paths, "deleted path");
  return call.out.printLine(`compacted ${paths}; the list of files now takes ${used}`);
}

async function previewLeave({ client }: CommandContext, name: string): Promise<Loss[]> {
  try {
    const query = { dryRun: true };
    return (await client.request("DELETE /v1/folders/{name}", { name, query })).losses ?? [];
  } catch (error) {
    if (toCoterieError(error).code !== "BAD_REQUEST") throw error;
    return [unchecked("the running daemon is too old")];
  }
}

/** A message can name an age, which changes by itself. */
const gistOf = ({ risk, amount, withheldPaths, uncoveredPaths }: Loss): string =>
  JSON.stringify([risk, amount?.items, amount?.bytes, withheldPaths, uncoveredPaths]);

/** Throws `CONFLICT` if leaving would now put anything else at risk than the user has agreed to. */
async function checkUnchanged(call: CommandContext, name: string, shown: Loss[]): Promise<void> {
  const agreed = new Set(shown.map(gistOf));
  if ((await previewLeave(call, name)).every((loss) => agreed.has(gistOf(loss)))) return;
  throw new CoterieError("CONFLICT", `${name} has changed meanwhile, so this node stays in it`, {
    hint: "run this again to see what is at risk now",
  });
}

export async function leave(
  call: CommandContext,
  given: string | undefined,
  { force = false, yes = force }: { readonly force?: boolean; readonly yes?: boolean },
): Promise<void> {
  const { name, path, state } = await findFolder(call, given);
  const farewell = { doing: `leaving ${name}`, question: "Leave anyway?", yes };
  const resume = state === "paused" ? "resume the folder and " : "";
  const advice = `The files stay on this disk. To copy them first, ${resume}run: coterie sync --folder ${quote(name)}`;
  const named = wouldAsk(call, yes) ? await previewLeave(call, name) : [];
  await warnOrAsk(call, { ...farewell, advice, losses: named });
  if (named.length > 0) await checkUnchanged(call, name, named);
  const answer = await call.client.request("DELETE /v1/folders/{name}", { name, query: { force } });
  if (call.out.json) return call.out.printJson(answer);
  if (named.length === 0)
    await warnOrAsk(call, { ...farewell, yes: true, losses: answer.losses ?? [] });
  printNotes(call, answer);
  call.out.note(
    `Left ${name}. The files stay in ${quotePath(path)}, and their history in its .coterie directory.`,
  );
  const removal = call.commandLine(`namespace rm ${quote(`@${name}`)}`);
  call.out.noteOnTerminal(
    `The folder stays listed. A manager can remove it for all with: ${removal}`,
  );
}
