/** What `coterie testnet ui` sends to its page. Used by both, so it imports nothing. */

export type NodeView = {
  readonly index: number;
  readonly name: string;
  readonly peerId: string | null;
  /** `ended`: the process has ended, though no command of the testnet stopped it. */
  readonly state: "running" | "paused" | "stopped" | "ended";
  /** Indexes of the nodes that a partition keeps it from, in one direction or both. */
  readonly cutFrom: readonly number[];
  /** What the node says itself; null if it does not answer. */
  readonly report: NodeReport | null;
};

export type NodeReport = {
  /** Members that it believes to be alive, itself included. */
  readonly alive: number;
  readonly entries: number;
  /** Of the public state. */
  readonly digest: string;
  /** Nodes with equal versions agree on all kinds of data. */
  readonly version: string;
};

/** A connection that at least one of its ends reports. `a` and `b` are indexes of nodes, the lower first. */
export type Link = { readonly a: number; readonly b: number; readonly inMesh: boolean };

export type TestnetView = {
  readonly dir: string;
  readonly nodes: readonly NodeView[];
  readonly links: readonly Link[];
  /** False if the nodes run only a program, and so have no keys. */
  readonly hasDaemons: boolean;
  /** Indexes of nodes. Those in different groups cannot reach each other; null if all can. */
  readonly partition: readonly (readonly number[])[] | null;
  /** What differs, or else what the nodes agree on, for people to read. */
  readonly comparison: readonly string[];
  /** True if some data could not be compared. */
  readonly isPartial: boolean;
  /** Cuts in one direction and faults of links, for people to read. */
  readonly linkFaults: readonly string[];
};

export const actions = ["partition", "heal", "pause", "resume", "kill", "start"] as const;
export type Action = (typeof actions)[number];

/** The command that did the same. */
export type ActionResult = { readonly command: string };

/** The value of a key on one node. */
export type NodeValue = {
  readonly index: number;
  /** Shortened for display; null if the node does not have the key. */
  readonly text: string | null;
  /** Nodes with equal hashes have the same value. */
  readonly hash: string;
  /** Of the latest write to the key; null if the node has no record of one, as after a restart. */
  readonly arrival: Arrival | null;
};

export type Arrival = {
  /** Identifies the write. */
  readonly batch: string;
  readonly via: "local" | "gossip" | "reconciliation";
  /** Peer id of the sender; null if the node wrote it. */
  readonly from: string | null;
  /** Unix ms. All daemons of a testnet read the same clock. */
  readonly at: number;
};
