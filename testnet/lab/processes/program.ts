/**
 * The program under test: a command of the user that runs on each node, next to its daemon or instead of it. It shares the network
 * of the node, and is killed, paused and started with it. What it prints is in the log of the node.
 */
import type { ChildProcess } from "node:child_process";
import {
  appendFileSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
} from "node:fs";
import { join } from "node:path";
import { CoterieError } from "../../../src/core/errors.ts";
import { signalOf, startRecorded } from "../../../src/host/process/supervisor.ts";
import { preloadClock, prepareClock } from "./clock.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import { hostNameWords } from "../netns/host-names.ts";
import { historyPath, stopWritesPath } from "../record/history-file.ts";
import { logPath, nodeEnvironment, sharedAddress } from "./launch.ts";
import {
  addressOf,
  enterNamespaceWords,
  type Env,
  ownerOf,
  withoutRoot,
} from "../netns/namespaces.ts";
import { lastLogLine, limitedLogScript } from "./log-end.ts";
import { checkLoopbackCommand, checkVariables, fillPlaceholders } from "./placeholders.ts";
import { hasMembers } from "../../../src/host/process/process-tree.ts";
import { changeNodes, dirVariable, nodeDir, programDir, readRecord } from "../record/testnet.ts";
import type { NodeRecord, TestnetRecord } from "../record/schema.ts";
import { callRouter } from "./router-control.ts";
import type { StartedTree } from "../../../src/host/platform/processes/processes.ts";
import { isWindows } from "../../../src/host/platform/os.ts";
import { shellCommand } from "../../../src/host/platform/shell.ts";

/** A program that cannot start, as after a typing error, has ended by then. */
const startMs = 300;

/** Of the program's own files on a node. They remain when it is killed. */
function programFolder(dir: string, { dataDir, index }: NodeRecord): string {
  const ofEarlierRelease = join(dataDir, "program");
  return existsSync(ofEarlierRelease) ? ofEarlierRelease : programDir(dir, index);
}

function exitPath({ dataDir }: NodeRecord): string {
  return join(dataDir, "program-exit");
}

/** How the program on a node ended by itself, such as `exit code 1` or `SIGSEGV`; undefined if nobody knows. */
export function programExit(node: NodeRecord): string | undefined {
  if (!existsSync(exitPath(node))) return undefined;
  return exitText(Number(readFileSync(exitPath(node), "utf8")));
}

function exitText(code: number): string {
  return signalOf(code) ?? `exit code ${code}`;
}

/** Tells the history which clients have been killed. */
export function recordKilled(dir: string, nodes: readonly NodeRecord[]): void {
  const events = nodes.map(({ index }) => ({ process: index, type: "info", f: "killed" }));
  appendFileSync(historyPath(dir), events.map((event) => `${JSON.stringify(event)}\n`).join(""));
}

/** On which every program listens that has an address of its own. */
const programPort = 8080;

/** `HOST:PORT` by which a node reaches the program of each; without a node, as they are reached also in a partition. */
export function peersOf({ nodes, forwarder }: TestnetRecord, from?: number): string[] {
  return nodes.map((node, to) => {
    return forwarder === undefined
      ? `${addressOf(node)}:${programPort}`
      : `${sharedAddress}:${forwarder.ports[from ?? to]![to]!}`;
  });
}

/** What a command can refer to, as `{index}` and as the variable `COTERIE_INDEX`. */
function valuesFor(dir: string, record: TestnetRecord, node: NodeRecord | undefined) {
  const { nodes, forwarder } = record;
  return {
    peers: peersOf(record, node?.index).join(","),
    history: historyPath(dir),
    stop_writes: stopWritesPath(dir),
    ...(forwarder === undefined && { addresses: nodes.map(addressOf).join(",") }),
    ...(node !== undefined && {
      index: String(node.index),
      address: forwarder === undefined ? addressOf(node) : sharedAddress,
      port: String(forwarder?.ports[node.index]![node.index] ?? programPort),
      folder: programFolder(dir, node),
    }),
  };
}

/** The words that run a shell command on a node, and its environment. Without a node, it reaches all programs, and the daemon of node 0. */
export function programCommand(
  dir: string,
  node: NodeRecord | undefined,
  command: string,
  env: Env,
  toWords: (filled: string) => string[] = shellCommand,
): { words: string[]; env: Env } {
  const { record } = readRecord(dir);
  if (record.forwarder !== undefined) checkLoopbackCommand(command);
  checkVariables(command, env);
  const values = Object.entries(valuesFor(dir, record, node));
  const variables = values.map(([name, value]) => [`COTERIE_${name.toUpperCase()}`, value]);
  const filled = fillPlaceholders(command, new Map(values));
  const { netns, program } = record;
  const within = netns === undefined ? [] : enterNamespaceWords(netns.holder.pid, node?.index);
  const named = netns && node ? hostNameWords(node, record.nodes) : [];
  const clock = preloadClock(node, program?.clockLibrary !== undefined);
  const dataDir = nodeDir(dir, node?.index ?? 0);
  return {
    words: [...within, ...named, ...clock.words, ...toWords(filled)],
    env: {
      ...nodeEnvironment(env, dataDir),
      [dirVariable]: dir,
      ...Object.fromEntries(variables),
      ...clock.env,
    },
  };
}

/** Throws `USAGE` if the nodes run only a program. */
export function checkHasDaemons({ program }: TestnetRecord, verb: string, hint: string): void {
  if (program?.isAlone !== true) return;
  throw new CoterieError("USAGE", `${verb} needs daemons, and this testnet has none`, { hint });
}

/** Starts the program on these nodes. If it `waits`, it throws `INTERNAL` for a program that ends at once. */
export async function startPrograms(
  dir: string,
  nodes: readonly NodeRecord[],
  { env, waits = true }: { readonly env: Env; readonly waits?: boolean },
): Promise<void> {
  const { program, router } = readRecord(dir).record;
  if (program === undefined) return;
  if (router !== undefined) {
    await callRouter(
      dir,
      "start",
      nodes.map(({ index }) => index),
    );
    return;
  }
  const children = nodes.map((node) => ({ node, ...spawnProgram(dir, node, env, "log") }));
  const findEnded = () => children.find(({ child }) => hasEnded(child));
  if (waits) await waitUntil(() => findEnded() !== undefined, { timeoutMs: startMs });
  const ended = waits ? findEnded() : undefined;
  if (ended !== undefined) {
    await waitUntil(() => !hasMembers(ended.tree), { timeoutMs: startMs }); // for its last output
    throw endedAtOnce(ended.node, ended.child);
  }
  for (const { child } of children) child.unref();
}

/** Starts the testnet's program on a node, and puts it on record. With `pipes`, the caller gets its stdin and stdout. */
export function spawnProgram(
  dir: string,
  node: NodeRecord,
  env: Env,
  streams: "log" | "pipes",
): StartedTree {
  const { record } = readRecord(dir);
  const program = record.program!;
  for (const path of [node.dataDir, programFolder(dir, node)]) {
    mkdirSync(path, { recursive: true, mode: 0o700 });
  }
  if (program.clockLibrary !== undefined) prepareClock(node, program.clockLibrary);
  rmSync(exitPath(node), { force: true });
  const log = openSync(logPath(node.dataDir), "a", 0o600);
  const { words, env: variables } = programCommand(dir, node, program.command, env, (filled) => {
    const command =
      record.netns === undefined ? filled : withoutRoot(filled, ownerOf(record.netns.holder.pid));
    const script = isWindows
      ? command
      : `${limitedLogScript(node, streams === "log" ? 1 : 2)}\n${command}`;
    // this process will not be there to learn the exit code
    return shellCommand(script, exitPath(node));
  });
  const stdio =
    streams === "log" ? (["ignore", log, log] as const) : (["pipe", "pipe", log] as const);
  const started = startRecorded(words, { cwd: program.folder, env: variables, stdio }, (tree) =>
    changeNodes(dir, [node.index], { program: tree }),
  );
  closeSync(log);
  return started;
}

function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null;
}

function endedAtOnce(node: NodeRecord, child: ChildProcess): CoterieError {
  const exit = child.signalCode ?? exitText(child.exitCode ?? 0);
  const reason = [exit, lastLogLine(node)].filter(Boolean).join(": ");
  return new CoterieError("INTERNAL", `the program on ${node.name} exited immediately: ${reason}`, {
    hint: `its full output is in ${logPath(node.dataDir)}`,
  });
}
