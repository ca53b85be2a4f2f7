/** `coterie testnet logs`. */
import { existsSync } from "node:fs";
import { open } from "node:fs/promises";
import type { CommandContext } from "../../src/cli/context.ts";
import { logText } from "../../src/cli/log-line.ts";
import { printError } from "../../src/cli/output.ts";
import { CoterieError, exitCodes } from "../../src/core/errors.ts";
import { logPath } from "../lab/processes/launch.ts";
import { newLines } from "../lab/processes/new-lines.ts";
import { selectedNodes } from "../lab/processes/nodes.ts";
import type { NodeRecord } from "../lab/record/schema.ts";
import { readRecord } from "../lab/record/testnet.ts";
import { labelLines, needsLabels } from "./labels.ts";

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
