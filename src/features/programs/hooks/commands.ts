import type { Command } from "../../../cli/command.ts";
import { quote } from "../../../host/platform/shell.ts";
import { readForNote } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { commandForDaemon } from "../../../cli/daemon-command.ts";
import { humanAgo, isoTime, plural } from "../../../cli/format.ts";
import {
  collectOption,
  countTo,
  keyTypeOption,
  namespaceOption,
  type NamespaceOptions,
  prefixOption,
} from "../../../cli/options.ts";
import type { Column } from "../../../cli/table.ts";
import { CoterieError } from "../../../core/errors.ts";
import { conditionForms } from "../../network/members/filter.ts";
import { hookLimits } from "./limits.ts";
import type { Hook, HookEvent, HookRequest } from "./routes.ts";

const inputHelp =
  "The command gets each event as a line of JSON on stdin. It runs on this node, in this directory and with this PATH, until `coterie on rm`. --timeout limits each run (60s). Failed runs are retried. Adding the hook again updates its options.";

const memberEvents = [
  ["member-joined", "run a command when a member joins, or is back after it was offline"],
  ["member-failed", "run a command when a member fails"],
  ["member-recovered", "run a command when a failed member is alive again"],
  [
    "member-offline",
    "run a command when a member goes offline: its daemon stops, or its machine sleeps",
  ],
  ["member-removed", "run a command when a member is removed from the network"],
  ["member-updated", "run a command when a member's tags or labels change"],
] as const;

const batchOption = [
  "--batch <n>",
  "maximum events per run (1)",
  countTo(hookLimits.batchMax),
] as const;

export function hookCommands(on: Command): void {
  on.synonyms({
    fail: "member-failed",
    join: "member-joined",
    key: "change",
    leave: "member-offline",
    "member-join": "member-joined",
    "member-leave": "member-offline",
    "member-left": "member-offline",
    "member-reap": "member-removed",
    "member-update": "member-updated",
    query: "question",
    user: "event",
  });
  eventCommand(on, "change", "run a command when keys change")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(keyTypeOption())
    .option(...batchOption)
    .examples("coterie on change --prefix deploy/ --batch 100 -- systemctl --user restart web");
  for (const [event, summary] of memberEvents) {
    eventCommand(on, event, summary)
      .option("--tag <condition>", `${conditionForms} (repeatable)`, collectOption)
      .option(...batchOption)
      .examples(`coterie on ${event} -- ./notify.sh`);
  }
  eventCommand(on, "health-changed", "run a command when this node's health changes").examples(
    "coterie on health-changed -- ./notify.sh",
  );
  eventCommand(on, "event", "run a command for each message on a topic")
    .option("--topic <topic>", "as in coterie event publish TOPIC")
    .option(...batchOption)
    .examples("coterie on event --topic door -- ./ring.sh");
  eventCommand(on, "question", "answer questions with the output of a command")
    .description(
      "The command gets the question as a line of JSON on stdin, and what it prints on stdout is the answer, of up to 32 KiB. If it fails, the asker gets an error. It runs on this node, in this directory and with this PATH, until `coterie on rm`. A run ends at the asker's deadline, or after --timeout (60s).",
    )
    .option("--topic <topic>", "as in coterie event ask TOPIC")
    .examples("coterie on question --topic load -- uptime");
  eventCommand(on, "folder-changed", "run a command when a folder has settled after changes")
    .option("--folder <name>", "only for this synchronized folder")
    .examples("coterie on folder-changed --folder site -- make");
  on.command("ls")
    .summary("list the hooks of this node, and which are failing")
    .examples("coterie on ls")
    .run(ls);
  on.command("rm")
    .summary("remove a hook, and stop its running command")
    .argument("<name>", "as coterie on ls shows it")
    .examples("coterie on rm change")
    .run(rm);
}

type HookOptions = Partial<NamespaceOptions> & {
  readonly prefix?: string;
  readonly type?: string;
  readonly topic?: string;
  readonly folder?: string;
  readonly tag?: readonly string[];
  readonly batch?: number;
  readonly name?: string;
};

function eventCommand(on: Command, event: HookEvent, summary: string): Command {
  return on
    .command(event)
    .summary(summary)
    .description(inputHelp)
    .argument("<command...>", "the program and its arguments, after --")
    .option("--name <name>", "name of the hook, for ls and rm")
    .run((call, words: readonly string[], options: HookOptions) =>
      add(call, event, words, options),
    );
}

async function add(
  call: CommandContext,
  event: HookEvent,
  words: readonly string[],
  { namespace, prefix, type, topic, folder, tag, batch, name }: HookOptions,
): Promise<void> {
  const { client, out } = call;
  if ((event === "event" || event === "question") && topic === undefined) {
    const hint =
      event === "event"
        ? "for example --topic door, for: coterie event publish door open"
        : "for example --topic load, for: coterie event ask load";
    throw new CoterieError("USAGE", "--topic is missing", { hint });
  }
  const json: HookRequest = {
    event,
    ...commandForDaemon(call, words),
    ...(name === undefined ? {} : { name }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(prefix === undefined ? {} : { prefix }),
    ...(type === undefined || type === "all" ? {} : { types: [type] }),
    ...(topic === undefined ? {} : { topic }),
    ...(folder === undefined ? {} : { folderName: folder }),
    ...(tag === undefined ? {} : { tags: [...tag] }),
    ...(batch === undefined ? {} : { batch }),
  };
  const before = await readForNote(call, () => client.request("GET /v1/hooks"));
  const hook = await client.request("POST /v1/hooks", { json, timeoutMs: 30_000 });
  const replaced = before?.hooks.find((each) => each.name === hook.name);
  if (replaced !== undefined && hookText(replaced) !== hookText(hook))
    out.note(`replaced the hook that ran ${hookText(replaced)}`);
  if (out.json) await out.printJson(hook);
  else
    out.note(
      `hook ${hook.name} is active; remove it with: ${call.commandLine(`on rm ${hook.name}`)}`,
    );
}

function hookText(hook: Hook): string {
  return `on ${eventText(hook)}: ${hook.command.map(quote).join(" ")}`;
}

function hookColumns(now: number): readonly Column<Hook>[] {
  return [
    { title: "HOOK", plain: ({ name }) => name },
    { title: "EVENT", plain: eventText },
    { title: "RUNS", plain: ({ runs }) => String(runs), right: true },
    {
      title: "LAST RUN",
      plain: ({ lastRunAt }) => (lastRunAt === null ? "-" : isoTime(lastRunAt)),
      human: ({ lastRunAt }) => humanAgo(lastRunAt, now),
    },
    {
      title: "STATE",
      plain: stateText,
      style: (hook) => (stateText(hook) === "ok" ? "green" : "red"),
    },
    { title: "COMMAND", plain: ({ command }) => command.map(quote).join(" "), widthMax: 48 },
  ];
}

function stateText({ problem, missed, missedDeletions }: Hook): string {
  const losses = [
    missed && `missed ${plural(missed, "message")}`,
    missedDeletions && "missed deletions",
  ];
  return [problem, ...losses].filter(Boolean).join("; ") || "ok";
}

function eventText({ event, namespace, prefix, topic, folderName, tags }: Hook): string {
  if (event === "change") return `change of ${namespace ?? "default"}/${prefix ?? ""}`;
  const subject = topic ?? folderName ?? tags?.join(" ");
  return subject === undefined ? event : `${event} of ${subject}`;
}

async function ls({ client, out }: CommandContext): Promise<void> {
  const list = await client.request("GET /v1/hooks");
  await (out.json ? out.printJson(list) : out.printTable(hookColumns(Date.now()), list.hooks));
}

async function rm({ client, out }: CommandContext, name: string): Promise<void> {
  const done = await client.request("DELETE /v1/hooks/{name}", { name });
  if (out.json) await out.printJson(done);
  else out.note(`hook ${name} was removed`);
}
