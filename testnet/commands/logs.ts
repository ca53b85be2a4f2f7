/** `coterie testnet logs`. */
import { existsSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { StringDecoder } from "node:string_decoder";
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../src/cli/context.ts";
import { logText } from "../../src/cli/log-line.ts";
import { printError } from "../../src/cli/output.ts";
import { CoterieError, exitCodes } from "../../src/core/errors.ts";
import { logPath } from "../processes/launch.ts";
import { selectedNodes } from "../processes/nodes.ts";
import type { NodeRecord } from "../record/schema.ts";
import { readRecord } from "../record/testnet.ts";
import { labelLines, needsLabels } from "./labels.ts";

const pollMs = 200;
const chunkBytes = 64 * 1024;

/** With `--json` the lines as they are written. Following continues over restarts and ends when the reader goes. */
export async function logs(
  { io, out }: CommandContext,
  sets: readonly string[],
  { dir, follow = false }: { readonly dir: string; readonly follow?: boolean },
): Promise<number> {
  const set = sets.join(",");
  const chosen = selectedNodes(set, readRecord(dir).record);
  const present = chosen.filter(({ dataDir }) => existsSync(logPath(dataDir)));
  const missing = chosen.filter((node) => !present.includes(node));
  if (present.length === 0) throw noLogError(missing);
  if (missing.length > 0) printError(io, noLogError(missing), { json: out.json, debug: false });
  const hasLabels = needsLabels(set, chosen);
  const print = async ({ name, dataDir }: NodeRecord): Promise<void> => {
    await using file = await open(logPath(dataDir), "r");
    for await (const lines of newLines(file, () => follow && !out.readerGone)) {
      const shown = out.json ? lines : lines.map((line) => logText(line, out));
      await out.write(hasLabels ? labelLines(name, shown, out.json) : `${shown.join("\n")}\n`);
      if (out.readerGone) break;
    }
  };
  io.stdout.setMaxListeners(0); // Every node may be waiting for a slow reader.
  if (follow) await Promise.all(present.map(print));
  else for (const node of present) await print(node);
  return missing.length === 0 ? exitCodes.ok : exitCodes.partial;
}

function noLogError(nodes: readonly NodeRecord[]): CoterieError {
  const names = nodes.map(({ name }) => name).join(", ");
  return new CoterieError(
    "NOT_FOUND",
    `${names} ${nodes.length === 1 ? "has" : "have"} no log yet`,
  );
}

/** Whole lines, as many as there are at a time. */
export async function* newLines(
  file: FileHandle,
  follows: () => boolean,
): AsyncGenerator<string[]> {
  const buffer = Buffer.alloc(chunkBytes);
  const decoder = new StringDecoder("utf8");
  let begun = "";
  for (let at = 0; ;) {
    if ((await file.stat()).size < at) at = 0; // it was truncated at its limit
    const { bytesRead } = await file.read(buffer, 0, chunkBytes, at);
    at += bytesRead;
    const lines = (begun + decoder.write(buffer.subarray(0, bytesRead))).split("\n");
    begun = lines.pop() ?? "";
    if (lines.length > 0) yield lines;
    if (bytesRead > 0) continue;
    if (!follows()) break;
    await sleep(pollMs);
  }
  if (begun !== "") yield [begun];
}
