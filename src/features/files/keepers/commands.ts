import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import {
  escapeText,
  humanAgo,
  humanBytes,
  humanDuration,
  isoTime,
  plural,
} from "../../../cli/format.ts";
import { parseLifetimeOption } from "../../../cli/options.ts";
import { ProgressLine } from "../../../cli/output.ts";
import type { Column } from "../../../cli/table.ts";
import { CoterieError, exitCodes } from "../../../core/errors.ts";
import { quote } from "../../../host/platform/shell.ts";
import { askRootKey } from "../../network/members/root-key-prompt.ts";
import { sealedStateText } from "../../safety/sync/keeper-text.ts";
import type { SealedCopy } from "../../safety/sync/schema.ts";
import { fixLead, namesText, runnableFix } from "../../safety/sync/text.ts";
import { remove } from "./remove-command.ts";
import type { KeeperVerification } from "./schema.ts";

const nameHelp = "a folder, or a private namespace such as @pay";
const memberHelp = "name or peer id of the keeper";
const pollMs = 500;
const lostFilesFix =
  "start a member that has those files, or give each up with: coterie folder keep PATH";

const parseHistory = (text: string): number => (text === "0" ? 0 : parseLifetimeOption(text));

export function keeperCommands(keeper: Command): void {
  keeper
    .command("add")
    .summary("keep a sealed copy on a member")
    .description(
      "The member stores the data and passes it on, but cannot read it. It needs a keeper.quota, and should have joined with an invitation that is --untrusted. Only a manager of the folder or namespace can add one. Run it again to change --history.",
    )
    .argument("<name>", nameHelp)
    .argument("<member>", memberHelp)
    .option(
      "--history <time>",
      "how long a folder's replaced and deleted files stay; 0 turns that off (30d)",
      parseHistory,
    )
    .examples(
      "coterie keeper add notes vps",
      "coterie keeper add notes vps --history 90d",
      "coterie keeper add @pay vps",
    )
    .run(add);
  keeper.command("ls").summary("list the sealed copies").examples("coterie keeper ls").run(ls);
  keeper
    .command("rm")
    .summary("delete a member's sealed copy")
    .description(
      "This node first takes in what the keeper has, if it can, and says what would be lost. The member stays without access.",
    )
    .argument("<name>", nameHelp)
    .argument("<member>", memberHelp)
    .option("-y, --yes", "do not ask")
    .examples("coterie keeper rm notes vps")
    .run(remove);
  keeper
    .command("verify")
    .summary("read the sealed copies back, and repair them")
    .description(
      "Downloads everything that the keepers have, and sends again what is damaged or missing. It fails unless every copy is complete afterwards.",
    )
    .argument("<name>", nameHelp)
    .examples("coterie keeper verify notes")
    .run(verify);
  keeper
    .command("recover")
    .summary("take over what the keepers have")
    .description(
      "Makes this node a writer, takes all changes from the keepers, including those of members that may no longer write, and seals them again. With the root key, it works even if every other member is lost, and opens all of the history. It names what it cannot recover, such as a keeper that is offline, and then exits with 5.",
    )
    .argument("<name>", nameHelp)
    .option("--root-key", "open the copies with the root key, from a prompt or stdin")
    .examples("coterie keeper recover notes --root-key")
    .run(recover);
}

const columns: readonly Column<SealedCopy>[] = [
  { title: "NAME", plain: ({ name }) => name },
  { title: "KEEPER", plain: ({ keeper }) => keeper },
  {
    title: "SIZE",
    plain: ({ bytes }) => String(bytes ?? "-"),
    human: ({ bytes }) => (bytes === null ? "-" : humanBytes(bytes)),
    right: true,
  },
  {
    title: "LAST FROM",
    plain: ({ latest }) => (latest === null ? "-" : `${latest.writer}, ${isoTime(latest.at)}`),
    human: ({ latest }) => (latest === null ? "-" : `${latest.writer}, ${humanAgo(latest.at)}`),
  },
  { title: "STATE", plain: sealedStateText },
  { title: "HISTORY", plain: ({ historyMs }) => String(historyMs), human: historyText },
];

function historyText({ historyCutAt, historyMs }: SealedCopy): string {
  if (!historyMs) return "-";
  return historyCutAt === null ? humanDuration(historyMs) : `since ${humanAgo(historyCutAt)}`;
}

async function printLost({ out }: CommandContext, paths: readonly string[]): Promise<void> {
  for (const path of paths) await out.printLine(escapeText(`not on the keeper: ${path}`));
}

function noteFixes(call: CommandContext, copies: readonly SealedCopy[]): void {
  for (const fix of new Set(copies.flatMap((copy) => copy.fix ?? [])))
    call.out.note(fixLead + runnableFix(fix, (text) => call.runnable(text)));
}

async function ls(call: CommandContext): Promise<void> {
  const { client, out } = call;
  const list = await client.request("GET /v1/keepers");
  if (out.json) return out.printJson(list);
  if (list.keepers.length === 0)
    return out.note(`No keepers. Add one with: ${call.commandLine("keeper add NAME MEMBER")}`);
  await out.printTable(columns, list.keepers, ["LAST FROM"]);
  if (out.tty) noteFixes(call, list.keepers);
}

async function add(
  call: CommandContext,
  name: string,
  member: string,
  { history }: { readonly history?: number },
): Promise<void> {
  const { client, out } = call;
  const list = await client.request("PUT /v1/keepers/{name}/members/{member}", {
    name,
    member,
    query: history === undefined ? {} : { historyMs: history },
  });
  if (out.json) return out.printJson(list);
  const copy = list.keepers.find(({ peer }) => peer === list.added)!;
  const { keeper, problem, state } = copy;
  await out.printWrapped(
    escapeText(`${keeper} is now a keeper of ${copy.name}: ${sealedStateText(copy)}`),
  );
  noteFixes(call, [copy]);
  if (copy.historyMs > 0)
    out.note(
      `It keeps replaced and deleted files for ${humanDuration(copy.historyMs)}, as far as it has room.`,
    );
  if (state === "offline") out.note(`The upload begins once ${keeper} connects.`);
  else if (state === "unknown")
    out.note(`The members that write to ${copy.name} upload it while they are online.`);
  else if (state !== "settled" && problem === null)
    out.note(
      `The upload continues in the background. Wait for it with: ${call.commandLine(`sync --with ${quote(member)}`)}`,
    );
  if (copy.isUntrusted) return;
  out.note(
    `${keeper} cannot read ${copy.name}, but is an ordinary member otherwise: it can write public keys, and has whatever access all members have. To prevent that, remove it, and let it join from an empty data directory with: ${call.commandLine("invite --untrusted")}`,
  );
}

/** Resolves as `work` does. If that takes a while, it prints the note, and on a terminal shows the rounds' progress. */
async function withProgress<Result>(
  call: CommandContext,
  name: string,
  note: string,
  work: Promise<Result>,
): Promise<Result> {
  const { client, io, out } = call;
  const line = new ProgressLine(io.stderr);
  const ended = new AbortController();
  const { signal } = ended;
  const isBusy = (copy: SealedCopy): boolean =>
    copy.name.replace("@", "") === name.replace("@", "").split(".")[0] && !copy.isSettled;
  const follow = async (): Promise<void> => {
    for (let last: string | undefined; ;) {
      await sleep(pollMs, undefined, { signal });
      const busy = (await client.request("GET /v1/keepers", { signal })).keepers.filter(isBusy);
      const copy = busy.find(({ state }) => state !== "offline") ?? busy[0];
      if (copy === undefined || signal.aborted) continue;
      const next = copy.state === "offline" ? `Waiting for ${copy.keeper} to connect.` : note;
      if (next !== last) {
        line.clear();
        out.noteUnlessJson((last = next));
      }
      const size = copy.bytes === null ? "" : ` (${humanBytes(copy.bytes)})`;
      line.show(() => escapeText(`${copy.keeper}${size}: ${sealedStateText(copy)}`));
    }
  };
  follow().catch(() => undefined); // It ends with the work, which reports a lost daemon too.
  try {
    return await work;
  } finally {
    ended.abort();
    line.clear();
  }
}

const verdictTexts: Record<KeeperVerification["keepers"][number]["verdict"], string> = {
  intact: "intact",
  repaired: "repaired",
  incomplete: "incomplete",
  unchecked: "not checked",
};

async function verify(call: CommandContext, name: string): Promise<void> {
  const { client, out } = call;
  const result = await withProgress(
    call,
    name,
    "Reading everything back. This continues in the daemon after Ctrl-C.",
    client.request("POST /v1/keepers/{name}/verify", { name, timeoutMs: Infinity }),
  );
  const failed = result.keepers.filter(
    ({ verdict }) => verdict === "incomplete" || verdict === "unchecked",
  );
  if (out.json) await out.printJson(result);
  for (const copy of out.json ? [] : result.keepers) {
    const detail = failed.includes(copy)
      ? `; ${sealedStateText(copy)}`
      : `, ${humanBytes(copy.bytes ?? 0)}`;
    await out.printWrapped(
      escapeText(`${copy.name} on ${copy.keeper}: ${verdictTexts[copy.verdict]}${detail}`),
    );
    await printLost(call, copy.lostFiles);
  }
  if (failed[0] === undefined) return;
  const { keeper, verdict, fix, lostFiles, state } = failed[0];
  const [code, what] =
    verdict === "unchecked"
      ? (["UNREACHABLE", "could not be read"] as const)
      : (["CORRUPT", "is not complete"] as const);
  const hint =
    state === "offline"
      ? `start ${keeper}, and try again`
      : (fix ??
        (lostFiles.length > 0 ? lostFilesFix : undefined) ??
        `see what it lacks with: coterie sync --with ${quote(keeper)}`);
  throw new CoterieError(code, `the copy on ${keeper} ${what}`, { hint });
}

async function recover(
  call: CommandContext,
  name: string,
  options: { readonly rootKey?: boolean },
): Promise<number> {
  const { client, out } = call;
  const json = options.rootKey ? { rootKey: await askRootKey(call) } : {};
  const result = await withProgress(
    call,
    name,
    "Reading the sealed copies, and sealing them again. If you interrupt this, run it again.",
    client.request("POST /v1/keepers/{name}/recover", { name, json, timeoutMs: Infinity }),
  );
  const { formerWriters, isUnreadable, keepers, lostFiles, unread } = result;
  const gaps = [
    ...(lostFiles.length > 0 ? [plural(lostFiles.length, "file")] : []),
    ...(isUnreadable ? ["the changes in a damaged part of the keeper's list"] : []),
    ...(unread.length > 0 ? [`the changes that may be only on ${namesText(unread)}`] : []),
  ];
  const exitCode = gaps.length > 0 ? exitCodes.partial : exitCodes.ok;
  if (out.json) return out.printJson(result).then(() => exitCode);
  const shown = keepers[0]?.name ?? name;
  const extent = gaps.length > 0 ? ` only in part, without ${gaps.join(" and ")}` : "";
  await out.printLine(escapeText(`Recovered ${shown}${extent}; this node can write to it.`));
  await printLost(call, lostFiles);
  if (formerWriters.length > 0)
    await out.printWrapped(
      escapeText(`Took changes by ${namesText(formerWriters)}, who may no longer write.`),
    );
  for (const copy of keepers.filter(
    ({ problem, state }) => problem !== null || state === "offline",
  ))
    await out.printWrapped(escapeText(`${shown} on ${copy.keeper}: ${sealedStateText(copy)}`));
  noteFixes(call, keepers);
  for (const lapsed of unread.filter((each) => !keepers.some(({ keeper }) => keeper === each))) {
    const resume = call.commandLine(`keeper add ${quote(shown)} ${quote(lapsed)}`);
    out.note(`${lapsed} is no longer a keeper; run this again after: ${resume}`);
  }
  const { others } = await client.request("GET /v1/folders");
  if (others.some((folder) => folder.name === shown))
    out.note(`Get its files with: ${call.commandLine(`folder join ${quote(shown)} DIRECTORY`)}`);
  return exitCode;
}
