/** The nodes of a testnet as they run: which are meant, their state, and their clients. */
import { daemonClient } from "../../../src/cli/daemon-client.ts";
import type { Client } from "../../../src/client/client.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { parseNodeSet } from "../record/node-set.ts";
import { NodeRecord, ProcessIdentity, TestnetRecord } from "../record/schema.ts";
import { readRecord } from "../record/testnet.ts";
import { hasMembers, isPaused, isRunning } from "../../../src/host/process/process-tree.ts";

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
export function nodeState(node: NodeRecord): NodeState {
  return isBeingKilled(node) ? "stopped" : processState(node.process ?? node.program);
}

export function isBeingKilled({ killedBy = null }: NodeRecord): boolean {
  return killedBy !== null && isRunning(killedBy);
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
  return { node, client: daemonClient(node.dataDir) };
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
      const kept = this.#clients.getOrInsert(path, client);
      return { node, client: kept };
    });
  }

  /** The node, if it is running. */
  find(index: number): LiveNode | undefined {
    return this.live().find(({ node }) => node.index === index);
  }
}
