/** `coterie testnet ls`. It reads each state from the testnet's record and processes, and asks no daemon. */
import { realpathSync } from "node:fs";
import type { CommandContext } from "../../src/cli/context.ts";
import type { Column } from "../../src/cli/table.ts";
import { toCoterieError } from "../../src/core/errors.ts";
import { isRunning } from "../../src/host/process/process-tree.ts";
import { hasProcess, nodeState } from "../lab/processes/nodes.ts";
import { forgetIfGone, registeredTestnets, type Registration } from "../lab/record/registry.ts";
import type { TestnetRecord } from "../lab/record/schema.ts";
import { isRecorded, readRecord } from "../lab/record/testnet.ts";

type TestnetState =
  | "starting"
  | "incomplete"
  | "failed"
  | "running"
  | "paused"
  | "stopped"
  | "missing"
  | "unusable";

export type ListedTestnet = {
  readonly dir: string;
  readonly state: TestnetState;
  /** The counts are null if the record cannot be used, and `problem` then says why. */
  readonly nodes: number | null;
  readonly running: number | null;
  readonly problem: string | null;
};

const columns: readonly Column<ListedTestnet>[] = [
  { title: "STATE", plain: ({ state }) => state },
  {
    title: "RUNNING",
    plain: ({ nodes, running }) => (nodes === null ? "-" : `${running}/${nodes}`),
  },
  { title: "DIRECTORY", plain: ({ dir }) => dir },
];

export async function list(
  call: CommandContext,
  options: { readonly dir: string; readonly prune?: boolean },
): Promise<void> {
  const { io, out } = call;
  if (options.prune) for (const { dir } of registeredTestnets(call)) forgetIfGone(io.env, dir);
  const known = registeredTestnets(call);
  if (isRecorded(options.dir)) {
    const dir = realpathSync(options.dir);
    if (!known.some((each) => each.dir === dir)) known.push({ version: 1, dir });
  }
  const testnets = known.map(inspect).toSorted((a, b) => a.dir.localeCompare(b.dir));
  if (out.json) return out.printJson({ testnets });
  if (testnets.length === 0)
    return out.noteOnTerminal(`no testnets; start one with: ${call.commandLine("testnet up")}`);
  await out.printTable(columns, testnets);
  for (const { state, problem } of testnets) if (state === "unusable") out.note(problem!);
  if (testnets.some(({ state }) => state === "missing"))
    out.note(
      `a missing testnet was deleted or moved; forget it with: ${call.commandLine("testnet ls --prune")}`,
    );
}

function inspect({ dir, startedBy }: Registration): ListedTestnet {
  // This comes first, or an `up` that ends meanwhile would look as if it had been killed.
  const isStarting = startedBy !== undefined && isRunning(startedBy);
  let record: TestnetRecord;
  try {
    record = readRecord(dir).record;
  } catch (error) {
    const { code, message, hint } = toCoterieError(error);
    const unread = { dir, nodes: null, running: null };
    if (code === "NOT_FOUND") return { ...unread, state: "missing", problem: message };
    return { ...unread, state: "unusable", problem: hint ? `${message}; ${hint}` : message };
  }
  const running = record.nodes.filter((node) => nodeState(node) === "running").length;
  return {
    dir,
    state: stateOf(record, isStarting),
    nodes: record.nodes.length,
    running,
    problem: null,
  };
}

function stateOf({ phase, nodes }: TestnetRecord, isStarting: boolean): TestnetState {
  if (phase === "failed") return "failed";
  if (phase === "starting") return isStarting ? "starting" : "incomplete";
  const alive = nodes.filter(hasProcess);
  if (alive.length === 0) return "stopped";
  return alive.every((node) => nodeState(node) === "paused") ? "paused" : "running";
}
