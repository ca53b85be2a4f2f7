/** What `coterie testnet ui` sends to its page. Used by both, so it imports nothing. */

export type NodeView = {
  readonly index: number;
  readonly name: string;
  /** `ended`: the process has ended, though no command of the testnet stopped it. */
  readonly state: "running" | "paused" | "stopped" | "ended";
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

export type TestnetView = {
  readonly dir: string;
  readonly nodes: readonly NodeView[];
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
};
