/** `coterie testnet exec`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { convertProcessSignalToExitCode } from "node:util";
import { closedOutputCode } from "../../src/cli/closed-output.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import { quote } from "../../src/cli/next-steps.ts";
import { CoterieError, exitCodes } from "../../src/core/errors.ts";
import { scriptOf } from "../../src/host/platform/shell.ts";
import { runInterruptibly } from "../lab/processes/interruptible.ts";
import { nodeEnvironment } from "../lab/processes/launch.ts";
import { nodeState, selectedNodes } from "../lab/processes/nodes.ts";
import { checkHasDaemons, programCommand } from "../lab/processes/program.ts";
import { isNodeSet } from "../lab/record/node-set.ts";
import type { NodeRecord } from "../lab/record/schema.ts";
import { commandFor, readRecord } from "../lab/record/testnet.ts";
import { labelLines, needsLabels } from "./labels.ts";
import { type NodeCommand, type NodeExit, runLabelled } from "./run-labelled.ts";

/** Runs a `coterie` command with the daemon of each node, or with `--program` any command in its network. */
export async function exec(
  call: CommandContext,
  set: string,
  words: readonly string[],
  { dir: folder, program = false }: { readonly dir: string; readonly program?: boolean },
): Promise<number> {
  const { io, out } = call;
  const { dir, record } = readRecord(folder);
  const chosen = selectedNodes(set, record);
  if (!program) {
    refuseSecondSet(set, words);
    const other = commandFor(folder, `exec ${set} --program -- ${words.map(quote).join(" ")}`);
    checkHasDaemons(record, "exec", `any command runs in the network of a node with: ${other}`);
  }
  const commandOn = (node: NodeRecord, flags: readonly string[]): NodeCommand => {
    if (program) return { node: node.name, ...programCommand(dir, node, scriptOf(words), io.env) };
    const env = nodeEnvironment(io.env, node.dataDir);
    return { node: node.name, words: [process.execPath, io.script, ...flags, ...words], env };
  };
  if (!needsLabels(set, chosen)) return runAttached(commandOn(chosen[0]!, []));

  const json = out.json || (!program && asksForJson(words));
  // A request to a paused daemon would time out, and could still take effect when it resumes.
  const paused = program ? [] : chosen.filter((node) => nodeState(node) === "paused");
  for (const { name } of paused) {
    const resume = call.runnable(commandFor(folder, `resume ${name}`));
    io.stderr.write(labelLines(name, [`skipped, since it is paused; run: ${resume}`], json));
  }
  const skipped = paused.map(({ name }) => ({ node: name, exitCode: exitCodes.notRunning }));
  const commands = chosen
    .filter((node) => !paused.includes(node))
    .map((node) => commandOn(node, out.json ? ["--json"] : []));
  return runInterruptibly(async (signal) => {
    const exits = await runLabelled(io, commands, json, signal);
    return exits === "cut short"
      ? closedOutputCode
      : reportExits(call, [...exits, ...skipped], json);
  });
}

function refuseSecondSet(set: string, [first = ""]: readonly string[]): void {
  if (!isNodeSet(first)) return;
  throw new CoterieError("USAGE", `unknown command "${first}"`, {
    hint: `separate nodes with commas: ${set},${first}`,
  });
}

function asksForJson(words: readonly string[]): boolean {
  return words.find((word) => word === "--json" || word === "--") === "--json";
}

/** Names the nodes that failed, and returns the exit code for all of them. */
function reportExits(
  { io, out }: CommandContext,
  exits: readonly NodeExit[],
  json: boolean,
): number {
  const failed = exits.filter(({ exitCode }) => exitCode !== exitCodes.ok);
  if (failed.length === 0) return exitCodes.ok;
  const byCode = Map.groupBy(failed, ({ exitCode }) => exitCode);
  if (json) {
    for (const exit of failed) io.stderr.write(`${JSON.stringify(exit)}\n`);
  } else {
    const groups = [...byCode].map(
      ([code, same]) => `${same.map(({ node }) => node).join(", ")} (exit code ${code})`,
    );
    out.note(`coterie: the command failed on ${groups.join(" and ")}`);
  }
  if (failed.length < exits.length) return exitCodes.partial;
  return byCode.size === 1 ? failed[0]!.exitCode : exitCodes.error;
}

/** The command inherits the terminal, and its exit code is the result. */
async function runAttached({ words, env }: NodeCommand): Promise<number> {
  const [file = "", ...rest] = words;
  const child = spawn(file, rest, { env, stdio: "inherit" });
  // the terminal sends Ctrl-C to both; the command decides what it means
  const ignore = (): void => undefined;
  const forward = (): void => void child.kill("SIGTERM");
  process.on("SIGINT", ignore);
  process.on("SIGTERM", forward);
  try {
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    return code ?? convertProcessSignalToExitCode(signal!);
  } finally {
    process.off("SIGINT", ignore);
    process.off("SIGTERM", forward);
  }
}
