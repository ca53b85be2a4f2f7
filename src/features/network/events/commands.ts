import { liveAuthorNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { bytesAsText, clockTime, escapeText, isoTime, plural } from "../../../cli/format.ts";
import { readChunks, readInput } from "../../../cli/input.ts";
import type { Output } from "../../../cli/output.ts";
import { eventLimits } from "./limits.ts";
import type { EventMessage } from "./routes.ts";

export function eventCommands(event: Command): void {
  event.synonyms({
    emit: "publish",
    listen: "subscribe",
    pub: "publish",
    query: "ask",
    send: "publish",
    sub: "subscribe",
    watch: "subscribe",
  });
  event
    .command("publish")
    .summary("send a message to all current subscribers of a topic")
    .description(
      "Messages are signed, at most 32 KiB, delivered in order and at most once, and dropped after 60 s. They are not stored: use kv for data that must arrive.",
    )
    .argument("<topic>", "any text up to 128 bytes")
    .argument("<data>", 'the message; - reads it from stdin; "" sends an empty one')
    .examples("coterie event publish door open", "date | coterie event publish clock -")
    .run(publish);
  event
    .command("subscribe")
    .summary("print messages of a topic as they arrive")
    .argument("<topic>", "any text up to 128 bytes")
    .examples("coterie event subscribe door", "coterie event subscribe door --json")
    .run(subscribe);
}

async function publish(
  { client, out, io }: CommandContext,
  topic: string,
  given: string,
): Promise<void> {
  const body =
    given === "-"
      ? await readInput(readChunks("-", io.stdin), eventLimits.dataBytesMax, "a message")
      : Buffer.from(given, "utf8");
  const result = await client.request("POST /v1/events/{topic}", {
    topic,
    type: "application/octet-stream",
    body,
  });
  if (out.json) await out.printJson(result);
  else out.noteOnTerminal(`sent to ${plural(result.peers, "peer")}`);
}

async function subscribe(call: CommandContext, topic: string): Promise<void> {
  const { client, out } = call;
  const nameOf = liveAuthorNames(call);
  for await (const message of client.stream("GET /v1/events/{topic}", { topic })) {
    if (message.afterLoss)
      out.note(`messages from ${await nameOf(message.author)} may have been lost on the way`);
    if (out.json) await out.printJsonLine(message);
    else await out.printLine(messageLine(message, await nameOf(message.author), out));
    if (message.missedAfter !== undefined)
      out.note(
        `missed ${plural(message.missedAfter, "message")}, since the output was read too slowly`,
      );
  }
}

function messageLine(
  { author, sentAt, data, dataBase64 }: EventMessage,
  name: string,
  out: Output,
): string {
  const text = escapeText(data ?? bytesAsText(Uint8Array.fromBase64(dataBase64 ?? "")));
  if (!out.tty) return [isoTime(sentAt), author, text].join("\t");
  return `${out.paint("dim", `${clockTime(sentAt)} ${name}`)}  ${text}`;
}
