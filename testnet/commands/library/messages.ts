/** The framing between `coterie/testnet` and its driver. */
import { once } from "node:events";
import { createInterface } from "node:readline";

/** Escapes Unicode's line and paragraph separators, at which `readline` would split too. */
export function messageLine(message: object): string {
  const json = JSON.stringify(message);
  return `${json.replaceAll("\u2028", "\\u2028").replaceAll("\u2029", "\\u2029")}\n`;
}

/** Other lines come from modules that `NODE_OPTIONS` preloads. */
export function isMessage(line: string): boolean {
  return line.startsWith('{"id":');
}

/** Resolves when the input has ended. */
export async function readMessages(
  input: NodeJS.ReadableStream,
  receive: (message: unknown) => void,
): Promise<void> {
  const lines = createInterface({ input });
  lines.on("line", (line) => {
    if (isMessage(line)) receive(JSON.parse(line));
  });
  await once(lines, "close");
}
