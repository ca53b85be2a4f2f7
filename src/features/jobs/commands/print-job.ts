import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import { memberNames } from "../../../cli/member-names.ts";
import type { JobView } from "../submitter/routes.ts";
import { acceptsNoJobs } from "../submitter/why.ts";

/** What the program of a job that has ended wrote, to stdout and stderr as it did. */
export async function printOutput(call: CommandContext, { id, outcome }: JobView): Promise<void> {
  if (outcome?.stdout) await printStream(call, id, { stream: "stdout" });
  if (outcome?.stderr) await printStream(call, id, { stream: "stderr" });
}

/** Both streams. With `follow` until the job has ended. */
export async function printStreams(
  call: CommandContext,
  id: string,
  options: Omit<StreamOptions, "stream">,
): Promise<void> {
  await Promise.all([
    printStream(call, id, { stream: "stdout", ...options }),
    printStream(call, id, { stream: "stderr", ...options }),
  ]);
}

type StreamOptions = {
  readonly stream: "stdout" | "stderr";
  readonly follow?: boolean;
  readonly signal?: AbortSignal;
};

async function printStream(
  { client, io, out }: CommandContext,
  id: string,
  { signal, ...query }: StreamOptions,
): Promise<void> {
  const given = { id, query, ...(signal === undefined ? {} : { signal }) };
  for await (const chunk of client.streamBytes("GET /v1/jobs/{id}/output", given)) {
    if (query.stream === "stdout") await out.write(chunk);
    else io.stderr.write(chunk);
  }
}

const reasonsShown = 4;

/** Why a job does not run now, in one line; empty if nothing is in its way. */
export async function waitingText(call: CommandContext, { id, on }: JobView): Promise<string> {
  const { members, state } = await call.client.request("GET /v1/jobs/{id}/why", { id });
  const delaying = members.filter(({ isDelaying }) => isDelaying);
  if (state === "running" && delaying.length === 0) return "";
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
