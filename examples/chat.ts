/**
 * A terminal chat: `node chat.ts [ROOM]` on each machine. What is said goes into a log, so it also reaches those who are offline or cut
 * off, once they are back. Ctrl-C or the end of the input leaves.
 */
import { createInterface } from "node:readline";
import { connect } from "coterie";

const room = process.argv[2] ?? "lobby";
const node = await connect();
const chat = node.namespace<string>("chat");
const { stdin, stdout } = process;
const terminal = createInterface({ input: stdin, output: stdout });
const left = new AbortController();
const { signal } = left;
process.once("SIGINT", () => terminal.close());
terminal.once("close", () => left.abort());

/** Prints above the line that is being typed. Control characters from other members must not reach the terminal. */
function show(text: string): void {
  const line = text.replaceAll(/\p{Cc}/gu, " ");
  if (!terminal.terminal || signal.aborted) return console.log(line);
  const { rows } = terminal.getCursorPos();
  stdout.write(`\r${"\x1b[A".repeat(rows)}\x1b[J${line}${"\n".repeat(rows + 1)}`);
  terminal.prompt(true);
}

async function showMessages(): Promise<void> {
  const shown = new Set<string>(); // After a restart of the daemon, items can come again.
  for await (const event of chat.followLog(room, { signal })) {
    if (event.kind !== "item" || shown.has(event.position)) continue;
    shown.add(event.position);
    if (typeof event.value === "string") show(`${event.authorName ?? "someone"}: ${event.value}`);
  }
}

async function showMembers(): Promise<void> {
  const statuses = new Map<string, string>();
  for await (const event of node.followMembers({ signal })) {
    if (event.kind !== "put") continue;
    const { peerId, name, status } = event.member;
    if (statuses.get(peerId) !== status) show(`* ${name} is ${status}`);
    statuses.set(peerId, status);
  }
}

Promise.all([showMessages(), showMembers()]).catch((error: unknown) => {
  if (!signal.aborted) throw error;
});
for await (const line of terminal) {
  if (terminal.terminal && !signal.aborted) terminal.prompt();
  if (line.trim() === "") continue;
  await chat.appendToLog(room, line).catch((error: Error) => {
    show(`* could not send "${line}": ${error.message}`);
    process.exitCode = 1;
  });
}
