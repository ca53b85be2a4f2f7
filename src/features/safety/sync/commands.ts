import type { Command } from "../../../cli/command.ts";
import { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import { withNames } from "../../../cli/member-names.ts";
import { requestNames } from "../../../cli/request-names.ts";
import { collectOption, countTo } from "../../../cli/options.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { CoterieError } from "../../../core/errors.ts";
import { caveatLines, doneLines, uncoveredLines, waitingLines } from "./progress-text.ts";
import type { SyncProgress, SyncRequest } from "./schema.ts";
import { fixLead, onThisMachine } from "./text.ts";

/** The daemon keeps the deadline, and then says who lacks what. This is for a daemon that hangs. */
const graceMs = 10_000;
const requestOptions = ["copies", "with", "all", "namespace", "folder"];
const timerMsMax = 2 ** 31 - 1;

export function syncCommand(command: Command): void {
  command
    .description(
      "Scans the folders, then waits until all of this node's current data is on another member's disk, and this node has theirs: public state, private namespaces, folders and shares. Later writes do not prolong it. After --timeout, or else after 30 s without progress, it says who lacks what and exits with 4. It does so at once, and names each fix, if waiting cannot help. It also fails if wiping this machine would lose a council, undelivered results of jobs, or the only key to a sealed copy. Git repositories and ignored files are not covered.",
    )
    .option("--copies <count>", "wait for this many other members (1)", countTo(10_000))
    .option("--with <member>", "wait for this member; repeatable", collectOption)
    .option("--all", "wait for every member")
    .option("-n, --namespace <name>", "only this namespace")
    .option("--folder <name>", "only this folder")
    .examples(
      "coterie sync",
      "coterie sync --with nas --folder photos",
      "coterie sync --all --timeout 10m",
    )
    .run(sync);
}

async function sync(call: CommandContext, options: Omit<SyncRequest, "timeoutMs">): Promise<void> {
  const { out } = call;
  if ([options.copies, options.with, options.all].filter(Boolean).length > 1)
    throw new CoterieError("USAGE", "give only one of --copies, --with and --all");
  const given = Object.entries(options).filter(([name]) => requestOptions.includes(name));
  const result = await follow(call, Object.fromEntries(given));
  const isSynced = result.outcome === "synced";
  const lines = isSynced
    ? [
        ...doneLines(result),
        ...uncoveredLines(result),
        ...caveatLines(result, options.with !== undefined),
        "Synced.",
      ]
    : [...doneLines(result), ...uncoveredLines(result), ...waitingLines(result)];
  if (out.json) await out.printJson(result);
  for (const line of out.json ? [] : lines.map(escapeText))
    await out.printWrapped(line.startsWith(fixLead + onThisMachine) ? call.runnable(line) : line);
  if (isSynced) return;
  const hasFixes =
    result.obstacles !== undefined || result.data.some(({ fixes }) => fixes !== undefined);
  const hint =
    result.isBlocked || hasFixes
      ? "fix what the output names, then try again"
      : "try again, or allow more time with --timeout";
  const message = result.isBlocked ? "not synced, and waiting will not help" : "not synced in time";
  throw new CoterieError("TIMEOUT", message, { hint });
}

async function follow(
  { io, options }: CommandContext,
  request: SyncRequest,
): Promise<SyncProgress> {
  const { timeout: timeoutMs } = options;
  const extended =
    timeoutMs === undefined ? {} : { timeout: Math.min(timerMsMax, timeoutMs + graceMs) };
  const call = new CommandContext(io, { ...options, ...extended });
  const nameOf = await requestNames(call);
  const json = { ...request, ...(timeoutMs !== undefined && { timeoutMs }) };
  const line = new ProgressLine(io.stderr);
  try {
    for await (const event of call.client.stream("POST /v1/sync", { json })) {
      const data = call.out.json ? event.data : event.data.map((each) => withNames(each, nameOf));
      const progress = { ...event, data };
      if (progress.outcome !== "waiting") return progress;
      const done = progress.data.filter(({ phase }) => phase === "done").length;
      const text = `[${done}/${progress.data.length}] ${waitingLines(progress)[0] ?? ""}`;
      line.show(() => escapeText(text));
    }
  } finally {
    line.clear();
  }
  throw new CoterieError("SHUTTING_DOWN", "the daemon stopped before the sync ended");
}
