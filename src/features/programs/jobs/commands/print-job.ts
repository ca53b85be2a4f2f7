import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, humanBytes } from "../../../../cli/format.ts";
import { memberNames } from "../../../../cli/member-names.ts";
import { outcomeAttempt } from "../submitter/job.ts";
import type { JobView } from "../submitter/routes.ts";
import { acceptsNoJobs } from "../submitter/why.ts";

/** What the program of a job that has ended wrote, to stdout and stderr as it did. With a label, each line begins with it and a tab. */
export async function printOutput(
  call: CommandContext,
  { id, outcome, spec }: JobView,
  label?: string,
): Promise<void> {
  for (const stream of ["stdout", "stderr"] as const) {
    const output = outcome?.[stream];
    if (!output) continue;
    const written =
      "base64" in output ? [Buffer.from(output.base64, "base64")] : outputOf(call, id, { stream });
    const chunks = stream === "stderr" ? withoutStarter(written, spec) : written;
    await printChunks(call, stream, label === undefined ? chunks : labelled(chunks, label));
  }
}

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** If a program cannot be started, all of stderr is one line from `prlimit` or `nice`, which the user never asked for. */
async function* withoutStarter(
  chunks: Chunks,
  { command: [program] }: JobView["spec"],
): AsyncGenerator<Uint8Array> {
  const starters = [
    `prlimit: failed to execute ${program}: `,
    `nice: '${program}': `,
    `nice: ‘${program}’: `,
  ];
  let isFirst = true;
  for await (const chunk of chunks) {
    const text = isFirst ? Buffer.from(chunk).toString() : "";
    const starter = starters.find((start) => text.startsWith(start));
    yield starter === undefined ? chunk : Buffer.from(`${program}: ${text.slice(starter.length)}`);
    isFirst = false;
  }
}

/** A last line gets its line feed, or the next label would continue it. */
async function* labelled(chunks: Chunks, label: string): AsyncGenerator<Uint8Array> {
  const prefix = Buffer.from(`${escapeText(label)}\t`).toString("latin1");
  let isLineStart = true;
  for await (const chunk of chunks) {
    const text = Buffer.from(chunk).toString("latin1");
    const lines = text.replaceAll(/\n(?!$)/g, () => `\n${prefix}`);
    yield Buffer.from(isLineStart ? prefix + lines : lines, "latin1");
    isLineStart = text.endsWith("\n");
  }
  if (!isLineStart) yield Buffer.from("\n");
}

/** Both streams, each even if the other cannot be had. With `follow` until the job has ended. */
export async function printStreams(
  call: CommandContext,
  { id, spec }: JobView,
  options: Omit<StreamOptions, "stream">,
): Promise<void> {
  const read = (stream: StreamOptions["stream"]): Chunks =>
    outputOf(call, id, { stream, ...options });
  const printed = [
    printChunks(call, "stdout", read("stdout")),
    printChunks(call, "stderr", withoutStarter(read("stderr"), spec)),
  ];
  await Promise.allSettled(printed);
  await Promise.all(printed);
}

/** Says what the stored output of a job lacks. */
export function droppedOutput({ outcome }: JobView): string[] {
  return Object.entries(outcome?.droppedBytes ?? {}).flatMap(([stream, bytes]) =>
    bytes > 0 ? `the first ${humanBytes(bytes)} of its ${stream} were not kept` : [],
  );
}

/** Says why the output that can be read now is not all that the job's latest attempt has printed. */
export function outputGaps(job: JobView): string[] {
  const { attempts } = job;
  const last = attempts.at(-1);
  if (attempts.some(({ state }) => state === "accepted")) return droppedOutput(job);
  if (last === undefined || last.state === "starting" || last.state === "preparing")
    return [job.endedAt === null ? "the program has not started yet" : "the program never ran"];
  if (last === outcomeAttempt(job)) return droppedOutput(job);
  if (["running", "paused", "ended"].includes(last.state)) return [];
  const worker = last.name ?? last.peerId;
  if (last.output === "awaited") return [`the rest of its output is still on ${worker}`];
  return [
    `no output was kept of the attempt on ${worker}${last.problem ? ` (${last.problem})` : ""}`,
  ];
}

type StreamOptions = {
  readonly stream: "stdout" | "stderr";
  readonly follow?: boolean;
  readonly signal?: AbortSignal;
};

function outputOf(
  { client }: CommandContext,
  id: string,
  { signal, ...query }: StreamOptions,
): Chunks {
  const given = { id, query, ...(signal === undefined ? {} : { signal }) };
  return client.streamBytes("GET /v1/jobs/{id}/output", given);
}

async function printChunks(
  { io, out }: CommandContext,
  stream: StreamOptions["stream"],
  chunks: Chunks,
): Promise<void> {
  for await (const chunk of chunks) {
    if (stream === "stderr") io.stderr.write(chunk);
    else if (out.readerGone) return;
    else await out.write(chunk);
  }
}

const reasonsShown = 4;

/** Why a job does not run now, in one line; empty if nothing is in its way. */
export async function waitingText(call: CommandContext, { id, on }: JobView): Promise<string> {
  const { members, state } = await call.client.request("GET /v1/jobs/{id}/why", { id });
  const delaying = members.filter(({ isDelaying }) => isDelaying);
  // The job may have started or ended since the caller looked.
  if (state !== "queued" && delaying.length === 0) return "";
  const nameOf = memberNames(members.map(({ peerId, name }) => ({ peerId, name: name ?? "" })));
  const reasons = delaying
    .filter(({ reason }) => reason !== acceptsNoJobs)
    .map(({ peerId, reason }) => `${nameOf(peerId)} (${escapeText(reason)})`);
  if (reasons.length === 0) {
    const [one] = delaying;
    const problem =
      one === undefined
        ? `no ${on === "any" ? "" : "such "}member accepts jobs`
        : `${nameOf(one.peerId)} ${acceptsNoJobs}`;
    return `waiting: ${problem}; on the machine that should run it: coterie lend --to MEMBER`;
  }
  const more =
    reasons.length > reasonsShown ? `; see: ${call.commandLine(`jobs why ${id.slice(0, 8)}`)}` : "";
  return `waiting: ${reasons.slice(0, reasonsShown).join(", ")}${more}`;
}
