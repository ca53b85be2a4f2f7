/** What `coterie testnet ui` sends to its page. Used by both, so it imports nothing. */

export type NodeView = {
  readonly index: number;
  readonly name: string;
  readonly peerId: string | null;
  /** `ended`: the process has ended, though no command of the testnet stopped it. */
  readonly state: "running" | "paused" | "stopped" | "ended";
  /** Indexes of the nodes that its packets do not reach. */
  readonly blockedTo: readonly number[];
  /** Indexes of the nodes to which its link has a fault, such as latency or loss. */
  readonly impairedTo: readonly number[];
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
  /** Nothing gets from the nodes of `from` to those of `to`. */
  readonly oneWay: readonly { readonly from: readonly number[]; readonly to: readonly number[] }[];
  /** The keys of the default namespace that were written last, the latest first. */
  readonly recentKeys: readonly string[];
  /** What differs, or else what the nodes agree on, for people to read. */
  readonly comparison: readonly string[];
  /** True if the nodes differ only in what their daemons wrote, such as the members and the copies of shares. */
  readonly onlyMetadataDiffers: boolean;
  /** True if some data could not be compared. */
  readonly isPartial: boolean;
  /** The partitions and the faults of links, for people to read. */
  readonly faults: readonly string[];
};

export const actions = ["partition", "heal", "pause", "resume", "kill", "start"] as const;
export type Action = (typeof actions)[number];

/** The command that did the same. */
export type ActionResult = { readonly command: string };

/** style.css has a class for each. Colours that people use as values come last, so that they stay free for those values. */
export const colours = [
  "purple",
  "orange",
  "cyan",
  "pink",
  "yellow",
  "blue",
  "green",
  "red",
] as const;
export type Colour = (typeof colours)[number] | "grey";

export type Value = {
  /** Such as `register` or `counter`; null if the node has no write to the key, not even a deletion. */
  readonly type: string | null;
  /** Shortened for display; null if the node does not have the key. */
  readonly text: string | null;
  /** Nodes with equal hashes have the same value. */
  readonly hash: string;
  readonly colour: Colour;
};

/** The value of a key on one node. */
export type NodeValue = Value & { readonly index: number };

/** The arrival of a write on one node. */
export type Stop = {
  readonly index: number;
  readonly via: "local" | "gossip" | "reconciliation";
  /** Null for the writer, and for a sender outside the testnet. */
  readonly from: number | null;
  /** 0 for the writer. Null if the arrival on a node on the way is unknown. */
  readonly hop: number | null;
  /** Since the first stop. */
  readonly afterMs: number;
};

export type WritePath = {
  /** Identifies the write. */
  readonly batch: string;
  readonly value: Value;
  /** The nodes on which this was the latest write when they last answered. */
  readonly holders: readonly NodeValue[];
  /** In the order of arrival, so the writer is first unless its record is gone. */
  readonly stops: readonly Stop[];
  /** Indexes of the nodes that have the write, but no record of its arrival. */
  readonly unrecorded: readonly number[];
};

export type KeyView = {
  readonly key: string;
  /** Of the nodes that answer. */
  readonly nodes: readonly NodeValue[];
  /** One for each write that is the latest on some node. The write that was seen last is first. */
  readonly paths: readonly WritePath[];
};
