import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { plural } from "../../../src/cli/format.ts";
import type { CommandContext } from "../../../src/cli/context.ts";
import { ProgressLine } from "../../../src/cli/output.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../src/core/errors.ts";
import { findClockLibrary } from "../../lab/processes/clock.ts";
import {
  type FullMembership,
  fullMembershipMs,
  waitForFullMembership,
} from "../../judge/checkers/convergence.ts";
import { disownTestnet, ownTestnet } from "../../lab/processes/owned-testnets.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { forgetIfGone, registerTestnet } from "../../lab/record/registry.ts";
import type { BackgroundProcess } from "../../lab/background-process.ts";
import {
  DaemonLauncher,
  listenAddresses,
  sharedAddress,
  startNetwork,
} from "../../lab/processes/launch.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { startForwarder } from "../../lab/loopback/forwarder-control.ts";
import { startRouter } from "../../lab/processes/router-control.ts";
import type { RouterSettings } from "../maelstrom/settings.ts";
import { findFirewallTool, turnOffIpv6 } from "../../lab/netns/firewall.ts";
import { holdNamespaces, namespaceAddresses, type NetKind } from "../../lab/netns/namespaces.ts";
import type { NatKind } from "../../lab/netns/nat.ts";
import { applyLinks } from "../../lab/netns/shaping.ts";
import { killProcess } from "../../../src/host/process/process-tree.ts";
import {
  checkLoopbackCommand,
  checkPlaceholders,
  checkVariables,
} from "../../lab/processes/placeholders.ts";
import { startPrograms } from "../../lab/processes/program.ts";
import { ensureReaper } from "../../lab/processes/reaper.ts";
import { printNodes, reportNodes } from "./status-report.ts";
import {
  changeRecord,
  commandFor,
  createRecord,
  isRecorded,
  readRecord,
  removeFiles,
} from "../../lab/record/testnet.ts";
import { processesOf } from "../../lab/processes/nodes.ts";
import type { ProcessIdentity, Program, TestnetRecord } from "../../lab/record/schema.ts";

export type UpOptions = {
  readonly dir: string;
  readonly nodes?: number;
  readonly connections?: number;
  /** Sets `network.sparse`. */
  readonly sparse?: boolean;
  /** Tables for each node's `config.toml`. */
  readonly config?: string;
  readonly baseAddress?: string;
  readonly net?: NetKind;
  readonly nat?: readonly NatKind[];
  readonly program?: string;
  /** If set, a router owns the program's stdin and stdout. */
  readonly maelstrom?: RouterSettings | undefined;
  /** False for `--no-daemon`. */
  readonly daemon?: boolean;
  /** Whether `testnet clock` works. */
  readonly clocks?: boolean;
  /** The testnet ends with this process at the latest, and `testnet ls` omits it. */
  readonly isTemporary?: boolean;
  /** The testnet ends with this process at the latest, even if other commands use its directory. */
  readonly owner?: ProcessIdentity | undefined;
  readonly wait: boolean;
  readonly timeout?: number;
};

export const defaultNodes = 5;

/** The connections that a sparse node is sure to have. */
const ringNeighbours = 2;

/** For one daemon. Those that run already have work with each new one, and all share the machine's cores. */
function readyMs(count: number): number {
  return 30_000 + 1_000 * count;
}

export async function up(call: CommandContext, options: UpOptions): Promise<number> {
  const { nodes: count = defaultNodes, connections = options.sparse ? ringNeighbours : undefined } =
    options;
  const { wait, timeout: timeoutMs = fullMembershipMs(count) } = options;
  const startedAt = performance.now();
  removeFailedTestnet(options.dir);
  const { dir, holder } = await createTestnet(call, count, options);
  if (options.isTemporary) ownTestnet(dir, call.io.script);
  const { owner } = options;
  if (owner !== undefined) changeRecord(dir, (record) => ({ ...record, owner }));
  return runInterruptibly(async (signal) => {
    const { script: launcher, env } = call.io;
    const launches = new DaemonLauncher({ dir, launcher, env, readyMs: readyMs(count), signal });
    const progress = new ProgressLine(call.io.stderr);
    const startDaemons = async (): Promise<FullMembership | undefined> => {
      configureNodes(dir, options);
      const nodes = await startNetwork(launches, readRecord(dir).record.nodes, (ready) => {
        progress.show(() => `${ready} of ${count} daemons are ready`);
      });
      if (!wait) return undefined;
      return waitForFullMembership(nodes, { timeoutMs, signal, connections }, (settled) => {
        progress.show(() => `${settled.length} of ${count} nodes have found the others`);
      });
    };
    try {
      if (!options.isTemporary) await registerTestnet(call, dir);
      if (options.maelstrom !== undefined) await startRouter(call, dir, options.maelstrom);
      await ensureReaper(call, dir);
      const found = options.daemon === false ? undefined : await startDaemons();
      signal.throwIfAborted();
      await startPrograms(dir, readRecord(dir).record.nodes, { env, waits: wait });
      signal.throwIfAborted();
      changeRecord(dir, (record) => ({ ...record, phase: "up" }));
      await launches.release();
      await holder?.release();
      progress.clear();
      return await report(call, dir, found, performance.now() - startedAt);
    } catch (error) {
      progress.clear();
      await cleanUpFailedStart(call, dir, launches, signal);
      forgetIfGone(env, dir);
      await holder?.stop();
      disownTestnet(dir); // its logs explain the failure
      throw error;
    }
  });
}

/** In files, where the settings outlive restarts and can be looked at. */
function configureNodes(dir: string, { config = "", connections, sparse }: UpOptions): void {
  const wanted = connections === undefined ? "" : `connectionsWanted = ${connections}\n`;
  const settings = wanted + (sparse ? "sparse = true\n" : "");
  const network = settings === "" ? "" : `[network]\n${settings}`;
  if (config + network === "") return;
  for (const { dataDir } of readRecord(dir).record.nodes) {
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    writeFileSync(join(dataDir, "config.toml"), config + network, { mode: 0o600 });
  }
}

/** `holder`: the process on which the network depends, if there is one. */
type CreatedTestnet = {
  readonly dir: string;
  readonly holder?: BackgroundProcess;
};

async function createTestnet(
  call: CommandContext,
  count: number,
  options: UpOptions,
): Promise<CreatedTestnet> {
  const { program: command, daemon = true, clocks = false, net, nat } = options;
  if (command !== undefined) {
    checkPlaceholders(command);
    checkVariables(command, call.io.env);
  }
  if (command === undefined && !daemon) {
    throw new CoterieError("USAGE", "--no-daemon needs a --program");
  }
  if (command === undefined && clocks) {
    throw new CoterieError("USAGE", "--clocks needs a --program", {
      hint: "add --program",
    });
  }
  if (net === "loopback" && (clocks || nat !== undefined)) {
    throw new CoterieError("USAGE", `${clocks ? "--clocks" : "--nat"} requires --net netns`);
  }
  const isForced = net !== undefined || nat !== undefined || clocks;
  const hasSockets = command !== undefined && options.maelstrom === undefined;
  if (net === "loopback" || (!isForced && !hasSockets)) {
    return createOnLoopback(call, count, options);
  }
  try {
    return await createInNamespaces(call, count, options);
  } catch (error) {
    const { code, message } = toCoterieError(error);
    if (isForced || code !== "REFUSED") throw error;
    noteLoopback(call, message);
    return createOnLoopback(call, count, options);
  }
}

/** Commands such as `testnet test` start many testnets. */
let isLoopbackNoted = false;

function noteLoopback({ out }: CommandContext, reason: string): void {
  if (!isLoopbackNoted) out.note(`${reason}; so the programs are connected on loopback`);
  isLoopbackNoted = true;
}

function programRecord(
  { program: command, daemon = true }: UpOptions,
  clock: Pick<Program, "clockLibrary"> = {},
): Pick<TestnetRecord, "program"> {
  return command === undefined
    ? {}
    : { program: { command, folder: process.cwd(), isAlone: !daemon, ...clock } };
}

async function createOnLoopback(
  { io: { script: launcher, env } }: CommandContext,
  nodes: number,
  options: UpOptions,
): Promise<CreatedTestnet> {
  const { dir, program, daemon = true, baseAddress } = options;
  const listen = await listenAddresses(nodes, baseAddress);
  if (program === undefined || options.maelstrom !== undefined)
    return { dir: createRecord(dir, listen, programRecord(options)) };
  checkLoopbackCommand(program);
  const holder = await startForwarder({ dir, nodes, launcher, env });
  try {
    const { forwarder } = holder;
    const parts = { ...programRecord(options), forwarder };
    const programs = forwarder.ports.map((row, at) => `/ip4/${sharedAddress}/tcp/${row[at]!}`);
    return { dir: createRecord(dir, daemon ? listen : programs, parts), holder };
  } catch (error) {
    await holder.stop();
    throw error;
  }
}

async function createInNamespaces(
  call: CommandContext,
  count: number,
  options: UpOptions,
): Promise<CreatedTestnet> {
  if (options.baseAddress !== undefined) {
    throw new CoterieError("USAGE", "--base-address is for --net loopback");
  }
  const { script: launcher, env } = call.io;
  const clock = options.clocks ? { clockLibrary: await findClockLibrary(env) } : {};
  const holder = await holdNamespaces(count, env);
  try {
    const cutBy = await findFirewallTool(holder.process.pid, env);
    if (cutBy === "route") await turnOffIpv6(holder.process.pid, count, env);
    const nat = options.nat && natOfNodes(options.nat, count);
    const netns = { holder: holder.process, cutBy, ...(nat === undefined ? {} : { nat }) };
    const parts = { ...programRecord(options, clock), netns };
    const dir = createRecord(options.dir, namespaceAddresses(count), parts);
    await applyLinks(readRecord(dir).record, { dir, launcher, env });
    return { dir, holder };
  } catch (error) {
    await holder.stop();
    throw error;
  }
}

/** The last kind is that of all further nodes. */
function natOfNodes(kinds: readonly NatKind[], count: number): NatKind[] {
  return Array.from({ length: count }, (_, index) => kinds[index] ?? kinds.at(-1)!);
}

/** After an interruption nothing stays; after a failure the logs do, which say why. */
async function cleanUpFailedStart(
  call: CommandContext,
  dir: string,
  launches: DaemonLauncher,
  signal: AbortSignal,
): Promise<void> {
  call.out.noteUnlessJson("stopping what has been started");
  await launches.stop();
  const { nodes, netns, router } = readRecord(dir).record;
  if (router !== undefined) await killProcess(router.process);
  const killed = await Promise.all(nodes.flatMap(processesOf).map(killProcess));
  if (netns?.switch !== undefined) await killProcess(netns.switch);
  if (signal.aborted) return removeFiles(dir, readRecord(dir).record);
  if (killed.every(Boolean)) changeRecord(dir, (record) => ({ ...record, phase: "failed" }));
  const remove = commandFor(dir, "down");
  call.out.noteUnlessJson(
    call.runnable(`their logs remain in ${dir} until the next \`up\`, or: ${remove}`),
  );
}

function removeFailedTestnet(folder: string): void {
  if (!isRecorded(folder)) return;
  const { dir, record } = readRecord(folder);
  if (record.phase === "failed") removeFiles(dir, record);
}

async function report(
  call: CommandContext,
  dir: string,
  found: FullMembership | undefined,
  tookMs: number,
): Promise<number> {
  const { out } = call;
  const nodes = await reportNodes(readRecord(dir).record);
  if (out.json) {
    const ms = Math.round(tookMs);
    await out.printJson({ dir, whole: found?.whole ?? null, tookMs: ms, nodes });
  } else {
    await printNodes(out, nodes);
  }
  if (found?.whole === false) throw notAllJoined(dir, nodes.length, found);
  const seconds = (tookMs / 1_000).toFixed(1);
  const count = nodes.filter(({ programExit }) => programExit === null).length;
  out.noteUnlessJson(`${plural(count, "node is", "nodes are")} up after ${seconds} s. Next:`);
  const first =
    readRecord(dir).record.program === undefined ? "exec 0 -- kv put hello world" : "logs 0";
  for (const next of [first, "status", "down"]) {
    out.noteUnlessJson(`  ${call.runnable(commandFor(dir, next))}`);
  }
  return exitCodes.ok;
}

function notAllJoined(dir: string, count: number, { settled }: FullMembership): CoterieError {
  const missing = Array.from({ length: count }, (_, index) => index).filter(
    (index) => !settled.includes(index),
  );
  const message = `these nodes have not found enough of the others: ${formatNodeSet(missing)}`;
  return new CoterieError("TIMEOUT", message, {
    hint: `all nodes have been stopped; read their logs with: ${commandFor(dir, "logs all")}`,
  });
}
