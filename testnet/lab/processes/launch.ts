/**
 * Starts the daemons of a testnet, each in a process of its own. A daemon gets its ticket on stdin, and reports as one line
 * of JSON on stdout that it is ready. Until it reads the line `release` it stops when stdin is closed (`--lifeline`), so
 * that no daemon outlives a command that was killed halfway.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, statSync } from "node:fs";
import { createServer } from "node:net";
import { availableParallelism, cpus } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../src/client/client.ts";
import { raceSignal } from "../../../src/core/concurrency.ts";
import { CoterieError, type ErrorBody } from "../../../src/core/errors.ts";
import { detachChild, firstLine } from "../background-process.ts";
import { anyAddress, enterNamespaceWords } from "../netns/namespaces.ts";
import { endedIdentity } from "../../../src/host/platform/processes/processes.ts";
import {
  identify,
  type ProcessIdentity,
  stopProcess,
} from "../../../src/host/process/process-tree.ts";
import { changeNodes, dirVariable, readRecord } from "../record/testnet.ts";
import { connect, type LiveNode } from "./nodes.ts";
import type { NodeRecord } from "../record/schema.ts";

const cpuSampleMs = 100;
const idleShareMin = 0.15;

function cpuTimes(): { idle: number; all: number } {
  const found = cpus().map(({ times: { idle, user, nice, sys, irq } }) => ({
    idle,
    all: idle + user + nice + sys + irq,
  }));
  return {
    idle: found.reduce((sum, { idle }) => sum + idle, 0),
    all: found.reduce((sum, { all }) => sum + all, 0),
  };
}

/** Resolves when some of its time goes unused, or when the time is up: others may have taken the machine for long. */
export async function waitForIdleCpu(timeoutMs: number, signal: AbortSignal): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  while (performance.now() < deadline) {
    const before = cpuTimes();
    await sleep(cpuSampleMs, undefined, { signal });
    const now = cpuTimes();
    if (now.idle - before.idle > idleShareMin * (now.all - before.all)) return;
  }
}

export type LaunchOptions = {
  /** The script `coterie`, run by the Node that runs us. */
  readonly launcher: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Words that run it somewhere else, under the same process id; none for here. */
  readonly within?: readonly string[];
  /** True for a first start in a network that is there: `join` will say which. */
  readonly joins?: boolean;
};

/** The part of the output of `coterie up --json` that the testnet uses. */
export type ReadyDaemon = {
  readonly peerId: string;
  readonly socketPath: string;
  readonly addresses: readonly string[];
};

export type LaunchedDaemon = {
  readonly index: number;
  readonly process: ProcessIdentity;
  /** Hands it the ticket that it waits for while it loads; the list of processes does not show it. */
  join(ticket: string): void;
  /** Rejects when the daemon ends before it is ready, saying why, `TIMEOUT` when it takes too long, or as aborted. */
  ready(timeoutMs: number, signal: AbortSignal): Promise<ReadyDaemon>;
  /** The daemon keeps running when this process ends. */
  release(): Promise<void>;
  /** Resolves when the process has ended. */
  stop(): Promise<boolean>;
};

export function logPath(dataDir: string): string {
  return join(dataDir, "daemon.log");
}

/**
 * The environment of whatever runs on a node. `coterie` and `connect()` reach that node, even if it has no daemon, and never the
 * user's own. The user's COTERIE_ variables, whose case Windows ignores, are left out, and so is the wrong clock of a node on which we run.
 */
export function nodeEnvironment(env: LaunchOptions["env"], dataDir: string): NodeJS.ProcessEnv {
  const dir = env[dirVariable];
  const hasNodeClock = dir !== undefined && env["LD_PRELOAD"]?.startsWith(dir) === true;
  const omitted = hasNodeClock ? /^COTERIE_|^LD_PRELOAD$/i : /^COTERIE_/i;
  const inherited = Object.entries(env).filter(([name]) => !omitted.test(name));
  return { ...Object.fromEntries(inherited), COTERIE_DATA_DIR: dataDir };
}

export function launch(node: NodeRecord, options: LaunchOptions): LaunchedDaemon {
  mkdirSync(node.dataDir, { recursive: true, mode: 0o700 });
  const file = logPath(node.dataDir);
  const log = openSync(file, "a", 0o600);
  const from = statSync(file).size;
  const words = [
    "up",
    "--json",
    `--data-dir=${node.dataDir}`,
    `--name=${node.name}`,
    `--listen=${node.listen}`,
    "--no-mdns",
    "--enable-faults",
    "--lifeline",
    ...(options.joins === true ? ["--join=-"] : []),
  ];
  const [program = process.execPath, ...line] = [
    ...(options.within ?? []),
    process.execPath,
    options.launcher,
    ...words,
  ];
  const child = spawn(program, line, {
    detached: true, // a session of its own: Ctrl-C is for the command alone
    env: nodeEnvironment(options.env, node.dataDir),
    stdio: ["pipe", "pipe", log],
  });
  closeSync(log);
  child.on("error", () => undefined); // it has no process id then, which is seen below
  child.stdin?.on("error", () => undefined); // it has ended: `ready` says so, or the record
  const { pid } = child;
  if (pid === undefined) {
    throw new CoterieError("INTERNAL", `${node.name} could not be started`, {
      hint: `see ${file}`,
    });
  }
  const identity = identify(pid) ?? endedIdentity(pid); // `ready` says why
  return {
    index: node.index,
    process: identity,
    join: (ticket) => void child.stdin?.write(`${ticket}\n`),
    ready: (timeoutMs, signal) => {
      const ready = readReadyLine(child, { name: node.name, file, from });
      return withTimeout(ready, timeoutMs, signal, `${node.name} to be ready (see ${file})`);
    },
    release: () => detachChild(child),
    stop: () => stopProcess(identity),
  };
}

/** What this start writes into the log: everything after `from` bytes. */
type StartLog = { readonly name: string; readonly file: string; readonly from: number };

function withTimeout<T>(
  work: Promise<T>,
  timeoutMs: number,
  signal: AbortSignal,
  what: string,
): Promise<T> {
  const { promise: never, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => {
    reject(new CoterieError("TIMEOUT", `waited ${timeoutMs / 1_000} s for ${what}`));
  }, timeoutMs);
  return raceSignal(Promise.race([work, never]), signal).finally(() => clearTimeout(timer));
}

async function readReadyLine(child: ChildProcess, log: StartLog): Promise<ReadyDaemon> {
  const line = await firstLine(child);
  return line === undefined ? startFailure(child, log) : (JSON.parse(line) as ReadyDaemon);
}

async function startFailure(child: ChildProcess, { name, file, from }: StartLog): Promise<never> {
  if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
  const lines = readFileSync(file).subarray(from).toString().trimEnd().split("\n");
  const said = lines.findLast((line) => line.startsWith('{"error":'));
  const reason =
    said === undefined
      ? (child.signalCode ?? `exit code ${child.exitCode}`)
      : (JSON.parse(said) as { error: ErrorBody }).error.message;
  const message = `${name} exited before it was ready: ${reason}`;
  throw new CoterieError("INTERNAL", message, { hint: `see ${file}` });
}

export type DaemonLauncherOptions = Pick<LaunchOptions, "launcher" | "env" | "within"> & {
  /** Of the testnet. */
  readonly dir: string;
  /** For one daemon. */
  readonly readyMs: number;
  readonly signal: AbortSignal;
  /** What daemons in namespaces listen on; by default any port of IPv4. */
  readonly listen?: string;
};

export class DaemonLauncher {
  readonly #options: DaemonLauncherOptions;
  readonly #launched = new Set<LaunchedDaemon>();

  constructor(options: DaemonLauncherOptions) {
    this.#options = options;
  }

  /** Resolves when it is ready, with everything about it on record; when it is not to be, it is stopped. */
  async start(node: NodeRecord, ticket?: Promise<string>): Promise<LiveNode> {
    const { dir, launcher, env, readyMs, signal } = this.#options;
    signal.throwIfAborted();
    const { netns } = readRecord(dir).record;
    const within = netns === undefined ? [] : enterNamespaceWords(netns.holder.pid, node.index);
    within.push(...(this.#options.within ?? []));
    const listen = netns === undefined ? node.listen : (this.#options.listen ?? anyAddress);
    const launched = launch(
      { ...node, listen },
      { launcher, env, within, joins: ticket !== undefined },
    );
    this.#launched.add(launched);
    changeNodes(dir, [node.index], { process: launched.process, addresses: [] });
    try {
      if (ticket !== undefined) launched.join(await ticket);
      const { peerId, socketPath, addresses } = await launched.ready(readyMs, signal);
      const known = { process: launched.process, peerId, socketPath, addresses: [...addresses] };
      changeNodes(dir, [node.index], known);
      return connect({ ...node, ...known });
    } catch (error) {
      await this.#stop(launched);
      throw error;
    }
  }

  /** Resolves when the machine has a core for one more, or when the time is up. */
  waitForIdleCpu(timeoutMs: number): Promise<void> {
    return waitForIdleCpu(timeoutMs, this.#options.signal);
  }

  async release(): Promise<void> {
    const released = [...this.#launched].map((launched) => launched.release());
    this.#launched.clear();
    await Promise.all(released);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#launched].map((launched) => this.#stop(launched)));
  }

  async #stop(launched: LaunchedDaemon): Promise<void> {
    this.#launched.delete(launched);
    await launched.stop();
  }
}

/**
 * From this one on, a daemon starts when the others leave it a core, or after `idleWaitMsMax`. Each join is work for every member:
 * 120 unpaced daemons on two cores probe late and declare each other failed. 70 do not, and waiting only leaves cores idle.
 */
const pacedFrom = 32;
const idleWaitMsMax = 2_000;

/** So many start at the same time: enough to keep all cores busy, and no more. */
const concurrentStarts = availableParallelism() + 1;

/** Starts the first node, and then the others with an invitation of the first, which admits them. */
export async function startNetwork(
  launches: DaemonLauncher,
  nodes: readonly NodeRecord[],
  onReady: (count: number) => void = () => undefined,
): Promise<LiveNode[]> {
  const starts: Promise<LiveNode>[] = [];
  let ready = 0;
  let ticket: Promise<string> | undefined;
  for (const [index, node] of nodes.entries()) {
    await starts[index - concurrentStarts];
    if (index >= pacedFrom) await launches.waitForIdleCpu(idleWaitMsMax);
    const start = launches.start(node, ticket).then((live) => {
      onReady(++ready);
      return live;
    });
    starts.push(start);
    ticket ??= start.then(({ client }) => invite(client, nodes.length));
    for (const failure of [start, ticket]) failure.catch(() => undefined); // reported below
  }
  return Promise.all(starts);
}

async function invite(client: Client, uses: number): Promise<string> {
  const { ticket } = await client.request("POST /v1/invite", { query: { uses } });
  return ticket;
}

/** Hosts in one /24. */
export const nodesMax = 254;

/** Of all nodes on systems that have no other loopback addresses, and of all programs on loopback. */
export const sharedAddress = "127.0.0.1";

const cannotBind = new Set(["EADDRNOTAVAIL", "EADDRINUSE", "EACCES", "EINVAL"]);

export async function canBind(host: string, port = 0): Promise<boolean> {
  const server = createServer().listen({ host, port });
  try {
    await once(server, "listening");
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (cannotBind.has(code ?? "")) return false;
    throw error;
  } finally {
    server.close();
  }
}

/**
 * One multiaddr per node, in `base` (three numbers, `127.0.9`) or, without it, in a network drawn at random, since
 * other testnets may run on this machine. Throws `USAGE` for a base that is no loopback network, `NO_ADDRESS` for one
 * that cannot be bound.
 */
export async function listenAddresses(count: number, base?: string): Promise<string[]> {
  const network = base === undefined ? `127.0.${randomInt(1, 255)}` : checkNetworkPrefix(base);
  const hosts = Array.from({ length: count }, (_, index) => `${network}.${index + 1}`);
  const own = await canBind(hosts.at(-1) ?? sharedAddress);
  if (!own && base !== undefined) {
    throw new CoterieError("NO_ADDRESS", `this system has no addresses ${network}.x to listen on`, {
      hint: "without --base-address the nodes share 127.0.0.1 where they must",
    });
  }
  return hosts.map((host) => `/ip4/${own ? host : sharedAddress}/tcp/0`);
}

function checkNetworkPrefix(base: string): string {
  const numbers = base.split(".");
  const fits = numbers.every((number) => /^\d{1,3}$/.test(number) && Number(number) <= 255);
  if (fits && numbers.length === 3 && numbers[0] === "127") return numbers.map(Number).join(".");
  throw new CoterieError(
    "USAGE",
    `--base-address must be a network such as 127.0.9, not "${base}"`,
  );
}
