/** A bare `coterie testnet`: starts a testnet and shows its page until Ctrl-C, or shows the testnet that is already there. */
import type { Command } from "../../src/cli/command.ts";
import { type CommandContext, silent } from "../../src/cli/context.ts";
import { plural } from "../../src/cli/format.ts";
import { exitCodes } from "../../src/core/errors.ts";
import { identify, isRunning } from "../../src/host/process/process-tree.ts";
import { waitUntil } from "../../src/host/wait.ts";
import { runInterruptibly } from "../lab/processes/interruptible.ts";
import { hasProcess } from "../lab/processes/nodes.ts";
import { isAbandoned } from "../lab/processes/reaper.ts";
import type { TestnetRecord } from "../lab/record/schema.ts";
import { commandFor, findRecord, readRecord } from "../lab/record/testnet.ts";
import { down } from "../run/steps/start-stop.ts";
import { defaultNodes, up } from "../run/steps/up.ts";
import { nodesOption } from "./nodes-option.ts";
import { servePage } from "./ui/command.ts";

const reaperMsMax = 15_000;

export function demoCommand(testnet: Command): void {
  testnet
    .defaultCommand("demo")
    .summary("start nodes and show them in the browser until Ctrl-C (the default)")
    .description(
      "The nodes and their files are removed when the command ends. If the directory already has a testnet, the command shows that one and leaves it running.",
    )
    .addOption(nodesOption(`how many nodes (${defaultNodes})`))
    .option("--no-open", "only print the address")
    .examples("coterie testnet demo -n 8")
    .run(demo);
}

type DemoOptions = {
  readonly dir: string;
  readonly nodes?: number;
  readonly open: boolean;
  readonly timeout?: number;
};

function demo(call: CommandContext, options: DemoOptions): Promise<number> {
  const { dir, nodes } = options;
  return runInterruptibly(async (signal) => {
    const found = await existingTestnet(call, dir, signal);
    // `up` refuses to replace a testnet of another size.
    if (found !== undefined && (nodes === undefined || nodes === found.nodes.length))
      return servePage(call, options, signal, [foundText(dir, found), ...thingsToTry(dir)]);

    const code = await up(silent(call), { ...options, wait: true, owner: identify(process.pid) });
    if (code !== exitCodes.ok) return code;
    const { id, nodes: started } = readRecord(dir).record;
    try {
      signal.throwIfAborted();
      const headline = `Started ${plural(started.length, "node")}, which Ctrl-C removes.`;
      return await servePage(call, options, signal, [headline, ...thingsToTry(dir)]);
    } finally {
      // Another terminal may have removed this testnet, and started the next one.
      if (findRecord(dir)?.id === id) {
        await down(silent(call), { dir, hurry: signal });
        call.out.noteUnlessJson("Stopped the testnet and removed its files.");
      }
    }
  });
}

/** Waits for a testnet that another demo is starting, and for the removal of one whose demo was killed. */
async function existingTestnet(
  call: CommandContext,
  dir: string,
  signal: AbortSignal,
): Promise<TestnetRecord | undefined> {
  await waitUntil(() => !isDemoStarting(findRecord(dir)), { timeoutMs: Infinity, signal });
  const record = findRecord(dir);
  if (record === undefined || record.phase === "failed") return undefined;
  if (!isAbandoned(record)) return record;
  const { reaper } = record;
  await waitUntil(() => !reaper || !isRunning(reaper), { timeoutMs: reaperMsMax, signal });
  // A reboot ends the reaper too.
  const left = findRecord(dir);
  if (left !== undefined && isAbandoned(left)) await down(silent(call), { dir });
  return existingTestnet(call, dir, signal);
}

function isDemoStarting(record: TestnetRecord | undefined): boolean {
  return record?.phase === "starting" && record.owner !== undefined && isRunning(record.owner);
}

function foundText(dir: string, { nodes }: TestnetRecord): string {
  const text = `Showing the testnet that is already in ${dir}. Ctrl-C leaves it as it is.`;
  if (nodes.some(hasProcess)) return text;
  const [start, remove] = [commandFor(dir, "start all"), commandFor(dir, "down")];
  return `${text} Its nodes are stopped; start them with: ${start}; or remove them with: ${remove}`;
}

function thingsToTry(dir: string): string[] {
  if (readRecord(dir).record.program?.isAlone) return [];
  return [
    "Things to try:",
    '  1. On the page, select some nodes and press "partition".',
    '  2. Write the same key on both sides, and then press "heal".',
    `  3. In another terminal, go to ${process.cwd()} and run: ${commandFor(dir, "exec 0 -- kv put hello world")}`,
    `The address works once; get another with: ${commandFor(dir, "ui")}`,
  ];
}
