/**
 * The record of a testnet (`testnet.json`), and access to its nodes. The record exists from before the first daemon
 * starts until after the last one has stopped. It is replaced atomically, and lists each process as soon as it exists, so
 * that `down` finds everything even after a command was killed.
 */
import {
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { type Static, Type } from "typebox";
import { Check } from "typebox/schema";
import { quote } from "../../src/cli/next-steps.ts";
import { type Client, createClient } from "../../src/client/client.ts";
import { CoterieError, toCoterieError } from "../../src/core/errors.ts";
import { parseNodeSet } from "../faults/faults.ts";
import { historyFileName, keptHistory } from "./history-file.ts";
import { Forwarder } from "../loopback/forwarder-record.ts";
import { natKinds } from "../netns/nat.ts";
import { ProcessIdentity } from "./process-identity.ts";
import { hasMembers, isPaused, isRunning } from "../processes/process.ts";
import { withRecordLock } from "./record-lock.ts";

const NullableText = Type.Union([Type.String(), Type.Null()]);

const NodeRecord = Type.Object({
  index: Type.Integer({ minimum: 0 }),
  name: Type.String(),
  dataDir: Type.String(),
  /** Address that the daemon listens on; the system chooses the port. */
  listen: Type.String(),
  /** Of the daemon. Null before the first start and after `kill`. */
  process: Type.Union([ProcessIdentity, Type.Null()]),
  /** Of the program under test; null likewise, and if there is none. */
  program: Type.Union([ProcessIdentity, Type.Null()]),
  /** Of the clock that the program sees. */
  clockOffsetMs: Type.Integer(),
  /** Reported by the daemon when it was ready. */
  peerId: NullableText,
  socketPath: NullableText,
  addresses: Type.Array(Type.String()),
});
export type NodeRecord = Static<typeof NodeRecord>;

const NodeIndex = Type.Integer({ minimum: 0 });
const NodeIndexes = Type.Array(NodeIndex);

/** What `from` sends does not reach `to`. */
const OneWayCut = Type.Object({ from: NodeIndexes, to: NodeIndexes });
export type OneWayCut = Static<typeof OneWayCut>;

/** What happens to what one node sends to another. */
const LinkShape = Type.Object({
  latencyMs: Type.Optional(Type.Number()),
  jitterMs: Type.Optional(Type.Number()),
  /** The share of packets that is lost. */
  loss: Type.Optional(Type.Number()),
  bitsPerSecond: Type.Optional(Type.Number()),
  stall: Type.Optional(Type.Boolean()),
  resetPerSecond: Type.Optional(Type.Number()),
});
export type LinkShape = Static<typeof LinkShape>;

const Link = Type.Object({ from: NodeIndex, to: NodeIndex, shape: LinkShape });
export type Link = Static<typeof Link>;

/** Of a testnet whose nodes have network namespaces: who holds these, and what cuts them. */
const Netns = Type.Object({
  holder: ProcessIdentity,
  cutBy: Type.Union([Type.Literal("nft"), Type.Literal("route")]),
  /** Which nodes are behind a router; see `netns/nat.ts`. Absent if none is. */
  nat: Type.Optional(Type.Array(Type.Enum(natKinds))),
  /** Shapes links and is the routers, if any; see `netns/switch.ts`. */
  switch: Type.Optional(ProcessIdentity),
});

/** A program of the user that runs on each node. */
const Program = Type.Object({
  /** For `sh`, with the placeholders of `testnet/processes/program.ts`. */
  command: Type.String(),
  /** Its working folder. */
  folder: Type.String(),
  /** True if the nodes have no daemon. */
  isAlone: Type.Boolean(),
  /** Path of libfaketime; absent if clocks cannot be changed. */
  clockLibrary: Type.Optional(Type.String()),
});
export type Program = Static<typeof Program>;

const TestnetRecord = Type.Object({
  version: Type.Literal(1),
  /** `starting` until `up` has let its daemons go. `failed`: only logs are left, and the next `up` removes them. */
  phase: Type.Enum(["starting", "up", "failed"]),
  nodes: Type.Array(NodeRecord, { minItems: 1, maxItems: 254 }),
  /** Nodes in different groups cannot reach each other; null when healed. */
  partition: Type.Union([Type.Array(NodeIndexes), Type.Null()]),
  oneWay: Type.Array(OneWayCut),
  links: Type.Array(Link),
  /** Absent when the nodes are on loopback. */
  netns: Type.Optional(Netns),
  /** Absent unless programs are on loopback. */
  forwarder: Type.Optional(Forwarder),
  program: Type.Optional(Program),
});
export type TestnetRecord = Static<typeof TestnetRecord>;

const recordFileName = "testnet.json";
const appliedLinksFileName = "applied-links.json";
/** The lock of the record, and what a command that was killed was writing. */
const remains = /^testnet\.(?:json\.\d+|lock)$/;

function recordPath(dir: string): string {
  return join(dir, recordFileName);
}

/** Where the process that shapes links confirms them. */
export function appliedLinksPath(dir: string): string {
  return join(dir, appliedLinksFileName);
}

/** Folder of the node. It is never read from the record, since `down` deletes it. */
export function nodeDir(dir: string, index: number): string {
  return join(dir, `node-${index}`);
}

/**
 * Makes the folder and the first record, for nodes that listen on these addresses; returns the folder's real path.
 * Throws `ALREADY_INITIALISED` or `BAD_DATA_DIR` for a folder in use.
 */
export function createRecord(
  folder: string,
  listen: readonly string[],
  parts: Pick<TestnetRecord, "netns" | "forwarder" | "program"> = {},
): string {
  const dir = freshFolder(folder);
  const nodes = listen.map((address, index) => ({
    index,
    name: `node-${index}`,
    dataDir: nodeDir(dir, index),
    listen: address,
    process: null,
    program: null,
    clockOffsetMs: 0,
    peerId: null,
    socketPath: null,
    addresses: [],
  }));
  const temporary = writeTemporaryRecord(dir, {
    version: 1,
    phase: "starting",
    nodes,
    partition: null,
    oneWay: [],
    links: [],
    ...parts,
  });
  try {
    // unlike a rename, a link does not replace what another command has put there meanwhile
    linkSync(temporary, recordPath(dir));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") throw folderInUse(dir);
    throw folderUnusable("write", dir, error);
  } finally {
    rmSync(temporary);
  }
  return dir;
}

function freshFolder(folder: string): string {
  let dir: string;
  let found: string[];
  try {
    mkdirSync(folder, { recursive: true });
    dir = realpathSync(folder);
    found = readdirSync(dir).filter((name) => !remains.test(name) && !keptHistory.test(name));
  } catch (error) {
    throw folderUnusable("use", folder, error);
  }
  if (found.includes(recordFileName)) throw folderInUse(dir);
  if (found.length > 0) {
    throw new CoterieError("BAD_DATA_DIR", `${dir} is not empty`, {
      hint: "choose another folder with --dir",
    });
  }
  return dir;
}

function folderInUse(dir: string): CoterieError {
  return new CoterieError("ALREADY_INITIALISED", `there is a testnet in ${dir} already`, {
    hint: `look at it with: coterie testnet status --dir ${dir}; end it with: coterie testnet down --dir ${dir}`,
  });
}

function folderUnusable(what: string, path: string, cause: unknown): CoterieError {
  const message = `cannot ${what} ${path}: ${toCoterieError(cause).message}`;
  return new CoterieError("BAD_DATA_DIR", message, { cause });
}

export function isRecorded(dir: string): boolean {
  return existsSync(recordPath(dir));
}

/** Throws `NOT_FOUND` where there is no testnet, `BAD_DATA_DIR` for a record that cannot be trusted. */
export function readRecord(folder: string): { dir: string; record: TestnetRecord } {
  let dir: string;
  let text: string;
  try {
    dir = realpathSync(folder);
    text = readFileSync(recordPath(dir), "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT")
      throw folderUnusable("read", folder, error);
    throw new CoterieError("NOT_FOUND", `there is no testnet in ${resolve(folder)}`, {
      hint: "start one with: coterie testnet up -n 5; or name its folder with --dir",
    });
  }
  return { dir, record: parseRecord(dir, text) };
}

function parseRecord(dir: string, text: string): TestnetRecord {
  let record: unknown;
  try {
    record = JSON.parse(text);
  } catch (error) {
    throw folderUnusable("read", recordPath(dir), error);
  }
  if (!Check(TestnetRecord, record)) {
    throw new CoterieError("BAD_DATA_DIR", `${recordPath(dir)} is no record of a testnet`, {
      hint: "it was changed by hand, or written by another version of Coterie",
    });
  }
  // a copy names the processes of the original
  const moved = record.nodes.find(
    ({ index, dataDir }, at) => index !== at || dataDir !== nodeDir(dir, at),
  );
  if (moved === undefined) return record;
  throw new CoterieError("BAD_DATA_DIR", `the testnet in ${dir} was made at ${moved.dataDir}`, {
    hint: "a folder that was moved goes back where it was; a copy is deleted by hand",
  });
}

/** Reads, changes and writes the record in one go, so that two commands do not undo each other's changes. */
export function changeRecord(
  dir: string,
  change: (record: TestnetRecord) => TestnetRecord,
): TestnetRecord {
  return withRecordLock(dir, () => {
    const changed = change(readRecord(dir).record);
    renameSync(writeTemporaryRecord(dir, changed), recordPath(dir));
    return changed;
  });
}

/** As `changeRecord`, for some nodes. */
export function changeNodes(
  dir: string,
  indexes: readonly number[],
  change: Partial<NodeRecord>,
): TestnetRecord {
  const changed = (node: NodeRecord): NodeRecord =>
    indexes.includes(node.index) ? { ...node, ...change } : node;
  return changeRecord(dir, (record) => ({ ...record, nodes: record.nodes.map(changed) }));
}

function writeTemporaryRecord(dir: string, record: TestnetRecord): string {
  const path = `${recordPath(dir)}.${process.pid}`;
  try {
    writeFileSync(path, `${JSON.stringify(record, null, 2)}\n`, { mode: 0o600, flush: true });
    return path;
  } catch (error) {
    throw folderUnusable("write", path, error);
  }
}

/**
 * Removes everything that the testnet has made, its record last, and the folder if nothing else is in it. Daemons
 * that were killed leave their sockets, which lie in a folder of their own elsewhere where the path here is too long.
 */
export function removeFiles(dir: string, record: TestnetRecord): void {
  for (const { index, socketPath } of record.nodes) {
    const elsewhere = /^\/.*\/coterie-\w{6}(?=\/control\.sock$)/.exec(socketPath ?? "")?.[0];
    if (elsewhere !== undefined) rmSync(elsewhere, { recursive: true, force: true });
    rmSync(nodeDir(dir, index), { recursive: true, force: true, maxRetries: 5 });
  }
  for (const name of readdirSync(dir)) {
    const isOurs = [historyFileName, appliedLinksFileName].includes(name);
    if (isOurs || remains.test(name)) rmSync(join(dir, name));
  }
  rmSync(recordPath(dir));
  if (readdirSync(dir).length === 0) rmdirSync(dir);
}

/** The record of a testnet whose `up` is done; throws `NOT_FOUND` or `NOT_RUNNING`. */
export function openTestnet(folder: string): { dir: string; record: TestnetRecord } {
  const found = readRecord(folder);
  if (found.record.phase === "up") return found;
  throw new CoterieError("NOT_RUNNING", `the testnet in ${found.dir} has not come up`, {
    hint: `wait for its \`up\`; if that is gone, remove it with: ${commandFor(folder, "down")}`,
  });
}

export const defaultDir = "./coterie-testnet";

/** `coterie testnet COMMAND ...` for the testnet in this folder. */
export function commandFor(dir: string, words: string): string {
  if (dir === defaultDir) return `coterie testnet ${words}`;
  const [command = "", ...rest] = words.split(" ");
  return ["coterie testnet", command, "--dir", quote(dir), ...rest].join(" ");
}

/** The nodes of a set such as `0-2,4`. */
export function selectedNodes(set: string, { nodes }: TestnetRecord): NodeRecord[] {
  const chosen = new Set(parseNodeSet(set, nodes.length));
  return nodes.filter(({ index }) => chosen.has(index));
}

/** Throws `USAGE` unless the set is one node. */
export function selectedNode(set: string, record: TestnetRecord): NodeRecord {
  const [node, another] = selectedNodes(set, record);
  if (node !== undefined && another === undefined) return node;
  throw new CoterieError("USAGE", `this takes one node, not the set "${set}"`);
}

/** A node whose process runs, with a client of its daemon. */
export type LiveNode = { readonly node: NodeRecord; readonly client: Client };

/** `paused`: the process is suspended. `ended`: it has ended, though no command of the testnet stopped it. */
export type NodeState = "running" | "paused" | "stopped" | "ended";

/** The state of the daemon, or of the program if the node has no daemon. */
export function nodeState({ process, program }: NodeRecord): NodeState {
  return processState(process ?? program);
}

export function processState(process: ProcessIdentity | null): NodeState {
  if (process === null) return "stopped";
  if (!isRunning(process)) return "ended";
  return isPaused(process) ? "paused" : "running";
}

/** The daemon and the program, as far as they, or processes that they have started, are running or paused. */
export function processesOf({ process, program }: NodeRecord): ProcessIdentity[] {
  return [process, program].filter((each) => each !== null).filter(hasMembers);
}

/** Running or paused. */
export function hasProcess(node: NodeRecord): boolean {
  return processesOf(node).length > 0;
}

export function connect(node: NodeRecord): LiveNode {
  if (node.socketPath === null) {
    throw new CoterieError("NOT_RUNNING", `${node.name} has never been ready`);
  }
  return { node, client: createClient(node.socketPath) };
}

export function liveNodes(nodes: readonly NodeRecord[]): LiveNode[] {
  return nodes
    .filter((node) => nodeState(node) === "running" && node.socketPath !== null)
    .map((node) => connect(node));
}

/** The testnet in a folder, with one client for each daemon: each new client leaves a connection open for some seconds. */
export class LiveTestnet {
  readonly dir: string;
  /** By socket. */
  readonly #clients = new Map<string, Client>();

  constructor(dir: string) {
    this.dir = dir;
  }

  record(): TestnetRecord {
    return readRecord(this.dir).record;
  }

  /** The nodes that are running. */
  live(): LiveNode[] {
    return liveNodes(this.record().nodes).map(({ node, client }) => {
      const path = node.socketPath ?? "";
      const kept = this.#clients.get(path) ?? client;
      this.#clients.set(path, kept);
      return { node, client: kept };
    });
  }

  /** The node, if it is running. */
  find(index: number): LiveNode | undefined {
    return this.live().find(({ node }) => node.index === index);
  }
}
