import { availableParallelism } from "node:os";
import { plural } from "../../../src/cli/format.ts";
import type { CommandContext } from "../../../src/cli/context.ts";
import { ProgressLine } from "../../../src/cli/output.ts";
import { raceSignal } from "../../../src/core/concurrency.ts";
import { CoterieError, exitCodes } from "../../../src/core/errors.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import { applyFaults, faultFailuresText, leaveStartFaults } from "../../lab/faults/faults.ts";
import {
  checkPower,
  dropUnflushed,
  lossLines,
  type MappedFile,
  mapFiles,
} from "../../lab/faults/power.ts";
import { recordKilledPids, waitUntilReaped } from "../../lab/faults/zombies.ts";
import { disownTestnet } from "../../lab/processes/owned-testnets.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { forgetIfGone } from "../../lab/record/registry.ts";
import { keepHistory } from "../../lab/record/history-file.ts";
import { DaemonLauncher } from "../../lab/processes/launch.ts";
import { setCables } from "../../lab/netns/mobility.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import {
  killProcess,
  hasSignals,
  identify,
  isRunning,
  membersOf,
  pauseProcess,
  type ProcessIdentity,
  resumeProcess,
  sendSignal,
  stopProcess,
} from "../../../src/host/process/process-tree.ts";
import { recordKilled, startPrograms } from "../../lab/processes/program.ts";
import { printNodes, reportNode } from "./status-report.ts";
import {
  changeNodes,
  openTestnet,
  readRecord,
  removeFiles,
  commandFor,
} from "../../lab/record/testnet.ts";
import {
  connect,
  hasProcess,
  type LiveNode,
  nodeState,
  type NodeState,
  processesOf,
  selectedNodes,
} from "../../lab/processes/nodes.ts";
import type { NodeRecord } from "../../lab/record/schema.ts";
import { ensureReaper } from "../../lab/processes/reaper.ts";

type DirOption = { readonly dir: string };
type KillOptions = DirOption & { readonly power?: boolean };
type DownOptions = DirOption & {
  readonly keepsHistory?: boolean;
  /** Once it aborts, the nodes get only a moment to end by themselves. */
  readonly hurry?: AbortSignal;
  /** Is called when the processes have ended, and their files are still there. */
  readonly onStopped?: () => void;
};

const hurriedStopMs = 200;

async function stopOrHurry(
  tree: ProcessIdentity,
  hurry: AbortSignal | undefined,
): Promise<boolean> {
  const stopping = stopProcess(tree);
  if (hurry === undefined) return stopping;
  return raceSignal(stopping, hurry)
    .catch(() => raceSignal(stopping, AbortSignal.timeout(hurriedStopMs)))
    .catch(() => killProcess(tree));
}

/** Ends most processes without searching the process table, which shortens each node's search for the rest. */
async function killGroups(nodes: readonly NodeRecord[]): Promise<void> {
  if (!hasSignals) return;
  const leaders = nodes
    .flatMap(({ program }) => program ?? [])
    .filter((root) => root.leadsGroup && isRunning(root));
  for (const { pid } of leaders) sendSignal(-pid, "SIGKILL");
  await waitUntil(() => !leaders.some(isRunning), { timeoutMs: hurriedStopMs });
}

/** Removes the files only when all processes have ended: without the record, the others could not be found again. */
export async function down(call: CommandContext, options: DownOptions): Promise<number> {
  // The router goes first, since it may still be starting programs.
  const { router } = readRecord(options.dir).record;
  if (router !== undefined) await killProcess(router.process);
  const { dir, record } = readRecord(options.dir);
  // Maelstrom programs need no graceful stop, which takes over a second for 25 of them.
  const kills = router !== undefined && options.hurry?.aborted === true;
  if (kills) await killGroups(record.nodes);
  const running = kills ? record.nodes : record.nodes.filter(hasProcess);
  const stop = kills ? killProcess : (tree: ProcessIdentity) => stopOrHurry(tree, options.hurry);
  const progress = new ProgressLine(call.io.stderr);
  progress.show(() => `stopping ${plural(running.length, "node")}`);
  const gone = await Promise.all(running.map((node) => changeAll(node, stop)));
  const left = running.filter((_, at) => gone[at] === false).map(({ index }) => index);
  progress.clear();
  if (left.length > 0) {
    throw new CoterieError("PARTIAL", `these cannot be stopped: ${formatNodeSet(left)}`, {
      hint: "nothing was removed; run it again",
    });
  }
  const { netns, forwarder } = record;
  if (forwarder !== undefined) await stopProcess(forwarder.process);
  if (netns?.switch !== undefined) await stopProcess(netns.switch);
  if (netns !== undefined && !(await stopProcess(netns.holder))) {
    throw new CoterieError("PARTIAL", `process ${netns.holder.pid} cannot be stopped`, {
      hint: "it holds the network namespaces; nothing was removed; run it again",
    });
  }
  options.onStopped?.();
  const history = options.keepsHistory ? keepHistory(dir) : undefined;
  removeFiles(dir, record);
  forgetIfGone(call.io.env, dir);
  disownTestnet(dir);
  if (call.out.json) {
    await call.out.printJson({ dir, stopped: running.length, history: history ?? null });
    return exitCodes.ok;
  }
  await call.out.printWrapped(
    `stopped ${plural(running.length, "node")} and removed their files from ${dir}`,
  );
  if (history !== undefined) call.out.note(`the history of the clients is kept in ${history}`);
  return exitCodes.ok;
}

/** Resolves with true if all processes of the node have changed as wanted. */
async function changeAll(
  node: NodeRecord,
  change: (process: ProcessIdentity) => Promise<boolean>,
): Promise<boolean> {
  const changed = await Promise.all(processesOf(node).map((each) => change(each)));
  return changed.every(Boolean);
}

/** Finding processes takes a while, so all are found before any is stopped: no node outlives another. */
function freeze(nodes: readonly NodeRecord[]): void {
  const found = nodes.map((node) => {
    const members = processesOf(node).flatMap((root) => membersOf(root));
    return { node, pids: members.map(({ pid }) => pid) };
  });
  for (const pid of found.flatMap(({ pids }) => pids)) sendSignal(pid, "SIGSTOP");
  for (const { node, pids } of found) if (node.program !== null) recordKilledPids(node, pids);
}

export async function kill(
  call: CommandContext,
  set: string,
  options: KillOptions,
): Promise<number> {
  const { dir, record } = openTestnet(options.dir);
  const chosen = selectedNodes(set, record);
  if (options.power) checkPower(dir);
  const running = chosen.filter(hasProcess);
  changeNodes(dir, nodeIndexes(running), { killedBy: identify(process.pid) ?? null });
  let files: MappedFile[] | undefined;
  try {
    if (hasSignals) freeze(running);
    if (hasSignals && (options.power || record.program !== undefined))
      await Promise.all(running.map((node) => changeAll(node, pauseProcess)));
    // a suspended client can add nothing to the history, and the others notice its end only after that
    if (record.program !== undefined && record.router === undefined) recordKilled(dir, running);
    files = options.power ? await mapFiles(dir, nodeIndexes(chosen)) : undefined;
    await Promise.all(running.map((node) => changeAll(node, killProcess)));
  } catch (error) {
    changeNodes(dir, nodeIndexes(running), { killedBy: null });
    throw error;
  }
  const left = chosen.filter(hasProcess);
  const stopped = chosen.filter((node) => !left.includes(node));
  changeNodes(dir, nodeIndexes(stopped), { process: null, program: null, killedBy: null });
  if (left.length > 0) {
    changeNodes(dir, nodeIndexes(left), { killedBy: null });
    throw new CoterieError(
      "PARTIAL",
      `these cannot be stopped: ${formatNodeSet(nodeIndexes(left))}`,
      {
        hint: "their processes may be waiting for a disk; try again",
      },
    );
  }
  const lost = files && (await dropUnflushed(files));
  const before = chosen.filter((node) => !running.includes(node));
  if (call.out.json) {
    await call.out.printJson({
      killed: nodeIndexes(running),
      stoppedBefore: nodeIndexes(before),
      ...(lost && { lost }),
    });
    return exitCodes.ok;
  }
  await call.out.printLine(`killed: ${formatNodeSet(nodeIndexes(running))}`);
  for (const line of lost ? lossLines(dir, lost) : []) await call.out.printLine(line);
  if (before.length > 0) call.out.note(`already stopped: ${formatNodeSet(nodeIndexes(before))}`);
  return exitCodes.ok;
}

/** A paused daemon is there, its sockets are open, and it does nothing: the way a machine is that sleeps. */
export async function pause(
  call: CommandContext,
  set: string,
  options: DirOption,
): Promise<number> {
  if (!hasSignals) {
    throw new CoterieError("REFUSED", "Windows cannot pause a process", {
      hint: "cut the node off with: coterie testnet partition",
    });
  }
  const { dir, record } = openTestnet(options.dir);
  const { matching: running, others } = splitByState(selectedNodes(set, record), "running");
  await signalAll(running, pauseProcess, "pause", dir);
  if (call.out.json) {
    await call.out.printJson({ paused: nodeIndexes(running), notRunning: nodeIndexes(others) });
    return exitCodes.ok;
  }
  await call.out.printLine(`paused: ${formatNodeSet(nodeIndexes(running))}`);
  if (others.length > 0) call.out.note(`not running: ${formatNodeSet(nodeIndexes(others))}`);
  return exitCodes.ok;
}

/** Also wakes nodes that sleep. While it was paused the daemon missed changes of faults, so it gets them now. */
export async function resume(
  call: CommandContext,
  set: string,
  options: DirOption,
): Promise<number> {
  const { dir, record } = openTestnet(options.dir);
  const { matching: paused, others } = splitByState(selectedNodes(set, record), "paused");
  if (record.netns !== undefined) await setCables(record.netns, paused, "up", call.io.env);
  await signalAll(paused, resumeProcess, "resume", dir);
  const ready = paused.filter(({ socketPath }) => socketPath !== null);
  const failures = await applyFaults(ready.map(connect), readRecord(dir).record);
  if (failures.length > 0) {
    const message = `they are running, but the recorded faults were not applied (${faultFailuresText(failures)})`;
    throw new CoterieError("PARTIAL", message, {
      hint: "run the last partition, heal or link again",
    });
  }
  if (call.out.json) {
    await call.out.printJson({ resumed: nodeIndexes(paused), notPaused: nodeIndexes(others) });
    return exitCodes.ok;
  }
  await call.out.printLine(`resumed: ${formatNodeSet(nodeIndexes(paused))}`);
  if (others.length > 0) call.out.note(`not paused: ${formatNodeSet(nodeIndexes(others))}`);
  return exitCodes.ok;
}

function splitByState(
  chosen: readonly NodeRecord[],
  state: NodeState,
): { matching: NodeRecord[]; others: NodeRecord[] } {
  const matching = chosen.filter((node) => nodeState(node) === state);
  return { matching, others: chosen.filter((node) => !matching.includes(node)) };
}

async function signalAll(
  nodes: readonly NodeRecord[],
  signal: typeof pauseProcess,
  what: string,
  dir: string,
): Promise<void> {
  const done = await Promise.all(nodes.map((node) => changeAll(node, signal)));
  const left = nodes.filter((_, at) => done[at] === false);
  if (left.length === 0) return;
  throw new CoterieError(
    "PARTIAL",
    `these nodes did not ${what}: ${formatNodeSet(nodeIndexes(left))}`,
    {
      hint: `see them with: ${commandFor(dir, "status")}`,
    },
  );
}

function nodeIndexes(nodes: readonly NodeRecord[]): number[] {
  return nodes.map(({ index }) => index);
}

/** For one daemon, on a machine whose cores all the others share. */
const readyMs = 60_000;
/** More at once would only wait for each other. */
const concurrentStarts = availableParallelism() + 1;

/** No ticket: a node that comes back finds the others by what it remembers of them. */
export async function start(
  call: CommandContext,
  set: string,
  options: DirOption,
): Promise<number> {
  const { dir, record } = openTestnet(options.dir);
  const chosen = selectedNodes(set, record);
  const wanted = chosen.filter((node) => ["stopped", "ended"].includes(nodeState(node)));
  await Promise.all(wanted.map((node) => changeAll(node, killProcess))); // what one that ended has left
  await Promise.all(wanted.map(waitUntilReaped));
  if (record.netns !== undefined) await setCables(record.netns, wanted, "up", call.io.env); // one may have slept
  const tell = (state: NodeState, what: string): void => {
    const found = chosen.filter((node) => !wanted.includes(node) && nodeState(node) === state);
    if (found.length === 0) return;
    call.out.noteUnlessJson(`${what}: ${formatNodeSet(nodeIndexes(found))}`);
  };
  tell("running", "already running");
  tell("paused", "paused; use testnet resume");
  await ensureReaper(call, dir);
  return runInterruptibly(async (signal) => {
    const { script: launcher, env } = call.io;
    const launches = new DaemonLauncher({ dir, launcher, env, readyMs, signal });
    const isAlone = record.program?.isAlone === true;
    const results = isAlone ? [] : await startAll(launches, wanted, dir);
    if (signal.aborted) {
      await launches.stop();
      signal.throwIfAborted();
    }
    await launches.release();
    await startPrograms(dir, wanted, { env });
    await printStarted(call, dir, wanted);
    const failures = results.flatMap((result) =>
      result.status === "rejected" ? [result.reason as unknown] : [],
    );
    if (failures.length > 0) throw startFailure(failures, wanted.length);
    return exitCodes.ok;
  });
}

async function startAll(
  launches: DaemonLauncher,
  wanted: readonly NodeRecord[],
  dir: string,
): Promise<PromiseSettledResult<LiveNode>[]> {
  const starts: Promise<LiveNode>[] = [];
  for (const [at, node] of wanted.entries()) {
    await Promise.allSettled([starts[at - concurrentStarts]]);
    const begun = startOne(launches, node, dir);
    begun.catch(() => undefined); // told of with all others, below
    starts.push(begun);
  }
  return Promise.allSettled(starts);
}

/** The daemon starts with the faults on record, and gets them again in case they have changed meanwhile. */
async function startOne(
  launches: DaemonLauncher,
  node: NodeRecord,
  dir: string,
): Promise<LiveNode> {
  leaveStartFaults(node, readRecord(dir).record);
  const live = await launches.start(node);
  const { record } = readRecord(dir);
  const [failure] = await applyFaults([live], record);
  if (failure === undefined) return live;
  throw new CoterieError("PARTIAL", `${node.name} runs, but without its faults: ${failure.reason}`);
}

async function printStarted(
  call: CommandContext,
  dir: string,
  wanted: readonly NodeRecord[],
): Promise<void> {
  const { record } = readRecord(dir);
  const started = record.nodes.filter((node) => wanted.some(({ index }) => index === node.index));
  const nodes = await Promise.all(started.map((node) => reportNode(node, record)));
  if (call.out.json) await call.out.printJson({ nodes });
  else await printNodes(call.out, nodes);
}

function startFailure(failures: readonly unknown[], wanted: number): unknown {
  if (failures.length === wanted && wanted === 1) return failures[0];
  const reasons = failures.map((failure) =>
    failure instanceof Error ? failure.message : String(failure),
  );
  const message = `${failures.length} of ${wanted} nodes failed (${reasons.join("; ")})`;
  return new CoterieError("PARTIAL", message);
}
