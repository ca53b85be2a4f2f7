/** `coterie jobs`: the jobs that this node submitted. */
import type { Command } from "../../../../cli/command.ts";
import { quote } from "../../../../host/platform/shell.ts";
import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, humanBytes, humanDuration, isoTime, plural } from "../../../../cli/format.ts";
import type { NameOf } from "../../../../cli/member-names.ts";
import { requestNames } from "../../../../cli/request-names.ts";
import { limitOption } from "../../../../cli/options.ts";
import { type Column, timeColumn } from "../../../../cli/table.ts";
import { limitAdvice } from "./limit-advice.ts";
import { outputGaps, printStreams } from "./print-job.ts";
import { sayWhyWaiting } from "./waiter.ts";
import { awaitedAttempt, outcomeAttempt, type ResultPart } from "../submitter/job.ts";
import type { JobView } from "../submitter/routes.ts";

const idShown = 8;
const idArgument = ["<job>", "job id, or a prefix of it"] as const;

export function jobsCommands(jobs: Command): void {
  jobs.synonyms({ explain: "why", kill: "cancel", output: "logs", remove: "rm", prune: "rm" });
  jobs
    .command("ls")
    .summary("list the latest jobs of this node")
    .addOption(limitOption())
    .examples("coterie jobs ls")
    .run(ls);
  jobs
    .command("show")
    .summary("show a job, its attempts and its results")
    .argument(...idArgument)
    .examples("coterie jobs show 3f2a")
    .run(show);
  jobs
    .command("logs")
    .summary("print a job's output")
    .argument(...idArgument)
    .option("-f, --follow", "stream output until the job ends")
    .examples("coterie jobs logs -f 3f2a")
    .run(logs);
  jobs
    .command("cancel")
    .summary("cancel a job")
    .description("What its program has printed is kept for coterie jobs logs. Its files are not.")
    .argument(...idArgument)
    .examples("coterie jobs cancel 3f2a")
    .run(cancel);
  jobs
    .command("rm")
    .summary("remove jobs that have ended, with their results")
    .description("Results that you have not received are lost. Files that --out has written stay.")
    .argument("[job...]", "job ids, or prefixes of them")
    .option("--ended", "remove all jobs that have ended")
    .examples("coterie jobs rm 3f2a", "coterie jobs rm --ended")
    .run(rm);
  jobs
    .command("why")
    .summary("show for each member why a job does not run there, or how it failed")
    .argument(...idArgument)
    .examples("coterie jobs why 3f2a")
    .run(why);
}

function columns(now: number, nameOf: NameOf): readonly Column<JobView>[] {
  return [
    { title: "JOB", plain: ({ id }) => id, human: ({ id }) => id.slice(0, idShown) },
    {
      title: "STATE",
      plain: ({ state }) => state,
      style: ({ state }) => (state === "failed" ? "red" : "green"),
    },
    { title: "ON", plain: (job) => whereText(job, nameOf) },
    timeColumn("SUBMITTED", ({ submittedAt }) => submittedAt),
    {
      title: "TOOK",
      plain: (job) => String(tookMs(job, now) ?? 0),
      human: (job) => {
        const ms = tookMs(job, now);
        return ms === undefined ? "-" : humanDuration(ms);
      },
      right: true,
    },
    { title: "COMMAND", plain: ({ spec }) => spec.command.map(quote).join(" "), widthMax: 48 },
  ];
}

/** Since the attempt that counts began, so without the time in the queue. Undefined if there is none. */
function tookMs(job: JobView, now: number): number | undefined {
  const attempt = job.state === "succeeded" ? outcomeAttempt(job) : job.attempts.at(-1);
  if (attempt === undefined || job.state === "queued") return undefined;
  return Math.max(0, (job.endedAt ?? now) - attempt.startedAt);
}

function whereText({ attempts }: JobView, nameOf: NameOf): string {
  const last = attempts.at(-1);
  return last === undefined ? "-" : nameOf(last.peerId, last.name ?? last.peerId);
}

async function ls(call: CommandContext, { limit }: { readonly limit?: number }): Promise<void> {
  const { client, out } = call;
  const query = limit === undefined ? {} : { limit };
  const list = await client.request("GET /v1/jobs", { query });
  if (out.json) await out.printJson(list);
  else await out.printTable(columns(Date.now(), await requestNames(call, 24)), list.jobs);
  if (list.jobs.length === 0) out.noteOnTerminal("this node has submitted no jobs");
  if (list.omitted !== undefined && limit === undefined)
    out.noteUnlessJson(`${plural(list.omitted, "older job")} not shown; raise --limit to see more`);
}

async function show(call: CommandContext, id: string): Promise<void> {
  const { client, out } = call;
  const job = await client.request("GET /v1/jobs/{id}", { id });
  if (out.json) return out.printJson(job);
  const nameOf = await requestNames(call);
  const { cpus, command, inputs, memoryBytes, timeoutMs } = job.spec;
  const lines = [
    ["job", job.id],
    ["state", job.problem === null ? job.state : `${job.state}: ${job.problem}`],
    ["command", command.map(quote).join(" ")],
    ["limits", `${cpus} CPUs, ${humanBytes(memoryBytes)}, ${humanDuration(timeoutMs)}`],
    ["submitted", isoTime(job.submittedAt)],
    ["ended", job.endedAt === null ? "-" : isoTime(job.endedAt)],
    ...inputs.map(({ cid, name }) => ["input", `${cid}  ${name}`]),
    ["files", partText(job, "files")],
    ["stdout", partText(job, "stdout")],
    ["stderr", partText(job, "stderr")],
    ...job.attempts.map(({ name, peerId, problem, startedAt, state }) => {
      const text = `${isoTime(startedAt)}  ${nameOf(peerId, name ?? peerId)}  ${state}`;
      return ["attempt", problem === null ? text : `${text}: ${problem}`];
    }),
  ];
  const advice = job.state === "failed" ? limitAdvice(job.outcome?.reason) : undefined;
  if (advice !== undefined) lines.push(["hint", advice]);
  for (const [label = "", text = ""] of lines) {
    await out.printWrapped(`${label.padEnd(11)}${escapeText(text)}`);
  }
}

function partText(job: JobView, part: ResultPart): string {
  const { delivered, evicted, outcome } = job;
  if (part !== "files" && awaitedAttempt(job) !== undefined) return "not fetched yet";
  const found = outcome?.[part];
  if (!found) return "-";
  const isCut = part !== "files" && outcome?.droppedBytes?.[part];
  const size = `${isCut ? "the last " : ""}${humanBytes(found.bytes)}`;
  const text = "cid" in found ? `${found.cid}  ${size}` : size;
  if (evicted?.includes(part)) return `${text}, delivered and then evicted`;
  return delivered?.includes(part) ? `${text}, delivered` : text;
}

async function logs(
  call: CommandContext,
  id: string,
  { follow = false }: { readonly follow?: boolean },
): Promise<void> {
  const { client, out } = call;
  const job = await client.request("GET /v1/jobs/{id}", { id });
  using _ = sayWhyWaiting(call, () => (follow ? job : undefined));
  await printStreams(call, job, { follow });
  const latest = await client.request("GET /v1/jobs/{id}", { id: job.id });
  for (const gap of outputGaps(latest)) out.note(`warning: ${gap}`);
}

async function cancel({ client, out }: CommandContext, id: string): Promise<void> {
  const job = await client.request("DELETE /v1/jobs/{id}", { id });
  if (out.json) await out.printJson(job);
  else
    out.note(
      job.state === "cancelled" ? "the job was cancelled" : `the job had already ${job.state}`,
    );
  for (const { output, problem } of job.attempts)
    if (output !== undefined && problem !== null) out.noteUnlessJson(`warning: ${problem}`);
}

async function rm(
  { client, out }: CommandContext,
  ids: string[],
  { ended = false }: { readonly ended?: boolean },
): Promise<void> {
  const answer = await client.request("POST /v1/jobs/remove", { json: { ids, ended } });
  if (out.json) await out.printJson(answer);
  else out.note(`removed ${plural(answer.removed.length, "job")}`);
}

async function why(call: CommandContext, id: string): Promise<void> {
  const { client, out } = call;
  const found = await client.request("GET /v1/jobs/{id}/why", { id });
  if (out.json) return out.printJson(found);
  const nameOf = await requestNames(call, 24);
  out.noteOnTerminal(`the job is ${found.state}`);
  await out.printTable(
    [
      { title: "MEMBER", plain: ({ name, peerId }) => nameOf(peerId, name ?? peerId) },
      { title: "REASON", plain: ({ reason }) => reason },
    ],
    found.members,
  );
}
