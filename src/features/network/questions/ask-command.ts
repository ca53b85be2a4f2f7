import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { bytesAsText, escapeBlock, escapeText, plural, shortPeerId } from "../../../cli/format.ts";
import { readChunks, readInput } from "../../../cli/input.ts";
import { choiceOption, collectOption } from "../../../cli/options.ts";
import type { Output } from "../../../cli/output.ts";
import { CoterieError } from "../../../core/errors.ts";
import { eventLimits } from "../events/limits.ts";
import type { MembersQuery } from "../members/routes.ts";
import { questionLimits } from "./limits.ts";
import type { MemberAnswer } from "./routes.ts";

/** How long after the deadline the daemon may take to name the silent members. */
const reportMs = 10_000;

export function askCommand(event: Command): void {
  event
    .command("ask")
    .summary("ask members a question, and print their answers")
    .description(
      "Asks all trusted members that match, including this one. They answer with `coterie on question`, or from a program. --timeout is how long they have (5s). Exits with 5 unless all of them answered. A condition is NAME, NAME=VALUE or NAME~PATTERN.",
    )
    .argument("<topic>", "any text up to 128 bytes")
    .argument("[data]", "the question's data, up to 32 KiB; - reads it from stdin")
    .option("--name <name>", "only the member with this peer id or name, in which * is any text")
    .addOption(
      choiceOption("--status <status>", "only members with this status", [
        "alive",
        "suspect",
        "failed",
        "offline",
      ]),
    )
    .option("--tag <condition>", "only members with such a tag (repeatable)", collectOption)
    .option("--label <condition>", "only members with such a label (repeatable)", collectOption)
    .examples("coterie event ask load", "coterie event ask version --tag role=web --timeout 2s")
    .run(ask);
}

async function ask(
  call: CommandContext,
  topic: string,
  given: string | undefined,
  { name, status, tag, label }: MembersQuery,
): Promise<void> {
  const { client, io, out } = call;
  const body =
    given === "-"
      ? await readInput(readChunks("-", io.stdin), eventLimits.dataBytesMax, "a question")
      : Buffer.from(given ?? "", "utf8");
  const timeoutMs = call.timeoutMs(questionLimits.withinMs);
  const answers = client.stream("POST /v1/questions/{topic}", {
    topic,
    query: {
      timeoutMs,
      ...(name !== undefined && { name }),
      ...(status && { status }),
      ...(tag && { tag }),
      ...(label && { label }),
    },
    type: "application/octet-stream",
    body,
    signal: AbortSignal.timeout(Math.min(timeoutMs, questionLimits.withinMsMax) + reportMs),
  });
  let asked = 0;
  let failed = 0;
  for await (const answer of answers) {
    asked++;
    if (answer.error) failed++;
    await (out.json ? out.printJsonLine(answer) : printAnswer(answer, out));
  }
  if (asked === 0)
    throw new CoterieError("NOT_FOUND", "no trusted member matches", {
      hint: "list them with: coterie members",
    });
  if (failed > 0)
    throw new CoterieError("PARTIAL", `${failed} of ${plural(asked, "member")} gave no answer`);
}

async function printAnswer({ member, answer, error }: MemberAnswer, out: Output): Promise<void> {
  const name = escapeText(member.name || shortPeerId(member.peerId));
  if (!answer) return out.note(`${name}: ${escapeText(error!.message)}`);
  const text = answer.data ?? bytesAsText(Uint8Array.fromBase64(answer.dataBase64 ?? ""));
  if (!out.tty) return out.printLine(`${name}\t${escapeText(text)}`);
  for (const line of escapeBlock(text).split("\n"))
    await out.printLine(`${out.paint("dim", name)}  ${line}`);
}
