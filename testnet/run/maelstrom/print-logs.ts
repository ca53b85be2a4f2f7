/** Maelstrom's `--log-*` flags: prints the nodes' logs and the journal while they grow. */
import { open } from "node:fs/promises";
import type { CommandContext } from "../../../src/cli/context.ts";
import { escapeText } from "../../../src/cli/format.ts";
import { newLines } from "../../lab/processes/new-lines.ts";
import { logPath } from "../../lab/processes/launch.ts";
import { journalPath } from "../../lab/record/history-file.ts";
import { readRecord } from "../../lab/record/testnet.ts";
import { parseEntry } from "./message-journal.ts";
import type { MaelstromFlags } from "./settings.ts";

/** Resolves when `done` has aborted and the rest is printed. */
export async function printLogs(
  { io }: CommandContext,
  dir: string,
  { logStderr, logNetSend, logNetRecv }: MaelstromFlags,
  done: AbortSignal,
): Promise<void> {
  const follow = async (path: string, show: (line: string) => string[]): Promise<void> => {
    await using file = await open(path, "r");
    let deadline = Infinity;
    for await (const lines of newLines(file, () => !done.aborted)) {
      const text = lines.flatMap(show).map((line) => `${escapeText(line)}\n`);
      await new Promise((resolve) => io.stderr.write(text.join(""), resolve));
      // The log of a program that floods it has no end.
      if (done.aborted) deadline = Math.min(deadline, performance.now() + 1_000);
      if (performance.now() > deadline) return;
    }
  };
  const showMessage = (line: string): string[] => {
    const entry = parseEntry(line);
    if (entry === undefined) return [];
    const events = [logNetSend && "send", entry.isLost ? "lost" : logNetRecv && "recv"];
    return events.flatMap((event) => (event ? `${event} ${entry.text}` : []));
  };
  const nodes = logStderr ? readRecord(dir).record.nodes : [];
  await Promise.all([
    ...nodes.map(({ dataDir, index }) =>
      follow(logPath(dataDir), (line) => [`n${index}: ${line}`]),
    ),
    ...(logNetSend || logNetRecv ? [follow(journalPath(dir), showMessage)] : []),
  ]);
}
